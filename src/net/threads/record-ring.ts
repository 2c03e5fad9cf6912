/**
 * A queue of records in shared memory, with one writing and one reading thread.
 *
 * A record has a kind, the slot of its connection and up to RECORD_BYTES_MAX bytes. It never wraps
 * around the end of the memory, so the reader gets its bytes in one piece.
 */
import { assert } from '../../collections/assert.js';
import { IO_RING_BYTES, RECORD_BYTES_MAX } from '../limits.js';

/** The counts of bytes written and read wrap at 2^32. Each cell has a cache line of its own. */
const WRITTEN = 0;
const READ = 16;
const IS_READER_ASLEEP = 32;
const CELL_BYTES = 192;
/** Two words: the slot with the kind in its low byte, and the length. */
const HEADER_BYTES = 8;
/** The kind of the record that fills the rest of the memory. */
const PADDING = 0;
const POSITION_MASK = IO_RING_BYTES - 1;
/** Up to this length a loop copies faster than a call into the runtime. */
const SHORT_BYTES = 96;

/** The record's bytes are `start` … `end` of the ring's `bytes`, and valid until this returns. */
export type OnRecord = (kind: number, slot: number, start: number, end: number) => void;

function sizeOf(length: number): number {
  return HEADER_BYTES + ((length + 7) & ~7);
}

export class RecordRing {
  readonly bytes: Buffer;
  private readonly words: Int32Array;
  private readonly cells: Int32Array;

  constructor(readonly memory = new SharedArrayBuffer(CELL_BYTES + IO_RING_BYTES)) {
    this.cells = new Int32Array(memory, 0, CELL_BYTES / 4);
    this.words = new Int32Array(memory, CELL_BYTES);
    this.bytes = Buffer.from(memory, CELL_BYTES);
  }

  /** Writer: appends a record with the first `length` bytes. Returns false if it has no room. */
  put(kind: number, slot: number, source: Uint8Array, length: number): boolean {
    assert(length <= RECORD_BYTES_MAX, 'ring: a record is within its bound');
    const { cells, words, bytes } = this;
    const written = cells[WRITTEN] as number;
    const size = sizeOf(length);
    let at = written & POSITION_MASK;
    const padding = at + size > IO_RING_BYTES ? IO_RING_BYTES - at : 0;
    const used = (written - Atomics.load(cells, READ)) | 0;
    if (used + padding + size > IO_RING_BYTES) return false;
    if (padding > 0) {
      words[at >> 2] = PADDING;
      words[(at >> 2) + 1] = padding - HEADER_BYTES;
      at = 0;
    }
    words[at >> 2] = (slot << 8) | kind;
    words[(at >> 2) + 1] = length;
    at += HEADER_BYTES;
    if (length > SHORT_BYTES) bytes.set(source.subarray(0, length), at);
    else for (let i = 0; i < length; i += 1) bytes[at + i] = source[i] as number;
    Atomics.store(cells, WRITTEN, (written + padding + size) | 0);
    return true;
  }

  /** Writer: true once after the reader has gone to sleep. The writer must then wake it. */
  takeSleeper(): boolean {
    return Atomics.exchange(this.cells, IS_READER_ASLEEP, 0) === 1;
  }

  /** Writer: the position of the oldest record, or null if the ring is empty. */
  oldestUnread(): number | null {
    const read = Atomics.load(this.cells, READ);
    return read === this.cells[WRITTEN] ? null : read;
  }

  /** Writer: blocks until the reader ends a `drain`, for at most `ms`. */
  waitForReader(ms: number): void {
    const read = this.oldestUnread();
    if (read !== null) Atomics.wait(this.cells, READ, read, ms);
  }

  /** Reader: true if the largest record and its padding might not fit, so the writer may wait. */
  get isCrowded(): boolean {
    const used = (Atomics.load(this.cells, WRITTEN) - (this.cells[READ] as number)) | 0;
    return used >= IO_RING_BYTES - 2 * sizeOf(RECORD_BYTES_MAX);
  }

  /** Reader: handles the records that are there now, and returns their number. */
  drain(onRecord: OnRecord): number {
    const { cells, words } = this;
    const written = Atomics.load(cells, WRITTEN);
    let read = cells[READ] as number;
    let count = 0;
    for (; read !== written; count += 1) {
      const at = read & POSITION_MASK;
      const head = words[at >> 2] as number;
      const length = words[(at >> 2) + 1] as number;
      const start = at + HEADER_BYTES;
      if (head !== PADDING) onRecord(head & 0xff, head >>> 8, start, start + length);
      read = (read + sizeOf(length)) | 0;
      Atomics.store(cells, READ, read);
    }
    if (count > 0) Atomics.notify(cells, READ);
    return count;
  }

  /** Reader: copies a record's bytes to the start of `copy`, which is by default a new buffer. */
  copy(start: number, end: number, copy: Buffer = Buffer.allocUnsafe(end - start)): Buffer {
    const { bytes } = this;
    if (end - start > SHORT_BYTES) bytes.copy(copy, 0, start, end);
    else for (let at = start; at < end; at += 1) copy[at - start] = bytes[at] as number;
    return copy;
  }

  /** Reader: asks to be woken for the next record. Returns false if it must drain again instead. */
  trySleep(): boolean {
    const { cells } = this;
    Atomics.store(cells, IS_READER_ASLEEP, 1);
    return Atomics.load(cells, WRITTEN) === cells[READ] || !this.takeSleeper();
  }
}
