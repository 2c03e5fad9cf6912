/**
 * The file of the write-ahead tail. Each write is durable when it returns.
 *
 * Writes go through the page cache, because some file systems accept O_DIRECT at open and refuse
 * it only at a write. write-ahead-tail.ts explains why what a failed write leaves there is safe.
 */
import fs from 'node:fs';
import path from 'node:path';
import { syncDirectory, writeSynced } from '../sync-directory.js';
import { BLOCK_BYTES, FRAME_BYTES_MAX } from './frames.js';

const { O_RDWR, O_DSYNC } = fs.constants;
/** Elsewhere O_DSYNC may leave the data in the drive's cache, whereas Node's fdatasync does not. */
const HAS_SYNCHRONOUS_WRITES = process.platform === 'linux';
const PART_BYTES = 4 * BLOCK_BYTES;

export const TAIL_FILE = 'tail';

export function tailPath(logDirectory: string): string {
  return path.join(logDirectory, TAIL_FILE);
}

export class TailFile {
  /** The memory that is written. */
  readonly frame: Uint8Array = new Uint8Array(FRAME_BYTES_MAX);

  private constructor(private readonly handle: number) {}

  /** Creates or replaces the file atomically and durably. Every block is written and allocated. */
  static create(file: string, bytes: Uint8Array): void {
    const draft = path.join(path.dirname(file), 'draft');
    fs.rmSync(draft, { recursive: true, force: true });
    // Linux may cache one large write as one large folio, all of which a later write must visit.
    writeSynced(draft, bytes, PART_BYTES);
    fs.renameSync(draft, file);
    syncDirectory(path.dirname(file));
  }

  /** Null if the file is missing, and a description of the damage if the disk cannot read it. */
  static read(file: string): Uint8Array | string | null {
    try {
      return fs.existsSync(file) ? fs.readFileSync(file) : null;
    } catch (error) {
      const { code } = error as NodeJS.ErrnoException;
      if (code === 'EIO' || code === 'EISDIR') return `it cannot be read (${code})`;
      throw error;
    }
  }

  static open(file: string): TailFile {
    return new TailFile(fs.openSync(file, HAS_SYNCHRONOUS_WRITES ? O_RDWR | O_DSYNC : O_RDWR));
  }

  /** Writes the first `bytes` of `frame`. After an error the caller must write nothing more. */
  write(block: number, bytes: number): void {
    const written = fs.writeSync(this.handle, this.frame, 0, bytes, block * BLOCK_BYTES);
    if (written !== bytes) throw new Error(`the tail took ${written} of ${bytes} bytes`);
    if (!HAS_SYNCHRONOUS_WRITES) fs.fdatasyncSync(this.handle);
  }

  close(): void {
    fs.closeSync(this.handle);
  }
}
