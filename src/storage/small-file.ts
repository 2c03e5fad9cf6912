/**
 * Reads files that a user names, such as tokens and certificates. The path may be that of a dump,
 * a pipe or a device, so no more than a bound is read.
 */
import fs from 'node:fs';
import { MIB } from '../collections/units.js';

/** The largest such file is a revocation list, which can have megabytes. */
const BYTES_MAX = 64 * MIB;
const PIECE_BYTES = 64 * 1_024;

export class FileTooLarge extends Error {
  constructor() {
    super(`larger than ${BYTES_MAX / MIB} MiB`);
  }
}

/** The cause for a message: a system error's code, or the size. */
export function whyUnreadable(error: unknown): string | undefined {
  return error instanceof FileTooLarge ? error.message : (error as NodeJS.ErrnoException).code;
}

/** Yields the contents of a path or of an open descriptor. */
export function* piecesOf(file: string | number): Generator<Buffer> {
  const handle = typeof file === 'number' ? file : fs.openSync(file, 'r');
  try {
    for (;;) {
      const piece = Buffer.allocUnsafe(PIECE_BYTES);
      const length = fs.readSync(handle, piece);
      if (length === 0) return;
      yield piece.subarray(0, length);
    }
  } finally {
    if (handle !== file) fs.closeSync(handle);
  }
}

/** Throws a system error, or FileTooLarge. */
export function readSmallFile(file: string | number): Buffer {
  const pieces: Buffer[] = [];
  let bytes = 0;
  for (const piece of piecesOf(file)) {
    bytes += piece.length;
    if (bytes > BYTES_MAX) throw new FileTooLarge();
    // A copy, because a pipe may give a few bytes at a time.
    pieces.push(Buffer.from(piece));
  }
  return Buffer.concat(pieces);
}

/** The same for a process that serves meanwhile. */
export async function readSmallFileAsync(file: string): Promise<Buffer> {
  const bytes = Buffer.concat(await fs.createReadStream(file, { end: BYTES_MAX }).toArray());
  if (bytes.length > BYTES_MAX) throw new FileTooLarge();
  return bytes;
}
