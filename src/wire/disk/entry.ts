/**
 * Log entry formats 1 to 3, which must never change. Big-endian.
 *
 * Header, 32 bytes: u8 format, u8 0, u16 feature level, u32 operations, u64 stamp in ms of cluster
 * time, 16 bytes of entropy. Each operation has a 12-byte prefix (u8 operation version, 3 bytes 0,
 * u32 principal, u32 length), followed by the client's bytes unchanged.
 *
 * Format 2 ends with a u64: the leader's wall clock, in ms since 1970. Only the audit stream reads
 * it, so it decides nothing (I8).
 *
 * Format 3 ends with two u64: the floor to which the revision counter jumps before anything else of
 * the entry is applied, and then the wall clock, or 0. Its second byte is 1 if the grace period of
 * a restore begins again.
 */
import { assert } from '../../collections/assert.js';
import { copyFew, Viewer } from '../../collections/viewer.js';
import { copyOf } from '../msgpack/copy.js';
import { u32At, u64At } from '../msgpack/reader.js';
import { putU32, putU64 } from '../msgpack/writer.js';

export const ENTRY_FORMAT = 1;
export const ENTRY_FORMAT_TIMED = 2;
/** From this level on, an entry may have format 2. */
export const FEATURE_LEVEL_WALL_TIME = 10;
export const ENTRY_FORMAT_JUMP = 3;
/** From this level on, an entry may have format 3, and a leader's first one does. */
export const FEATURE_LEVEL_JUMP = 13;
export const ENTRY_HEADER_BYTES = 32;
export const OPERATION_PREFIX_BYTES = 12;
/** Bytes of randomness that a leader puts into each entry. */
export const ENTROPY_BYTES = 16;

const STAMP_OFFSET = 8;
const ENTROPY_OFFSET = 16;
const WALL_TIME_BYTES = 8;
const FLOOR_BYTES = 8;
const CAPACITY_INITIAL = 64 * 1_024;
/** Up to this a loop beats the view that set() needs. */
const COPY_LOOP_BYTES_MAX = 256;
/**
 * V8 13 takes a word that is written to the last bytes of a view for one out of bounds. It then
 * calls a slow function at that place for good, which costs a leader a twelfth of its time.
 */
const SLACK_BYTES = 8;

/** Gathers operations into an open batch. Reused; its buffer grows and stays. */
export class EntryWriter {
  /** Operations added since open(). */
  count = 0;
  /** Bytes of the header and the operations. */
  length = ENTRY_HEADER_BYTES;

  private bytes: Uint8Array = new Uint8Array(CAPACITY_INITIAL);
  private readonly targets = new Viewer();
  private readonly sources = new Viewer();

  /** Starts an empty batch. */
  open(): void {
    this.count = 0;
    this.length = ENTRY_HEADER_BYTES;
  }

  /** Copies the operation `start` … `end` of `bytes` into the batch. */
  addOperation(
    principal: number,
    version: number,
    bytes: Uint8Array,
    start: number,
    end: number,
  ): void {
    const size = end - start;
    this.reserve(OPERATION_PREFIX_BYTES + size + SLACK_BYTES);
    const target = this.targets.of(this.bytes);
    target.setInt32(this.length, version << 24);
    target.setInt32(this.length + 4, principal);
    target.setInt32(this.length + 8, size);
    const at = this.length + OPERATION_PREFIX_BYTES;
    if (size > COPY_LOOP_BYTES_MAX) this.bytes.set(bytes.subarray(start, end), at);
    else copyFew(target, at, this.sources.of(bytes), start, size);
    this.length = at + size;
    this.count += 1;
  }

  /**
   * Ends the batch. `stampMs` is cluster time, 0 to 2^53 - 1; `entropy` is ENTROPY_BYTES long.
   * `wallTimeMs` is left out unless it is positive and the level allows it. A `revisionFloor` of 0
   * is none. Returns the entry in a buffer of exactly its size, owned by the caller.
   */
  close(
    stampMs: number,
    featureLevel: number,
    entropy: Uint8Array,
    wallTimeMs = 0,
    revisionFloor = 0,
    restartsGrace = false,
  ): Uint8Array {
    assert(revisionFloor > 0 || !restartsGrace, 'only a jump begins the grace period again');
    const isTimed = wallTimeMs > 0 && featureLevel >= FEATURE_LEVEL_WALL_TIME;
    let format = isTimed ? ENTRY_FORMAT_TIMED : ENTRY_FORMAT;
    if (revisionFloor > 0) {
      assert(featureLevel >= FEATURE_LEVEL_JUMP, 'I11: every member can apply a jump');
      format = ENTRY_FORMAT_JUMP;
      this.append(revisionFloor);
    }
    if (format !== ENTRY_FORMAT) this.append(Math.max(0, wallTimeMs));
    const bytes = this.bytes;
    putU32(bytes, 0, (format << 24) | (Number(restartsGrace) << 16) | featureLevel);
    putU32(bytes, 4, this.count);
    putU64(bytes, STAMP_OFFSET, stampMs);
    bytes.set(entropy, ENTROPY_OFFSET);
    const entry = copyOf(bytes, 0, this.length);
    this.open();
    return entry;
  }

  /** Keeps the operations for whose position `keep` returns true. Not for the hot path. */
  retain(keep: (position: number) => boolean): void {
    const { bytes } = this;
    let from = ENTRY_HEADER_BYTES;
    let to = ENTRY_HEADER_BYTES;
    let kept = 0;
    for (let position = 0; position < this.count; position += 1) {
      const next = from + OPERATION_PREFIX_BYTES + u32At(bytes, from + 8);
      if (keep(position)) {
        bytes.copyWithin(to, from, next);
        to += next - from;
        kept += 1;
      }
      from = next;
    }
    this.count = kept;
    this.length = to;
  }

  private append(value: number): void {
    this.reserve(8);
    this.length = putU64(this.bytes, this.length, value);
  }

  private reserve(count: number): void {
    const needed = this.length + count;
    if (needed <= this.bytes.length) return;
    let capacity = this.bytes.length * 2;
    while (capacity < needed) capacity *= 2;
    const grown = new Uint8Array(capacity);
    grown.set(this.bytes.subarray(0, this.length));
    this.bytes = grown;
  }
}

/** Walks the operations of one entry, in place. Reused. */
export class EntryReader {
  stampMs = 0;
  featureLevel = 0;
  /** 0 unless the entry raises the revision counter. */
  revisionFloor = 0;
  restartsGrace = false;
  /** Operations in the entry. */
  count = 0;
  /** The leader's random bits as four big-endian u32. */
  entropy0 = 0;
  entropy1 = 0;
  entropy2 = 0;
  entropy3 = 0;

  /** The current operation: its principal, version and byte range. */
  principal = 0;
  version = 0;
  start = 0;
  end = 0;

  private data: DataView = new DataView(new ArrayBuffer(0));
  private remaining = 0;

  /**
   * Starts on an entry and validates its structure, so that next() cannot fail. Returns false if it
   * is not a valid entry; nothing else may be read then.
   */
  open(data: Uint8Array): boolean {
    this.remaining = 0;
    if (!hasHeader(data)) return false;
    this.data = new DataView(data.buffer, data.byteOffset, data.length);
    if (!isFilled(this.data, data.length - trailerBytes(data))) return false;
    this.featureLevel = (data[2]! << 8) | data[3]!;
    this.revisionFloor = revisionFloorOf(data);
    this.restartsGrace = data[1] === 1;
    this.count = u32At(data, 4);
    this.stampMs = u64At(data, STAMP_OFFSET);
    this.entropy0 = u32At(data, ENTROPY_OFFSET);
    this.entropy1 = u32At(data, ENTROPY_OFFSET + 4);
    this.entropy2 = u32At(data, ENTROPY_OFFSET + 8);
    this.entropy3 = u32At(data, ENTROPY_OFFSET + 12);
    this.remaining = this.count;
    this.end = ENTRY_HEADER_BYTES;
    return true;
  }

  /** Moves to the next operation. False at the end. */
  next(): boolean {
    if (this.remaining === 0) return false;
    this.remaining -= 1;
    const prefix = this.end;
    this.version = this.data.getUint8(prefix);
    this.principal = this.data.getUint32(prefix + 4);
    this.start = prefix + OPERATION_PREFIX_BYTES;
    this.end = this.start + this.data.getUint32(prefix + 8);
    return true;
  }
}

function hasHeader(data: Uint8Array): boolean {
  if (data.length < ENTRY_HEADER_BYTES) return false;
  const isKnown =
    data[0] === ENTRY_FORMAT ||
    (isTimed(data) && wallTimeOf(data) > 0) ||
    (revisionFloorOf(data) > 0 && wallTimeOf(data) >= 0);
  return isKnown && data[1]! <= Number(hasJump(data)) && u64At(data, STAMP_OFFSET) >= 0;
}

function isTimed(data: Uint8Array): boolean {
  return data[0] === ENTRY_FORMAT_TIMED && levelIn(data) >= FEATURE_LEVEL_WALL_TIME;
}

function hasJump(data: Uint8Array): boolean {
  return data[0] === ENTRY_FORMAT_JUMP && levelIn(data) >= FEATURE_LEVEL_JUMP;
}

function trailerBytes(data: Uint8Array): number {
  if (hasJump(data)) return FLOOR_BYTES + WALL_TIME_BYTES;
  return isTimed(data) ? WALL_TIME_BYTES : 0;
}

/** The floor to which an entry raises the revision counter; 0 if it has none. */
export function revisionFloorOf(data: Uint8Array): number {
  return hasJump(data) ? u64At(data, data.length - WALL_TIME_BYTES - FLOOR_BYTES) : 0;
}

/** The operations fill `length` bytes exactly, and everything reserved is zero. */
function isFilled(data: DataView, length: number): boolean {
  const count = data.getUint32(4);
  let at = ENTRY_HEADER_BYTES;
  for (let index = 0; index < count; index += 1) {
    if (at + OPERATION_PREFIX_BYTES > length) return false;
    if ((data.getInt32(at) & 0xff_ffff) !== 0) return false;
    at += OPERATION_PREFIX_BYTES + data.getUint32(at + 8);
  }
  return at === length;
}

/** The feature level at which an entry was written; 0 when the bytes are too short. */
export function levelIn(data: Uint8Array): number {
  return data.length < ENTRY_HEADER_BYTES ? 0 : (data[2]! << 8) | data[3]!;
}

/** The stamp of an entry, ms of cluster time; -2 when the bytes are too short or out of range. */
export function stampOf(data: Uint8Array): number {
  return data.length < ENTRY_HEADER_BYTES ? -2 : u64At(data, STAMP_OFFSET);
}

/** The leader's wall clock when it wrote an entry, in ms since 1970; 0 if the entry has none. */
export function wallTimeOf(data: Uint8Array): number {
  return trailerBytes(data) > 0 ? u64At(data, data.length - WALL_TIME_BYTES) : 0;
}
