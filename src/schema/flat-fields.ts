/**
 * How a decoded request holds its fields without allocating: in flat properties.
 *
 * `ttl_ms` becomes `ttlMs`. An id `lease` becomes `hasLease` and four signed big-endian words,
 * `lease0` to `lease3`. A text or bytes `name` becomes `nameOffset` and `nameBytes`, a range of the
 * request's bytes. An absent number or offset is -1, so absent differs from empty.
 */
import type { CamelCase, FieldRow } from './define.js';

/** How a request identifies itself (invariant I6). */
export const RequestKind = { None: 0, Sequence: 1, Free: 2 } as const;
export type RequestKind = (typeof RequestKind)[keyof typeof RequestKind];

type RangeProperties<Key extends string> = Record<`${Key}Offset` | `${Key}Bytes`, number>;

interface PropertiesByType<Key extends string> {
  uint: Record<Key, number>;
  bool: Record<Key, boolean>;
  id: Record<`has${Capitalize<Key>}`, boolean> & Record<`${Key}${0 | 1 | 2 | 3}`, number>;
  text: RangeProperties<Key>;
  bytes: RangeProperties<Key>;
  request: RangeProperties<Key> &
    Record<`${Key}Kind`, RequestKind> &
    Record<`${Key}Sequence`, number>;
}

/** The union of the request fields of all commands in a table. */
export type FieldOf<Table> = {
  [Key in keyof Table]: Table[Key] extends { readonly fields: readonly (infer Field)[] }
    ? Field
    : never;
}[keyof Table];

/** The properties of a union of fields, as one object type. */
export type FlatFields<Field> = (
  Field extends FieldRow<infer Name, infer Type extends keyof PropertiesByType<string>>
    ? (properties: PropertiesByType<CamelCase<Name>>[Type]) => void
    : never
) extends (properties: infer All) => void
  ? All
  : never;

export type FlatValue = number | boolean;
export type FlatRecord = Record<string, FlatValue>;

/**
 * A field with the names of its properties. The first property shows whether the field is present.
 */
export interface FlatField {
  readonly field: FieldRow;
  readonly names: readonly string[];
  /** The value of each property when the field is absent. */
  readonly absent: readonly FlatValue[];
}

function absentProperties({ key, type }: FieldRow): FlatRecord {
  const range = { [`${key}Offset`]: -1, [`${key}Bytes`]: 0 };
  switch (type) {
    case 'uint':
      return { [key]: -1 };
    case 'bool':
      return { [key]: false };
    case 'id': {
      const words = Object.fromEntries([0, 1, 2, 3].map((word) => [`${key}${word}`, 0]));
      return { [`has${key.charAt(0).toUpperCase()}${key.slice(1)}`]: false, ...words };
    }
    case 'request':
      return { [`${key}Kind`]: RequestKind.None, ...range, [`${key}Sequence`]: -1 };
    case 'array':
    case 'names':
      return { numbersCount: 0 };
    default:
      return range;
  }
}

export function flatFieldOf(field: FieldRow): FlatField {
  const properties = absentProperties(field);
  return { field, names: Object.keys(properties), absent: Object.values(properties) };
}

export function isPresent(record: object, { names, absent }: FlatField): boolean {
  return (record as FlatRecord)[names[0] as string] !== absent[0];
}

export function setAbsent(record: object, { names, absent }: FlatField): void {
  for (let at = 0; at < names.length; at += 1) {
    (record as FlatRecord)[names[at] as string] = absent[at] as FlatValue;
  }
}

/**
 * Adds the properties that `record` lacks. Unlike assignment, this keeps V8's fast object layout.
 */
export function defineProperties(record: object, fields: readonly FlatField[]): void {
  for (const { names, absent } of fields) {
    names.forEach((name, at) => {
      if (Object.hasOwn(record, name)) return;
      Object.defineProperty(record, name, {
        value: absent[at],
        writable: true,
        enumerable: true,
      });
    });
  }
}
