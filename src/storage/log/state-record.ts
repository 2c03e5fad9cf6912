/**
 * The disk format of term, vote and identity, which must never change: u32 CRC of the rest, u8
 * format, u64 term, u32 vote, u32 node id, 16 bytes disk id, u32 length of the bootstrap record
 * (2^32 - 1 for none), and its bytes.
 */
import { crc32 } from 'node:zlib';
import { viewOf } from './record.js';
import { getU64, setU64 } from './u64.js';

/** The format is 1 plus these marks. A version refuses a directory with a mark that it lacks. */
const ENCRYPTED = 1;
const HAS_TAIL = 2;
const FORMAT_MAX = 1 + ENCRYPTED + HAS_TAIL;
const HEADER_BYTES = 41;
const DISK_ID = 21;
const NO_BOOTSTRAP_RECORD = 0xffff_ffff;

/** Bytes of a disk id: 128 random bits, drawn when a data directory is first opened. */
export const DISK_ID_BYTES = 16;

export interface StateRecord {
  readonly term: number;
  /** Node id voted for in `term`, 0 for none. */
  readonly votedFor: number;
  readonly nodeId: number;
  readonly diskId: Uint8Array;
  /** Null before bootstrap. */
  readonly bootstrapRecord: Uint8Array | null;
  /** True if the directory's log and snapshots are encrypted. This record never is. */
  readonly isEncrypted?: boolean;
  /** True if the log has a write-ahead tail, and is incomplete without it. */
  readonly hasTail?: boolean;
}

/** The bytes of `state`, checksum included. */
export function encodeState(state: StateRecord): Uint8Array {
  const bootstrapRecord = state.bootstrapRecord ?? new Uint8Array(0);
  const bytes = new Uint8Array(HEADER_BYTES + bootstrapRecord.length);
  const view = viewOf(bytes);
  view.setUint8(4, 1 + (state.isEncrypted ? ENCRYPTED : 0) + (state.hasTail ? HAS_TAIL : 0));
  setU64(view, 5, state.term);
  view.setUint32(13, state.votedFor);
  view.setUint32(17, state.nodeId);
  bytes.set(state.diskId, DISK_ID);
  view.setUint32(37, state.bootstrapRecord === null ? NO_BOOTSTRAP_RECORD : bootstrapRecord.length);
  bytes.set(bootstrapRecord, HEADER_BYTES);
  view.setUint32(0, crc32(bytes.subarray(4)));
  return bytes;
}

/** The state in `bytes`, or an error message. Copies what it keeps. */
export function decodeState(bytes: Uint8Array): StateRecord | string {
  if (bytes.length < HEADER_BYTES) return `has ${bytes.length} bytes, wanted ${HEADER_BYTES}`;
  const view = viewOf(bytes);
  if (crc32(bytes.subarray(4)) !== view.getUint32(0)) return 'has a wrong checksum';
  const format = view.getUint8(4);
  if (format < 1 || format > FORMAT_MAX) return `has format ${format}, wanted 1 to ${FORMAT_MAX}`;
  const marks = format - 1;
  const length = view.getUint32(37);
  const wanted = length === NO_BOOTSTRAP_RECORD ? 0 : length;
  if (bytes.length !== HEADER_BYTES + wanted) return 'has a bootstrap record of the wrong length';
  return {
    term: getU64(view, 5),
    votedFor: view.getUint32(13),
    nodeId: view.getUint32(17),
    diskId: bytes.slice(DISK_ID, DISK_ID + DISK_ID_BYTES),
    bootstrapRecord: length === NO_BOOTSTRAP_RECORD ? null : bytes.slice(HEADER_BYTES),
    ...((marks & ENCRYPTED) !== 0 && { isEncrypted: true }),
    ...((marks & HAS_TAIL) !== 0 && { hasTail: true }),
  };
}
