/**
 * How a decoded request holds its fields without allocating: in flat properties, called slots.
 *
 * `ttl_ms` becomes `ttlMs`. An id `lease` becomes `hasLease` and four signed big-endian words,
 * `lease0` to `lease3`. A text or bytes `name` becomes `nameOffset` and `nameBytes`, a range of the
 * request's bytes. An absent number or offset is -1, so absent differs from empty.
 */
import type { CamelCase, FieldRow } from './define.js';

/** How a request identifies itself (invariant I6). */
export const RequestKind = { None: 0, Sequence: 1, Free: 2 } as const;
export type RequestKind = (typeof RequestKind)[keyof typeof RequestKind];

type RangeSlots<Key extends string> = Record<`${Key}Offset` | `${Key}Bytes`, number>;

interface SlotsByType<Key extends string> {
  uint: Record<Key, number>;
  bool: Record<Key, boolean>;
  id: Record<`has${Capitalize<Key>}`, boolean> & Record<`${Key}${0 | 1 | 2 | 3}`, number>;
  text: RangeSlots<Key>;
  bytes: RangeSlots<Key>;
  request: RangeSlots<Key> & Record<`${Key}Kind`, RequestKind> & Record<`${Key}Sequence`, number>;
}

/** The union of the request fields of all commands in a table. */
export type FieldOf<Table> = {
  [Key in keyof Table]: Table[Key] extends { readonly fields: readonly (infer Field)[] }
    ? Field
    : never;
}[keyof Table];

/** The slots of a union of fields, as one object type. */
export type Slots<Field> = (
  Field extends FieldRow<infer Name, infer Type extends keyof SlotsByType<string>>
    ? (slots: SlotsByType<CamelCase<Name>>[Type]) => void
    : never
) extends (slots: infer All) => void
  ? All
  : never;

export type SlotValue = number | boolean;
export type SlotRecord = Record<string, SlotValue>;

/** A field with the names of its slots. The first slot shows whether the field is present. */
export interface FieldSlots {
  readonly field: FieldRow;
  readonly names: readonly string[];
  /** The value of each slot when the field is absent. */
  readonly absent: readonly SlotValue[];
}

function absentSlots({ key, type }: FieldRow): SlotRecord {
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

export function slotsOf(field: FieldRow): FieldSlots {
  const slots = absentSlots(field);
  return { field, names: Object.keys(slots), absent: Object.values(slots) };
}

export function isPresent(record: object, { names, absent }: FieldSlots): boolean {
  return (record as SlotRecord)[names[0] as string] !== absent[0];
}

export function setAbsent(record: object, { names, absent }: FieldSlots): void {
  for (let slot = 0; slot < names.length; slot += 1) {
    (record as SlotRecord)[names[slot] as string] = absent[slot] as SlotValue;
  }
}

/** Adds the slots that `record` lacks. Unlike assignment, this keeps V8's fast object layout. */
export function defineSlots(record: object, fields: readonly FieldSlots[]): void {
  for (const { names, absent } of fields) {
    names.forEach((name, slot) => {
      if (Object.hasOwn(record, name)) return;
      Object.defineProperty(record, name, {
        value: absent[slot],
        writable: true,
        enumerable: true,
      });
    });
  }
}
