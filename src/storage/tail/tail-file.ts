/** The file of the write-ahead tail. Each write is durable when it returns. */
import fs from 'node:fs';
import path from 'node:path';
import { syncDirectory, writeSynced } from '../sync-directory.js';
import { BLOCK_BYTES, FRAME_BYTES_MAX } from './frames.js';

const { O_RDWR, O_DSYNC, O_DIRECT } = fs.constants;
/** Elsewhere O_DSYNC may leave the data in the drive's cache, whereas Node's fdatasync does not. */
const HAS_SYNCHRONOUS_WRITES = process.platform === 'linux';
/** The allocator aligns memory to at least this. */
const ALIGNMENT_MIN = 8;

export const TAIL_FILE = 'tail';

export function tailPath(logDirectory: string): string {
  return path.join(logDirectory, TAIL_FILE);
}

function isRefusal(error: unknown): boolean {
  return (error as NodeJS.ErrnoException).code === 'EINVAL';
}

/**
 * Direct I/O needs aligned memory, and JavaScript cannot see an address. So this tries to read one
 * block into each offset of a larger buffer. Null if none works, as on a disk with larger sectors.
 */
function findAlignedMemory(handle: number): Uint8Array | null {
  const memory = new Uint8Array(FRAME_BYTES_MAX + BLOCK_BYTES);
  for (let offset = 0; offset < BLOCK_BYTES; offset += ALIGNMENT_MIN) {
    try {
      fs.readSync(handle, memory, offset, BLOCK_BYTES, BLOCK_BYTES);
      return memory.subarray(offset, offset + FRAME_BYTES_MAX).fill(0);
    } catch (error) {
      if (!isRefusal(error)) throw error;
    }
  }
  return null;
}

export class TailFile {
  /** @param frame the memory that is written */
  private constructor(
    private readonly handle: number,
    readonly frame: Uint8Array,
  ) {}

  /** Creates or replaces the file atomically and durably. Every block is written and allocated. */
  static create(file: string, bytes: Uint8Array): void {
    const draft = path.join(path.dirname(file), 'draft');
    fs.rmSync(draft, { recursive: true, force: true });
    writeSynced(draft, bytes);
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

  /** Bypasses the page cache if the file system allows it. */
  static open(file: string): TailFile {
    const direct = HAS_SYNCHRONOUS_WRITES ? TailFile.openDirect(file) : null;
    const flags = HAS_SYNCHRONOUS_WRITES ? O_RDWR | O_DSYNC : O_RDWR;
    return direct ?? new TailFile(fs.openSync(file, flags), new Uint8Array(FRAME_BYTES_MAX));
  }

  private static openDirect(file: string): TailFile | null {
    let handle: number;
    try {
      handle = fs.openSync(file, O_RDWR | O_DSYNC | O_DIRECT);
    } catch (error) {
      if (isRefusal(error)) return null;
      throw error;
    }
    const frame = findAlignedMemory(handle);
    if (frame !== null) return new TailFile(handle, frame);
    fs.closeSync(handle);
    return null;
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
