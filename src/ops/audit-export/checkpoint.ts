/**
 * Crash-safe files for consumers of the audit stream: the checkpoint, and files of lines. A reader
 * sees the old content or the new, never a partial write.
 */

import fs from 'node:fs';
import { createBeside } from '../../storage/ownership.js';
import { replaceFile } from '../../storage/replace-file.js';
import { FileTooLarge, readSmallFile } from '../../storage/small-file.js';
import { CliError } from '../terminal/exit-codes.js';

/** How much of a file's end is searched for the last line. */
export const TAIL_BYTES = 64 * 1_024;
const SEARCH_BYTES = 1_024 * 1_024;
const NEWLINE = 10;

/** A consumer's position in the audit stream of one cluster. */
export interface Position {
  /** 32 hexadecimal digits. Revisions are only meaningful within one cluster. */
  readonly clusterId: string;
  /** The first revision that was not delivered; null for the oldest that is kept. */
  next: number | null;
  /** The name of the cluster, if it is a shard. */
  shard?: string;
  /** True if the shard was removed or restored, and nothing more is read from this cluster. */
  isEnded?: boolean;
}

/** The first cluster's position is at the top level, where earlier releases keep their only one. */
export interface Checkpoint extends Position {
  next: number;
  readonly prefix: string;
  readonly others?: readonly Position[];
}

/** Events need the verb audit, so a new file of them is closed to other users. */
const EVENTS_MODE = 0o640;

/** Appends whole lines durably. Returns the inode of the file that was written. */
export function appendLines(file: string, lines: readonly string[]): number {
  const handle = createBeside(file, () => fs.openSync(file, 'a', EVENTS_MODE));
  try {
    fs.writeFileSync(handle, lines.map((line) => `${line}\n`).join(''));
    fs.fsyncSync(handle);
    return fs.fstatSync(handle).ino;
  } finally {
    fs.closeSync(handle);
  }
}

/** A power cut can leave zeros in place of the bytes that were written last. */
export function isTornLine(bytes: Buffer, opening: string): boolean {
  const [start = ''] = bytes.toString('latin1', 0, opening.length).split('\0');
  return opening.startsWith(start);
}

/**
 * Truncates a line that a crash left incomplete. Returns the complete lines in the last TAIL_BYTES,
 * which is longer than any line. Each line begins with `opening`. Throws CliError USAGE, without
 * changing the file, if it ends with anything else.
 */
export function cutTornLine(file: string, opening: string): readonly string[] {
  if (!fs.existsSync(file)) return [];
  const { size } = fs.statSync(file);
  const handle = fs.openSync(file, 'r+');
  try {
    const tail = Buffer.alloc(Math.min(size, TAIL_BYTES));
    fs.readSync(handle, tail, 0, tail.length, size - tail.length);
    const end = tail.lastIndexOf(NEWLINE) + 1;
    if (end < tail.length) {
      if ((end === 0 && size > tail.length) || !isTornLine(tail.subarray(end), opening)) {
        throw new CliError('USAGE', `${file} ends with text that holdfast audit did not write`);
      }
      fs.ftruncateSync(handle, size - tail.length + end);
      fs.fsyncSync(handle);
    }
    const start = size === tail.length ? 0 : tail.indexOf(NEWLINE) + 1;
    return tail.toString('utf8', start, end).split('\n').slice(0, -1);
  } finally {
    fs.closeSync(handle);
  }
}

/** Returns the complete lines of the last block of the file in which a line begins with `start`. */
export function lastLinesWith(file: string, start: string): readonly string[] {
  if (!fs.existsSync(file)) return [];
  const handle = fs.openSync(file, 'r');
  try {
    // The blocks overlap by more than a line.
    const block = Buffer.alloc(SEARCH_BYTES + TAIL_BYTES);
    for (let end = fs.fstatSync(handle).size; end > 0; end -= SEARCH_BYTES) {
      const from = Math.max(0, end - block.length);
      const bytes = block.subarray(0, fs.readSync(handle, block, 0, end - from, from));
      if (!bytes.includes(start)) continue;
      const lines = bytes
        .toString()
        .split('\n')
        .slice(from === 0 ? 0 : 1, -1);
      const found = lines.filter((line) => line.startsWith(start));
      if (found.length > 0) return found;
    }
    return [];
  } finally {
    fs.closeSync(handle);
  }
}

function positionOf(json: unknown): Position | null {
  const { cluster_id: clusterId, next_revision: next, shard, ended } = Object(json);
  if (typeof clusterId !== 'string' || !(next === null || Number.isInteger(next))) return null;
  const named = typeof shard === 'string' && { shard };
  return { clusterId, next, ...named, ...(ended === true && { isEnded: true }) };
}

function positionJson({ clusterId, next, shard, isEnded }: Position): object {
  return { cluster_id: clusterId, next_revision: next, shard, ended: isEnded || undefined };
}

/** Null if the file does not exist. Throws CliError USAGE if it is not a checkpoint. */
export function readCheckpoint(file: string): Checkpoint | null {
  if (!fs.existsSync(file)) return null;
  let what = 'not an audit checkpoint';
  try {
    const found = Object(JSON.parse(readSmallFile(file).toString()));
    const { prefix, other_shards: listed = [] } = found;
    const first = positionOf(found);
    const others = Array.isArray(listed) ? listed.map(positionOf) : [null];
    const isWhole = others.every((each) => each !== null);
    if (typeof first?.next === 'number' && typeof prefix === 'string' && isWhole) {
      return { ...first, next: first.next, prefix, ...(others.length > 0 && { others }) };
    }
  } catch (error) {
    if (error instanceof FileTooLarge) what = `${error.message}, and so ${what}`;
    else if (!(error instanceof SyntaxError)) throw error;
  }
  throw new CliError('USAGE', `${file} is ${what}: name another file`, {
    option: '--checkpoint',
  });
}

export function writeCheckpoint(file: string, checkpoint: Checkpoint): void {
  const { prefix, others = [] } = checkpoint;
  const more = others.length > 0 && { other_shards: others.map(positionJson) };
  replaceFile(file, `${JSON.stringify({ ...positionJson(checkpoint), prefix, ...more })}\n`);
}
