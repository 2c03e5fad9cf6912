/**
 * Splits a byte stream into frames, copying only those that span chunks. The buffer grows with the
 * bytes received, never with a claimed length.
 */
import { INVALID } from '../msgpack/reader.js';

/** Total bytes of the frame at `start`; 0 while unknown; INVALID when its length is refused. */
export type FrameBytesAt = (bytes: Uint8Array, start: number, end: number) => number;

const NO_BYTES = new Uint8Array(0);
const CAPACITY_MIN = 4_096;
/** By default, a buffer larger than this is dropped once it is empty. */
const CAPACITY_KEPT = 64 * 1_024;

export class FrameAssembler {
  /** The current frame, including its length field. Valid until the next push(). */
  bytes: Uint8Array = NO_BYTES;
  frameStart = 0;
  frameEnd = 0;
  /** True after an invalid length. No more frames follow, and the connection must be closed. */
  broken = false;

  /** The unconsumed bytes are `position` … `end` of `bytes`. */
  private position = 0;
  private end = 0;
  /** The assembler's own buffer; `bytes` is either it or the chunk pushed last. */
  private kept: Uint8Array = NO_BYTES;

  /**
   * @param frameBytesAt parses the protocol's frame header
   * @param capacityKept the largest buffer that is kept between frames, in bytes
   */
  constructor(
    private readonly frameBytesAt: FrameBytesAt,
    private readonly capacityKept = CAPACITY_KEPT,
  ) {}

  /** The buffered bytes of an incomplete frame. */
  get pendingBytes(): number {
    return this.end - this.position;
  }

  /** Takes the first `length` bytes, which must stay unchanged until next() has returned false. */
  push(chunk: Uint8Array, length: number = chunk.length): void {
    const pending = this.end - this.position;
    if (pending === 0) {
      this.bytes = chunk;
      this.position = 0;
      this.end = length;
      return;
    }
    this.ensureCapacity(pending, pending + length);
    this.kept.set(chunk.subarray(0, length), pending);
    this.bytes = this.kept;
    this.position = 0;
    this.end = pending + length;
  }

  /**
   * Moves to the next complete frame. Returns false if there is none yet, and buffers the remaining
   * bytes. After false, check `broken`.
   */
  next(): boolean {
    if (this.broken) return false;
    const size = this.frameBytesAt(this.bytes, this.position, this.end);
    if (size === INVALID) {
      this.broken = true;
      return false;
    }
    if (size === 0 || size > this.end - this.position) {
      this.keepRest();
      return false;
    }
    this.frameStart = this.position;
    this.frameEnd = this.position + size;
    this.position = this.frameEnd;
    return true;
  }

  /** Copies the rest of the caller's chunk into the assembler's own buffer. */
  private keepRest(): void {
    const pending = this.end - this.position;
    if (pending === 0) {
      this.bytes = NO_BYTES;
      this.position = 0;
      this.end = 0;
      if (this.kept.length > this.capacityKept) this.kept = NO_BYTES;
      return;
    }
    if (this.bytes === this.kept && this.position === 0) return;
    this.ensureCapacity(pending, pending);
    this.bytes = this.kept;
    this.position = 0;
    this.end = pending;
  }

  /** Moves the `pending` bytes to the start of `kept`, which grows to at least `needed` bytes. */
  private ensureCapacity(pending: number, needed: number): void {
    const rest = this.bytes.subarray(this.position, this.end);
    if (this.kept.length >= needed) {
      if (this.bytes !== this.kept) this.kept.set(rest);
      else if (this.position > 0) this.kept.copyWithin(0, this.position, this.end);
      return;
    }
    const grown = new Uint8Array(Math.max(CAPACITY_MIN, needed, 2 * pending));
    grown.set(rest);
    this.kept = grown;
  }
}
