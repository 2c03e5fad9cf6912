/**
 * A single-producer, single-consumer ring in shared memory, from the main thread to the log thread.
 * A frame is a u32 length and its bytes, contiguous and aligned to eight. Length 0 is a placeholder
 * for the next message on the thread's port, which keeps both channels in order.
 *
 * The writer publishes its position after filling a frame, and the reader after copying one out. No
 * wake-up is lost, because Atomics.wait returns at once if the position has changed.
 */
import { assert } from '../../collections/assert.js';
import { LOG_APPENDS_MAX } from '../../limits.js';
import { LOG_RING_BYTES } from '../limits.js';

const WRITTEN = 0;
const READ = 1;
const CONTROL_BYTES = 64;
const LENGTH_BYTES = 4;
const ALIGNMENT = 8;
/** A length that means that the next frame is at the start of the ring. */
const WRAP = 0xffff_ffff;
/** Reserved so that placeholders always fit: one per append request and as many others. */
const RESERVE_BYTES = 2 * LOG_APPENDS_MAX * ALIGNMENT;
/** Frames above this go through the port. */
const FRAME_BYTES_MAX = LOG_RING_BYTES / 4;
/** Below this size set() is faster than a fill. */
const FILL_BYTES_MIN = 1_024;

function aligned(bytes: number): number {
  return (bytes + ALIGNMENT - 1) & -ALIGNMENT;
}

/**
 * `target.set(source, at)` where one of them is shared. Unless both are aligned alike, set() then
 * goes byte by byte, at an eighth of the speed; a fill with the whole source is one memcpy.
 */
export function copyShared(target: Uint8Array, at: number, source: Uint8Array): void {
  if (source.length < FILL_BYTES_MIN) target.set(source, at);
  else Buffer.from(target.buffer, target.byteOffset + at, source.length).fill(source);
}

export function makeRing(): SharedArrayBuffer {
  return new SharedArrayBuffer(CONTROL_BYTES + LOG_RING_BYTES);
}

/** Positions count bytes modulo 2^32; their low bits are the offset in the ring. */
function offsetOf(position: number): number {
  return position & (LOG_RING_BYTES - 1);
}

/** The main thread's end. */
export class RingWriter {
  /** The ring's bytes; tryBegin returns the offset to write at. */
  readonly bytes: Uint8Array;
  readonly view: DataView;
  private readonly control: Int32Array;
  /** Invariant: 0 ≤ position - the reader's position ≤ LOG_RING_BYTES, modulo 2^32. */
  private position = 0;

  constructor(ring: SharedArrayBuffer) {
    this.control = new Int32Array(ring, 0, CONTROL_BYTES / 4);
    this.bytes = new Uint8Array(ring, CONTROL_BYTES, LOG_RING_BYTES);
    this.view = new DataView(ring, CONTROL_BYTES, LOG_RING_BYTES);
  }

  /** The offset for a frame of `length` ≥ 1 bytes, or -1 if it must go through the port. */
  tryBegin(length: number): number {
    assert(length > 0, 'ring: length 0 is reserved for placeholders');
    if (length > FRAME_BYTES_MAX) return -1;
    const need = aligned(LENGTH_BYTES + length);
    const offset = offsetOf(this.position);
    const tail = LOG_RING_BYTES - offset;
    const skipped = tail < need ? tail : 0;
    if (this.freeBytes < skipped + need + RESERVE_BYTES) return -1;
    if (skipped > 0) {
      this.view.setUint32(offset, WRAP);
      this.position = (this.position + skipped) >>> 0;
    }
    const at = offsetOf(this.position);
    this.view.setUint32(at, length);
    this.position = (this.position + need) >>> 0;
    return at + LENGTH_BYTES;
  }

  /** Publishes the frame begun last. */
  end(): void {
    Atomics.store(this.control, WRITTEN, this.position | 0);
    Atomics.notify(this.control, WRITTEN);
  }

  /** Writes the placeholder for a message that was just posted to the port. */
  putPortFrame(): void {
    if (this.freeBytes < ALIGNMENT) throw new Error('the ring to the log thread is full');
    this.view.setUint32(offsetOf(this.position), 0);
    this.position = (this.position + ALIGNMENT) >>> 0;
    this.end();
  }

  private get freeBytes(): number {
    const used = (this.position - Atomics.load(this.control, READ)) >>> 0;
    assert(used <= LOG_RING_BYTES, 'ring: the reader is at most one ring behind the writer');
    return LOG_RING_BYTES - used;
  }
}

/** The log thread's end. */
export class RingReader {
  private readonly control: Int32Array;
  private readonly bytes: Uint8Array;
  private readonly view: DataView;
  private position = 0;

  constructor(ring: SharedArrayBuffer) {
    this.control = new Int32Array(ring, 0, CONTROL_BYTES / 4);
    this.bytes = new Uint8Array(ring, CONTROL_BYTES, LOG_RING_BYTES);
    this.view = new DataView(ring, CONTROL_BYTES, LOG_RING_BYTES);
  }

  /** Bytes of the next frame, 0 for one on the port, -1 when there is none. */
  peek(): number {
    if (Atomics.load(this.control, WRITTEN) === (this.position | 0)) return -1;
    const length = this.view.getUint32(offsetOf(this.position));
    if (length !== WRAP) return length;
    this.advance(LOG_RING_BYTES - offsetOf(this.position));
    return this.view.getUint32(offsetOf(this.position));
  }

  /** Copies the frame that peek announced into `target`, of its length, and moves on. */
  take(target: Uint8Array): void {
    const at = offsetOf(this.position) + LENGTH_BYTES;
    const length = this.view.getUint32(at - LENGTH_BYTES);
    assert(target.length === length, 'ring: a frame is taken whole');
    copyShared(target, 0, this.bytes.subarray(at, at + target.length));
    this.advance(aligned(LENGTH_BYTES + target.length));
  }

  /** Moves past a frame of length 0. */
  takePortFrame(): void {
    this.advance(ALIGNMENT);
  }

  /** Sleeps until there is a frame; false after `timeoutMs`. The thread does nothing meanwhile. */
  wait(timeoutMs = Number.POSITIVE_INFINITY): boolean {
    return Atomics.wait(this.control, WRITTEN, this.position | 0, timeoutMs) !== 'timed-out';
  }

  private advance(bytes: number): void {
    this.position = (this.position + bytes) >>> 0;
    Atomics.store(this.control, READ, this.position | 0);
  }
}
