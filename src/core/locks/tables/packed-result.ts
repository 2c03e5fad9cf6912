/**
 * Packs the result of a free-form id into a short byte string, about 60 bytes for a grant. The
 * form is local to a node's memory: digests and snapshots have the fields themselves.
 *
 * The string has the key (principal and id), the ordinal, a mask, and then only those fields that
 * differ from their usual values. Numbers take seven bits a byte.
 *
 * Invariants:
 * - Unpacking gives the packed record, whatever its values. The retention is kept outside.
 * - Two keys are equal only if their principals and ids are, and no key is a prefix of another.
 */
import { assert } from '../../../collections/assert.js';
import { STRING_BYTES_MAX } from '../../../collections/byte-store.js';
import { REQUEST_ID_BYTES_MAX } from '../../../limits.js';
import { CommandKind } from '../../../schema/commands.js';
import { defaultSettings } from '../../../schema/settings.js';
import { Field, ResultState, type StoredResult, Word } from './stored-result.js';

/** The fields that have a bit in the mask. The bit of a field is 2 << field. */
const MASKED_FIELDS = Field.State + 1;
const HAS_ID = 1;
const HAS_SECRET = 2 << MASKED_FIELDS;
const USUAL_RETENTION_MS = defaultSettings().resultRetentionMs;

/** Most ids are 16 random bytes, written in one of these forms. Each `x` is a lowercase digit. */
const ID_FORMS = ['x'.repeat(32), 'xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx'].map((form) =>
  Uint8Array.from(form, (letter) => (letter === 'x' ? 0 : letter.charCodeAt(0))),
);
const FORM_BYTES = 16;
const DIGITS = Uint8Array.from('0123456789abcdef', (digit) => digit.charCodeAt(0));
const DIGIT_VALUES = Int8Array.from({ length: 256 }, (_, byte) => DIGITS.indexOf(byte));

/** The value that a field has in a plain grant. It depends only on the fields before it. */
function usualValue(field: number, numbers: Float64Array): number {
  switch (field) {
    case Field.EntryTime:
      return numbers[Field.Retention]! - USUAL_RETENTION_MS;
    case Field.Deadline:
      return numbers[Field.EntryTime]! + numbers[Field.TtlMs]!;
    case Field.Revision:
      return numbers[Field.Token]!;
    case Field.Kind:
      return CommandKind.Acquire;
    case Field.NotAfter:
    case Field.HashSlot:
      return -1;
    case Field.State:
      return ResultState.Final;
    default:
      return 0;
  }
}

function isAnySet(words: Int32Array, at: number): boolean {
  return (words[at]! | words[at + 1]! | words[at + 2]! | words[at + 3]!) !== 0;
}

export class ResultPacker {
  /** The last packed record or key is in the first `length` bytes. */
  readonly bytes = new Uint8Array(STRING_BYTES_MAX);
  length = 0;
  private readonly view = new DataView(this.bytes.buffer);

  packKey(principal: number, source: Uint8Array, offset: number, length: number): void {
    this.length = 0;
    this.number(principal);
    for (let form = 0; form < ID_FORMS.length; form += 1) {
      if (ID_FORMS[form]!.length === length && this.tryForm(form, source, offset)) return;
    }
    this.number(ID_FORMS.length + length);
    for (let at = 0; at < length; at += 1) this.bytes[this.length + at] = source[offset + at]!;
    this.length += length;
  }

  /** Adds the other fields to the key that was packed last. */
  packFields({ numbers, words }: StoredResult): void {
    let mask = isAnySet(words, Word.Id) ? HAS_ID : 0;
    if (isAnySet(words, Word.Secret)) mask |= HAS_SECRET;
    for (let field = 0; field < MASKED_FIELDS; field += 1) {
      if (numbers[field] !== usualValue(field, numbers)) mask |= 2 << field;
    }
    this.number(numbers[Field.Ordinal]!);
    this.number(mask);
    this.words(words, Word.Parameters, 2);
    if ((mask & HAS_ID) !== 0) this.words(words, Word.Id, 4);
    if ((mask & HAS_SECRET) !== 0) this.words(words, Word.Secret, 4);
    for (let field = 0; field < MASKED_FIELDS; field += 1) {
      if ((mask & (2 << field)) !== 0) this.number(numbers[field]!);
    }
  }

  private tryForm(form: number, source: Uint8Array, offset: number): boolean {
    const { bytes } = this;
    const pattern = ID_FORMS[form]!;
    let to = this.length + 1;
    for (let at = 0; at < pattern.length; at += 1) {
      if (pattern[at] !== 0) {
        if (source[offset + at] !== pattern[at]) return false;
        continue;
      }
      const high = DIGIT_VALUES[source[offset + at]!]!;
      at += 1;
      const low = DIGIT_VALUES[source[offset + at]!]!;
      if ((high | low) < 0) return false;
      bytes[to] = (high << 4) | low;
      to += 1;
    }
    this.number(form);
    this.length = to;
    return true;
  }

  /** Writes the value plus one, so that -1 fits. */
  private number(value: number): void {
    assert(value >= -1 && Number.isSafeInteger(value), 'store whole numbers from -1 on');
    const { bytes } = this;
    let at = this.length;
    let rest = value + 1;
    for (; rest >= 128; at += 1) {
      const higher = Math.floor(rest / 128);
      bytes[at] = 128 + (rest - higher * 128);
      rest = higher;
    }
    bytes[at] = rest;
    this.length = at + 1;
  }

  private words(words: Int32Array, from: number, count: number): void {
    for (let at = 0; at < count; at += 1) {
      this.view.setInt32(this.length + 4 * at, words[from + at]!, true);
    }
    this.length += 4 * count;
  }
}

export class ResultUnpacker {
  private source: Uint8Array = new Uint8Array(0);
  private at = 0;

  /** The length of the key of the string that begins at `offset`. */
  keyBytes(source: Uint8Array, offset: number): number {
    this.source = source;
    this.at = offset;
    this.number();
    const form = this.number();
    this.at += form < ID_FORMS.length ? FORM_BYTES : form - ID_FORMS.length;
    return this.at - offset;
  }

  ordinal(source: Uint8Array, offset: number): number {
    this.keyBytes(source, offset);
    return this.number();
  }

  /** The record's retention must be set, and be what it was when the record was packed. */
  unpack(source: Uint8Array, offset: number, record: StoredResult): void {
    const { numbers, words } = record;
    this.source = source;
    this.at = offset;
    numbers[Field.Principal] = this.number();
    numbers[Field.Session] = -1;
    numbers[Field.Sequence] = 0;
    record.idBytes = this.unpackId(this.number(), record.id);
    numbers[Field.Ordinal] = this.number();
    const mask = this.number();
    this.words(words, Word.Parameters, 2, true);
    this.words(words, Word.Id, 4, (mask & HAS_ID) !== 0);
    this.words(words, Word.Secret, 4, (mask & HAS_SECRET) !== 0);
    for (let field = 0; field < MASKED_FIELDS; field += 1) {
      numbers[field] = (mask & (2 << field)) === 0 ? usualValue(field, numbers) : this.number();
    }
  }

  /** Returns the length of the id. */
  private unpackId(form: number, id: Uint8Array): number {
    const { source } = this;
    if (form >= ID_FORMS.length) {
      const length = form - ID_FORMS.length;
      assert(length <= REQUEST_ID_BYTES_MAX, 'unpack an intact result');
      for (let to = 0; to < length; to += 1) id[to] = source[this.at + to]!;
      this.at += length;
      return length;
    }
    const pattern = ID_FORMS[form]!;
    for (let to = 0, from = this.at; to < pattern.length; to += 1) {
      if (pattern[to] !== 0) {
        id[to] = pattern[to]!;
        continue;
      }
      id[to] = DIGITS[source[from]! >> 4]!;
      to += 1;
      id[to] = DIGITS[source[from]! & 15]!;
      from += 1;
    }
    this.at += FORM_BYTES;
    return pattern.length;
  }

  private number(): number {
    const { source } = this;
    let { at } = this;
    // Starting at -1 removes the added 1 first, so that the sum stays exact up to 2^53 - 1.
    let value = -1;
    let scale = 1;
    for (; source[at]! >= 128; at += 1, scale *= 128) value += (source[at]! - 128) * scale;
    this.at = at + 1;
    return value + source[at]! * scale;
  }

  private words(words: Int32Array, to: number, count: number, isPresent: boolean): void {
    const { source } = this;
    for (let word = to; word < to + count; word += 1) {
      const { at } = this;
      words[word] = isPresent
        ? source[at]! | (source[at + 1]! << 8) | (source[at + 2]! << 16) | (source[at + 3]! << 24)
        : 0;
      if (isPresent) this.at += 4;
    }
  }
}
