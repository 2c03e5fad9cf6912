/**
 * The minimum latency of an operation on a majority of five: three parallel LMDB commits and four
 * sequential messages, between three threads that run this file. It has no Raft, codec, locks or
 * log thread, so it is a lower bound for the `latency` profile.
 */
import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import net from 'node:net';
import path from 'node:path';
import { isMainThread, parentPort, Worker, workerData } from 'node:worker_threads';
import { openDatabase } from './disk.js';
import { cost, type Measurement, paced } from './measurement.js';

const HOST = '127.0.0.1';
/** An entry of one acquire. */
const RECORD_BYTES = 100;
const FOR_MS = 3_000;

interface Member {
  readonly directory: string;
  /** Ports of those whose answers it waits for. */
  readonly followers: readonly number[];
}

/** Answers each message once it is on its own disk and on those of its followers. */
function serve({ directory, followers }: Member): void {
  const database = openDatabase(directory);
  const links = followers.map((port) => net.connect({ host: HOST, port, noDelay: true }));
  const key = Buffer.alloc(8);
  const server = net.createServer({ noDelay: true }, (caller) => {
    let due = 0;
    const onDurable = (): void => {
      due -= 1;
      if (due === 0) caller.write(key);
    };
    for (const link of links) link.on('data', onDurable);
    caller.on('data', (record) => {
      due = links.length + 1;
      for (const link of links) link.write(record);
      key.writeUInt32BE(key.readUInt32BE(4) + 1, 4);
      database.transactionSync(() => database.putSync(key, record));
      onDurable();
    });
  });
  server.listen(0, HOST, () => parentPort?.postMessage((server.address() as net.AddressInfo).port));
}

export async function measure(): Promise<Measurement[]> {
  const root = mkdtempSync(path.join(process.cwd(), '.holdfast-native-'));
  const threads: Worker[] = [];
  const start = async (name: string, followers: number[]): Promise<number> => {
    const member: Member = { directory: path.join(root, name), followers };
    const thread = new Worker(new URL(import.meta.url), { workerData: member });
    threads.push(thread);
    return (await once(thread, 'message'))[0] as number;
  };
  try {
    const port = await start('leader', [await start('second', []), await start('third', [])]);
    const socket = net.connect({ host: HOST, port, noDelay: true });
    const record = Buffer.alloc(RECORD_BYTES, 7);
    const measured = await paced(async () => {
      socket.write(record);
      await once(socket, 'data');
    }, FOR_MS);
    socket.destroy();
    return [
      cost('bare majority of three LMDB commits, median', 'µs', measured.p50Us),
      cost('bare majority of three LMDB commits, CPU', 'µs', measured.cpuUs),
    ];
  } finally {
    await Promise.all(threads.map((thread) => thread.terminate()));
    rmSync(root, { recursive: true, force: true });
  }
}

if (!isMainThread) serve(workerData as Member);
