/**
 * Decodes the fields of a request into flat properties, in place, by the types and bounds of the
 * schema.
 *
 * The functions here return the position after what they read, or a negated fault.
 */
import { ID_BYTES, NAME_BYTES_MAX, NAME_BYTES_MIN } from '../../limits.js';
import { Fault, faultOf } from '../../schema/faults.js';
import { type FlatRecord, isPresent, RequestKind } from '../../schema/flat-fields.js';
import type { CommandLayout, FieldLayout } from '../../schema/layouts.js';
import {
  arrayAt,
  arrayHeaderBytes,
  booleanAt,
  idAt,
  integerBytes,
  rangeAt,
  rangeHeaderBytes,
  unsignedAt,
  wordAt,
} from '../msgpack/reader.js';
import { isPrintable } from '../msgpack/utf8.js';

const NIL_BYTE = 0xc0;
const FAULT_SESSION = faultOf('session');

/** A Command or a Query. Its properties are absent before decoding. */
export interface Decoded {
  /** Bit i is set when field i is not nil. */
  filled: number;
  hasSession: boolean;
  numbers: Float64Array;
  numbersCount: number;
}

/** Reads the first `count` fields of a command. */
export function decodeFields(
  bytes: Uint8Array,
  from: number,
  end: number,
  count: number,
  { fields }: CommandLayout,
  target: Decoded,
): number {
  let at = from;
  for (let position = 0; position < count; position += 1) {
    const layout = fields[position] as FieldLayout;
    if (at < end && bytes[at] === NIL_BYTE && !layout.field.isNeeded) {
      at += 1;
      continue;
    }
    target.filled |= 1 << position;
    at = decodeField(bytes, at, end, layout, target);
    if (at < 0) return -layout.fault;
  }
  return at;
}

/** Checks the fields together, after `count` of them were decoded. Returns a fault. */
export function checkFields(
  { row, fields }: CommandLayout,
  count: number,
  target: Decoded,
): number {
  const { oneOf, isLogged } = row;
  const choice = oneOf === null ? Fault.None : checkOneOf(oneOf, fields, target, isLogged);
  if (choice !== Fault.None) return choice;
  for (let position = 0; position < fields.length; position += 1) {
    const { field, names, fault } = fields[position] as FieldLayout;
    if (field.isNeeded && position >= count) return fault;
    if (field.type !== 'request' || target.hasSession) continue;
    if (flatRecordOf(target)[names[0] as string] === RequestKind.Sequence) return FAULT_SESSION;
  }
  return Fault.None;
}

function checkOneOf(
  [first, second]: readonly [string, string],
  fields: readonly FieldLayout[],
  target: Decoded,
  blamesSecond: boolean,
): number {
  const has = (name: string): boolean =>
    fields.some((each) => each.field.name === name && isPresent(target, each));
  if (has(first) !== has(second)) return Fault.None;
  return faultOf(blamesSecond && has(second) ? second : first);
}

function flatRecordOf(target: Decoded): FlatRecord {
  return target as unknown as FlatRecord;
}

/**
 * Returns a negative number when the value is wrong. The order of `names` is that of
 * flat-fields.ts.
 */
function decodeField(
  bytes: Uint8Array,
  at: number,
  end: number,
  layout: FieldLayout,
  target: Decoded,
): number {
  const { field, names } = layout;
  const record = flatRecordOf(target);
  switch (field.type) {
    case 'uint': {
      const value = unsignedAt(bytes, at, end);
      if (value < field.min || value > field.max) return -1;
      record[names[0] as string] = value;
      return at + integerBytes(bytes[at]!);
    }
    case 'bool': {
      const value = booleanAt(bytes, at, end);
      record[names[0] as string] = value === 1;
      return value < 0 ? -1 : at + 1;
    }
    case 'id': {
      const offset = idAt(bytes, at, end);
      if (offset < 0) return -1;
      if (field.key === 'lease') setLease(bytes, offset, record);
      else setId(bytes, offset, names, record);
      return offset + ID_BYTES;
    }
    case 'request': {
      const sequence = unsignedAt(bytes, at, end);
      record[names[0] as string] = sequence > 0 ? RequestKind.Sequence : RequestKind.Free;
      if (sequence <= 0) return decodeRange(bytes, at, end, layout, 1, record);
      record[names[3] as string] = sequence;
      return at + integerBytes(bytes[at]!);
    }
    case 'array':
      return decodeNumbers(bytes, at, end, field.name === 'settings', target);
    case 'names':
      return decodeNames(bytes, at, end, field.max, target);
    default:
      return decodeRange(bytes, at, end, layout, 0, record);
  }
}

function setId(bytes: Uint8Array, at: number, names: readonly string[], record: FlatRecord): void {
  record[names[0] as string] = true;
  for (let word = 0; word < 4; word += 1) {
    record[names[word + 1] as string] = wordAt(bytes, at + 4 * word);
  }
}

/** Every renewal has this id, and V8 stores a property much faster under a constant name. */
function setLease(bytes: Uint8Array, at: number, record: FlatRecord): void {
  record['hasLease'] = true;
  record['lease0'] = wordAt(bytes, at);
  record['lease1'] = wordAt(bytes, at + 4);
  record['lease2'] = wordAt(bytes, at + 8);
  record['lease3'] = wordAt(bytes, at + 12);
}

function decodeRange(
  bytes: Uint8Array,
  at: number,
  end: number,
  { field, names }: FieldLayout,
  firstProperty: number,
  record: FlatRecord,
): number {
  const length = rangeAt(bytes, at, end);
  if (length < field.min || length > field.max) return -1;
  const offset = at + rangeHeaderBytes(bytes[at]!);
  if (field.type === 'text' && !isPrintable(bytes, offset, offset + length)) return -1;
  record[names[firstProperty] as string] = offset;
  record[names[firstProperty + 1] as string] = length;
  return offset + length;
}

/** Reads a non-empty array of lock names as pairs of offset and length. */
function decodeNames(
  bytes: Uint8Array,
  from: number,
  end: number,
  countMax: number,
  target: Decoded,
): number {
  const count = arrayAt(bytes, from, end);
  if (count < 1 || count > countMax) return -1;
  if (target.numbers.length < 2 * count) target.numbers = new Float64Array(2 * countMax);
  let at = from + arrayHeaderBytes(bytes[from]!);
  for (let index = 0; index < count; index += 1) {
    const length = rangeAt(bytes, at, end);
    if (length < NAME_BYTES_MIN || length > NAME_BYTES_MAX) return -1;
    const offset = at + rangeHeaderBytes(bytes[at]!);
    at = offset + length;
    if (!isPrintable(bytes, offset, at)) return -1;
    target.numbers[2 * index] = offset;
    target.numbers[2 * index + 1] = length;
  }
  target.numbersCount = 2 * count;
  return at;
}

/** Reads a non-empty array of positive numbers, or of pairs whose first number is positive. */
function decodeNumbers(
  bytes: Uint8Array,
  from: number,
  end: number,
  isPairs: boolean,
  target: Decoded,
): number {
  const length = arrayAt(bytes, from, end);
  if (length < 1) return -1;
  // arrayAt has bounded the length by the bytes of the operation.
  const count = isPairs ? 2 * length : length;
  if (target.numbers.length < count) target.numbers = new Float64Array(Math.max(64, 2 * count));
  let at = from + arrayHeaderBytes(bytes[from]!);
  for (let index = 0; index < count; index += 1) {
    const isSecond = isPairs && index % 2 === 1;
    if (isPairs && !isSecond) {
      if (arrayAt(bytes, at, end) !== 2) return -1;
      at += arrayHeaderBytes(bytes[at]!);
    }
    const value = unsignedAt(bytes, at, end);
    if (value < (isSecond ? 0 : 1)) return -1;
    target.numbers[index] = value;
    at += integerBytes(bytes[at]!);
  }
  target.numbersCount = count;
  return at;
}
