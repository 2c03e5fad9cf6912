/**
 * Reads the fields of an acquire that has only a name, a TTL and a wait, or those of a release,
 * without consulting the schema. Anything else, including invalid input, is left to the field
 * decoder, whose results it must match.
 */
import type { Command } from '../../core/locks/command.js';
import { ID_BYTES, NAME_BYTES_MAX, NAME_BYTES_MIN } from '../../limits.js';
import { CommandKind } from '../../schema/commands.js';
import {
  idAt,
  integerBytes,
  NIL,
  rangeAt,
  rangeHeaderBytes,
  unsignedAt,
} from '../msgpack/reader.js';
import { isPrintable } from '../msgpack/utf8.js';

const NIL_BYTE = 0xc0;
/** Larger numbers are not small integers in V8. */
const NUMBER_MAX = 2 ** 30 - 1;

/** A further field, even a nil, needs the check of the feature level. */
const ACQUIRE_FIELDS_KNOWN_TO_ALL = 12;

/** 0x20, 0x01 and 0x80 in each byte of a word. */
const SPACES = 0x2020_2020;
const ONES = 0x0101_0101;
const UPPER_BITS = 0x8080_8080 | 0;

/**
 * Decodes the fields in `at` … `end` into `command`, whose head is decoded. Returns false, and
 * changes nothing, if they need the field decoder.
 */
export function decodeFastFields(
  bytes: Uint8Array,
  at: number,
  end: number,
  command: Command,
): boolean {
  if (command.fieldCount === 0) return false;
  if (command.kind === CommandKind.Acquire) return readAcquire(bytes, at, end, command);
  return command.kind === CommandKind.Release && readRelease(bytes, at, end, command);
}

function readRelease(bytes: Uint8Array, at: number, end: number, command: Command): boolean {
  const offset = idAt(bytes, at, end);
  if (offset < 0 || offset + ID_BYTES !== end || command.fieldCount !== 1) return false;
  const view = command.viewer.of(bytes);
  command.hasLease = true;
  command.lease0 = view.getInt32(offset);
  command.lease1 = view.getInt32(offset + 4);
  command.lease2 = view.getInt32(offset + 8);
  command.lease3 = view.getInt32(offset + 12);
  return true;
}

function readAcquire(bytes: Uint8Array, from: number, end: number, command: Command): boolean {
  const { fieldCount } = command;
  const nameBytes = rangeAt(bytes, from, end);
  if (nameBytes < NAME_BYTES_MIN || nameBytes > NAME_BYTES_MAX) return false;
  const nameOffset = from + rangeHeaderBytes(bytes[from]!);
  let at = nameOffset + nameBytes;
  const isAscii = isPrintableAscii(command.viewer.of(bytes), nameOffset, at);
  if (!isAscii && !isPrintable(bytes, nameOffset, at)) return false;
  const ttlMs = fieldCount > 1 ? unsignedAt(bytes, at, end) : NIL;
  if (ttlMs < NIL || ttlMs > NUMBER_MAX) return false;
  if (fieldCount > 1) at += integerBytes(bytes[at]!);
  const waitMs = fieldCount > 2 ? unsignedAt(bytes, at, end) : NIL;
  if (waitMs < NIL || waitMs > NUMBER_MAX) return false;
  if (fieldCount > 2) at += integerBytes(bytes[at]!);
  if (fieldCount > ACQUIRE_FIELDS_KNOWN_TO_ALL) return false;
  // Older clients write a nil for each of the other fields.
  if (end - at !== Math.max(0, fieldCount - 3)) return false;
  for (; at < end; at += 1) if (bytes[at] !== NIL_BYTE) return false;
  command.nameOffset = nameOffset;
  command.nameBytes = nameBytes;
  command.ttlMs = ttlMs;
  command.waitMs = waitMs;
  return true;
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
