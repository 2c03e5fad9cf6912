/**
 * The decoder of the fast path. It reads an ordinary operation in one pass, without the schema:
 * - an acquire under a sequence of a session, with no fields but a name, a TTL and a wait;
 * - a release that has only its lease, and no request id.
 *
 * Both may have a trace id. Anything else, including invalid input, is left to operation.ts, whose
 * results it must match.
 */
import type { Command } from '../../core/locks/command.js';
import { ID_BYTES, NAME_BYTES_MAX, NAME_BYTES_MIN } from '../../limits.js';
import { CommandKind } from '../../schema/commands.js';
import { HEAD_ROWS } from '../../schema/fields.js';
import { RequestKind } from '../../schema/flat-fields.js';
import { integerBytes, NIL, rangeAt, rangeHeaderBytes, unsignedAt } from '../msgpack/reader.js';
import { isPrintable } from '../msgpack/utf8.js';
import { decodeAcknowledged } from './acknowledged.js';

/** In place of a position: the operation is not ordinary. */
export const NOT_ORDINARY = -1;

const NIL_BYTE = 0xc0;
const THREE_NILS = 0xc0_c0_c0;
/** The header of an array that has a head and no field. */
const HEAD_ARRAY = 0x90 + HEAD_ROWS.length;
/** The header of a binary of 16 bytes. */
const ID_HEADER = 0xc4_10;
const PACKED_ID_BYTES = 2 + ID_BYTES;
/** A release without a trace id has this size, and an acquire is longer. */
const ORDINARY_BYTES_MIN = 1 + HEAD_ROWS.length + PACKED_ID_BYTES;

/** 0x20, 0x01 and 0x80 in each byte of a word. */
const SPACES = 0x2020_2020;
const ONES = 0x0101_0101;
const UPPER_BITS = 0x8080_8080 | 0;

/** The name, TTL and wait of an acquire, or the lease of a release. It is -1 for other commands. */
export function basicFieldsOf(kind: number): number {
  if (kind === CommandKind.Acquire) return 3;
  return kind === CommandKind.Release ? 1 : -1;
}

/**
 * Decodes the operation at `start` into `command`, and reads nothing from `end` on. Returns the
 * position after it, or NOT_ORDINARY, after which the command must be decoded again.
 */
export function decodeOrdinary(
  bytes: Uint8Array,
  start: number,
  end: number,
  command: Command,
): number {
  if (end - start < ORDINARY_BYTES_MIN) return NOT_ORDINARY;
  const fieldCount = bytes[start]! - HEAD_ARRAY;
  const kind = bytes[start + 1]!;
  if (fieldCount < 1 || fieldCount > basicFieldsOf(kind)) return NOT_ORDINARY;
  command.beginOrdinary(bytes, kind, fieldCount);
  const view = command.viewer.of(bytes);
  if (kind === CommandKind.Release) return readRelease(view, start + 2, end, command);
  const at = readSequenceHead(view, start + 2, end, command);
  return at < 0 ? NOT_ORDINARY : readAcquireFields(view, at, end, command);
}

/* The functions below return the position after what they read, or NOT_ORDINARY. */

function readRelease(view: DataView, from: number, end: number, command: Command): number {
  if (view.getInt32(from) >>> 8 !== THREE_NILS) return NOT_ORDINARY;
  const at = readTrace(view, from + 3, end, command);
  if (at < 0 || !isIdAt(view, at, end)) return NOT_ORDINARY;
  command.hasLease = true;
  command.lease0 = view.getInt32(at + 2);
  command.lease1 = view.getInt32(at + 6);
  command.lease2 = view.getInt32(at + 10);
  command.lease3 = view.getInt32(at + 14);
  return at + PACKED_ID_BYTES;
}

function readSequenceHead(view: DataView, from: number, end: number, command: Command): number {
  const { bytes } = command;
  command.sequence = unsignedAt(bytes, from, end);
  let at = from + integerBytes(bytes[from]!);
  if (command.sequence < 1 || !isIdAt(view, at, end)) return NOT_ORDINARY;
  command.requestKind = RequestKind.Sequence;
  command.hasSession = true;
  command.session0 = view.getInt32(at + 2);
  command.session1 = view.getInt32(at + 6);
  command.session2 = view.getInt32(at + 10);
  command.session3 = view.getInt32(at + 14);
  at = decodeAcknowledged(bytes, at + PACKED_ID_BYTES, end, command);
  return at < 0 ? NOT_ORDINARY : readTrace(view, at, end, command);
}

function readTrace(view: DataView, at: number, end: number, command: Command): number {
  if (at < end && view.getUint8(at) === NIL_BYTE) return at + 1;
  if (!isIdAt(view, at, end)) return NOT_ORDINARY;
  command.traceOffset = at + 2;
  return at + PACKED_ID_BYTES;
}

function readAcquireFields(view: DataView, from: number, end: number, command: Command): number {
  const { bytes, fieldCount } = command;
  const nameBytes = rangeAt(bytes, from, end);
  if (nameBytes < NAME_BYTES_MIN || nameBytes > NAME_BYTES_MAX) return NOT_ORDINARY;
  const nameOffset = from + rangeHeaderBytes(bytes[from]!);
  let at = nameOffset + nameBytes;
  const isAscii = isPrintableAscii(view, nameOffset, at);
  if (!isAscii && !isPrintable(bytes, nameOffset, at)) return NOT_ORDINARY;
  command.nameOffset = nameOffset;
  command.nameBytes = nameBytes;
  if (fieldCount === 1) return at;
  command.ttlMs = unsignedAt(bytes, at, end);
  if (command.ttlMs < NIL) return NOT_ORDINARY;
  at += integerBytes(bytes[at]!);
  if (fieldCount === 2) return at;
  command.waitMs = unsignedAt(bytes, at, end);
  return command.waitMs < NIL ? NOT_ORDINARY : at + integerBytes(bytes[at]!);
}

function isIdAt(view: DataView, at: number, end: number): boolean {
  return at + PACKED_ID_BYTES <= end && view.getUint16(at) === ID_HEADER;
}

/**
 * True when all bytes in `from` … `end` are 0x20 to 0x7e. It tests four at a time: subtracting 0x20
 * sets the top bit of a lower byte, and adding 1 sets that of 0x7f. Reading the four bytes before
 * `end` is safe even for a short name, because the operation's head precedes it.
 */
function isPrintableAscii(view: DataView, from: number, end: number): boolean {
  let last = view.getInt32(end - 4, true);
  const before = 8 * (4 - (end - from));
  if (before > 0) last = (last >>> before) | (SPACES << (32 - before));
  let bits = (last - SPACES) | (last + ONES) | last;
  for (let at = from; at < end - 4; at += 4) {
    const word = view.getInt32(at, true);
    bits |= (word - SPACES) | (word + ONES) | word;
  }
  return (bits & UPPER_BITS) === 0;
}
