/**
 * The ballast: a file that reserves disk space, to be deleted when the disk fills up. Only its size
 * matters, so a crash while it grows needs no recovery.
 */
import { execFile } from 'node:child_process';
import fs from 'node:fs';
import path from 'node:path';
import { promisify } from 'node:util';
import { freeBytesIn, freeInodesIn } from '../free-space.js';

const CHUNK_BYTES = 1 << 20;
const execute = promisify(execFile);

function fileOf(dataDirectory: string): string {
  return path.join(dataDirectory, 'ballast');
}

/** Deletes the ballast. False when there is none. Throws the system's error. */
export function giveBallastBack(dataDirectory: string): boolean {
  const file = fileOf(dataDirectory);
  if (!fs.existsSync(file)) return false;
  fs.rmSync(file, { force: true });
  return true;
}

/** Free space for an unprivileged user, and the size of the ballast. */
export interface Space {
  readonly freeBytes: number;
  readonly freeInodes: number;
  readonly ballastBytes: number;
}

/** Rejects with the system's error. */
export async function readSpace(dataDirectory: string): Promise<Space> {
  const stats = await fs.promises.statfs(dataDirectory);
  const ballastBytes = await fs.promises.stat(fileOf(dataDirectory)).then(
    ({ size }) => size,
    () => 0, // it is not there
  );
  return { freeBytes: freeBytesIn(stats), freeInodes: freeInodesIn(stats), ballastBytes };
}

/** Grows the ballast to `bytes` of allocated blocks. Rejects if that fails. */
export async function growBallast(dataDirectory: string, bytes: number): Promise<void> {
  const file = fileOf(dataDirectory);
  try {
    // Allocates without writing, so that a starting node does not keep its disk busy.
    await execute('fallocate', ['-l', String(bytes), file]);
  } catch {
    await writeBallast(file, bytes); // fallocate is missing or unsupported
  }
}

/** The fallback that writes the blocks. */
export async function writeBallast(file: string, bytes: number): Promise<void> {
  const chunk = Buffer.alloc(CHUNK_BYTES, 1);
  const handle = await fs.promises.open(file, 'a');
  try {
    for (let { size } = await handle.stat(); size < bytes; size += chunk.length) {
      await handle.appendFile(chunk.subarray(0, bytes - size));
    }
  } finally {
    await handle.close();
  }
}
