/**
 * Crash-safe files for consumers of the audit stream: the checkpoint, and files of lines. A reader
 * sees the old content or the new, never a partial write.
 */
import fs from 'node:fs';
import { createBeside } from '../../storage/ownership.js';
import { replaceFile } from '../../storage/replace-file.js';
import { CliError } from '../terminal/exit-codes.js';

/** How much of a file's end is searched for the last line. */
const TAIL_BYTES = 64 * 1_024;
const NEWLINE = 10;

/** A consumer's position in the audit stream. */
export interface Checkpoint {
  /** 32 hexadecimal digits. Revisions are only meaningful within one cluster. */
  readonly clusterId: string;
  /** The first revision that was not delivered. */
  readonly next: number;
  readonly prefix: string;
}

/** Appends whole lines durably. Returns the inode of the file that was written. */
export function appendLines(file: string, lines: readonly string[]): number {
  const handle = createBeside(file, () => fs.openSync(file, 'a'));
  try {
    fs.writeFileSync(handle, lines.map((line) => `${line}\n`).join(''));
    fs.fsyncSync(handle);
    return fs.fstatSync(handle).ino;
  } finally {
    fs.closeSync(handle);
  }
}

/**
 * Truncates a line that a crash left incomplete. Returns the complete lines in the last TAIL_BYTES,
 * which is longer than any line.
 */
export function cutTornLine(file: string): readonly string[] {
  if (!fs.existsSync(file)) return [];
  const { size } = fs.statSync(file);
  const handle = fs.openSync(file, 'r+');
  try {
    const tail = Buffer.alloc(Math.min(size, TAIL_BYTES));
    fs.readSync(handle, tail, 0, tail.length, size - tail.length);
    const end = tail.lastIndexOf(NEWLINE) + 1;
    if (end < tail.length) {
      fs.ftruncateSync(handle, size - tail.length + end);
      fs.fsyncSync(handle);
    }
    const start = size === tail.length ? 0 : tail.indexOf(NEWLINE) + 1;
    return tail.toString('utf8', start, end).split('\n').slice(0, -1);
  } finally {
    fs.closeSync(handle);
  }
}

/** Null if the file does not exist. Throws CliError USAGE if it is not a checkpoint. */
export function readCheckpoint(file: string): Checkpoint | null {
  if (!fs.existsSync(file)) return null;
  try {
    const found = JSON.parse(fs.readFileSync(file, 'utf8')) as Record<string, unknown>;
    const { cluster_id: clusterId, next_revision: next, prefix } = found;
    if (typeof clusterId === 'string' && typeof prefix === 'string' && Number.isInteger(next)) {
      return { clusterId, next: Number(next), prefix };
    }
  } catch (error) {
    if (!(error instanceof SyntaxError)) throw error;
  }
  throw new CliError('USAGE', `${file} is not an audit checkpoint: name another file`, {
    option: '--checkpoint',
  });
}

export function writeCheckpoint(file: string, { clusterId, next, prefix }: Checkpoint): void {
  const content = { cluster_id: clusterId, next_revision: next, prefix };
  replaceFile(file, `${JSON.stringify(content)}\n`);
}
