/** Encodes and decodes the rows that src/schema/rows declares. */
import { hexOf, isBytes } from '../../collections/bytes.js';
import { ID_BYTES } from '../../limits.js';
import type { IdWords, Property, Reading, Row, Values } from '../../schema/rows/define.js';
import { decodeText } from '../msgpack/utf8.js';
import type { PackValue } from '../msgpack/writer.js';

/** The 16 bytes of an id. */
export function idOf(...words: IdWords): Uint8Array {
  const id = new Uint8Array(ID_BYTES);
  const view = new DataView(id.buffer);
  for (let at = 0; at < words.length; at += 1) view.setInt32(4 * at, words[at] as number);
  return id;
}

function packValue({ type, words, of }: Property, value: unknown): PackValue {
  if (value === undefined || value === null) return null;
  if (type === 'text') return decodeText(value as Uint8Array);
  if (type === 'id' && !isBytes(value)) return idOf(...(value as IdWords));
  if (words !== null) return words[value as number] as string;
  if (of === null) return value as PackValue;
  if (type === 'row') return packPartial(of, value);
  return (value as readonly object[]).map((each) => packPartial(of, each));
}

/** The map that ends a row. It leaves out the entries that do not apply. */
export function packEntries({ entries }: Row, reading: object): PackValue {
  const map: Record<string, PackValue> = {};
  for (const property of entries) {
    const value = packValue(property, (reading as Values)[property.key]);
    const applies = Array.isArray(value) ? value.length > 0 : value && value !== property.neutral;
    if (applies) map[property.name] = value;
  }
  return map;
}

/** As packRow, for a reading that lacks some properties. They are sent as nil. */
export function packPartial(row: Row, reading: object): PackValue[] {
  const { elements, mapKey } = row;
  const packed = elements.map((each) => packValue(each, (reading as Values)[each.key]));
  const entries = (reading as Values)[mapKey];
  if (entries) packed.push(packEntries(row, entries));
  while (packed.at(-1) === null && elements[packed.length - 1]?.isTrailing) packed.pop();
  return packed;
}

export const packRow: <Of extends Row>(row: Of, reading: Reading<Of>) => PackValue[] = packPartial;

function unpackValue({ type, of }: Property, value: unknown): unknown {
  if (isBytes(value)) {
    if (type === 'id') return hexOf(value);
    return type === 'text' ? decodeText(value) : value;
  }
  if (of === null || !Array.isArray(value)) return value;
  return type === 'row' ? unpackRow(of, value) : value.map((each) => unpackRow(of, each));
}

/** The values of a received row, with ids in hexadecimal. It does not check their types. */
export function unpackRow({ elements, entries }: Row, packed: unknown): Values {
  const values: Record<string, unknown> = {};
  if (!Array.isArray(packed)) return values;
  elements.forEach((property, at) => {
    values[property.name] = unpackValue(property, packed[at]);
  });
  const map: Values | undefined = packed[elements.length];
  if (!map) return values;
  for (const property of entries) {
    const value = map[property.name];
    if (value != null) values[property.name] = unpackValue(property, value);
  }
  return values;
}

/** The position of an element on the wire. */
export function positionOf({ elements }: Row, name: string): number {
  return elements.findIndex((each) => each.name === name);
}
