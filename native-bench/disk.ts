/**
 * Measures raw durable writes: append with fdatasync, and LMDB in each durable mode
 * (`overlappingSync` off). The scratch directory is in the working directory, since /tmp may be in
 * memory.
 */
import { closeSync, fdatasyncSync, mkdtempSync, openSync, rmSync, writeSync } from 'node:fs';
import path from 'node:path';
import { open } from 'lmdb';
import { cost, type Measurement, type Paced, paced, rate } from './measurement.js';

/** A batch of some 250 operations. */
const RECORD_BYTES = 20_000;
const FOR_MS = 1_200;

function resultsOf(name: string, measured: Paced): Measurement[] {
  return [
    rate(`${name}, one after another`, '/s', measured.perSecond),
    cost(`${name}, median`, 'µs', measured.p50Us),
    cost(`${name}, CPU`, 'µs', measured.cpuUs),
  ];
}

async function appends(directory: string): Promise<Measurement[]> {
  const handle = openSync(path.join(directory, 'raw'), 'a');
  const block = Buffer.alloc(RECORD_BYTES, 7);
  const measured = await paced(() => {
    writeSync(handle, block);
    fdatasyncSync(handle);
  }, FOR_MS);
  closeSync(handle);
  return resultsOf('append + fdatasync of 20 kB', measured);
}

/** An environment whose commits are durable when they return. */
export function openDatabase(directory: string) {
  return open<Uint8Array, Uint8Array>(directory, {
    encoding: 'binary',
    keyEncoding: 'binary',
    overlappingSync: false,
    compression: false,
    cache: false,
    mapSize: 512 << 20,
  });
}

async function commits(directory: string): Promise<Measurement[]> {
  const record = Buffer.alloc(RECORD_BYTES, 7);
  const key = Buffer.alloc(8);
  let index = 0;
  const nextKey = (): Buffer => {
    index += 1;
    key.writeUInt32BE(index, 4);
    return key;
  };
  const synchronous = openDatabase(path.join(directory, 'synchronous'));
  const inPlace = await paced(() => {
    synchronous.transactionSync(() => synchronous.putSync(nextKey(), record));
  }, FOR_MS);
  await synchronous.close();
  const asynchronous = openDatabase(path.join(directory, 'asynchronous'));
  const queued = await paced(async () => {
    await asynchronous.put(Buffer.from(nextKey()), record);
  }, FOR_MS);
  await asynchronous.close();
  return [
    ...resultsOf('LMDB commit of 20 kB, transactionSync', inPlace),
    ...resultsOf('LMDB commit of 20 kB, put', queued),
  ];
}

export async function measure(): Promise<Measurement[]> {
  const directory = mkdtempSync(path.join(process.cwd(), '.holdfast-native-'));
  try {
    return [...(await appends(directory)), ...(await commits(directory))];
  } finally {
    rmSync(directory, { recursive: true, force: true });
  }
}
