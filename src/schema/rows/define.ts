/**
 * The vocabulary of rows: what a node shows of a holder, waiter, lock, event or inventory item.
 *
 * A row is declared once, and takes four forms. A node fills a *reading*. The wire carries an
 * array of its elements, and then perhaps a map of its entries. HTTP and the CLI show JSON, and the
 * client returns a *view*. For example, the expiry of a holder is `deadline` in the reading,
 * element 2 on the wire, `expires_at` in JSON, and `deadlineMs` in the view.
 */
import { type CamelCase, camelCase } from '../define.js';

/** An id as four big-endian words, signed. */
export type IdWords = readonly [number, number, number, number];

/** Each type of value, as a reading has it and as JSON has it. */
interface Forms<Declared> {
  uint: [number, number];
  /** Cluster time in ms. */
  time: [number, number];
  bool: [boolean, boolean];
  /** A text that the node keeps as UTF-8, and one that it keeps as a string. */
  text: [Uint8Array, string];
  string: [string, string];
  /** Bytes that are not UTF-8 are null in JSON, with `NAME_base64` beside them. */
  bytes: [Uint8Array, string | null];
  id: [IdWords | Uint8Array, string];
  /** One of `words`. A reading has its index. */
  word: [number, Declared extends { words: readonly (infer Word)[] } ? Word : never];
  request: [number | string | Uint8Array, never];
  map: [Readonly<Record<string, unknown>>, Readonly<Record<string, unknown>>];
  /** One row, or a list of rows, of the kind `of`. */
  row: [Reading<Nested<Declared>>, JsonOf<Nested<Declared>>];
  rows: [readonly Reading<Nested<Declared>>[], readonly JsonOf<Nested<Declared>>[]];
}
export type ValueType = keyof Forms<unknown>;

/** The values of one row, by the names of their properties. */
export type Values = Readonly<Record<string, unknown>>;

/** What a derived value may need from outside its row. */
export interface RowContext {
  /** The cluster time of the reply. */
  readonly nowMs: number;
  /** The position of the row in its list, from 0. */
  readonly index?: number;
  readonly nodeId?: number;
  readonly clusterId?: string;
}

type Derive = (row: Values, context: RowContext) => unknown;

interface Attributes {
  /** The name in a reading. The default is `name` in camel case. */
  readonly key: string;
  /** The name in a view, or null if views lack it. The default is `key`, with Ms for a time. */
  readonly view: string | null;
  readonly isInJson: boolean;
  readonly isNullable: boolean;
  /** True if JSON leaves the property out when it has no value. Entries do so by default. */
  readonly isSparse: boolean;
  /** True if the wire leaves the element out when nothing follows it. */
  readonly isTrailing: boolean;
  /** True for an entry that depends on who asks, so that the lock machine does not fill it in. */
  readonly isForCaller: boolean;
  /** The value for which the wire leaves an entry out, besides false, null and an empty list. */
  readonly neutral: number;
  /** Computes the value if the wire has none. */
  readonly derive: Derive | null;
  readonly words: readonly string[] | null;
  readonly of: Row | null;
}

export interface Property<Declared = unknown> extends Attributes {
  /** The name in JSON, and in the map on the wire. */
  readonly name: string;
  readonly type: ValueType;
  readonly sent: 'element' | 'entry' | 'never';
  readonly meaning: string;
  /** Never set. It carries the declaration's literal types to `Reading` and `JsonOf`. */
  readonly declared?: Declared;
}

export interface Row<Each extends Property = Property, MapKey extends string = string> {
  /** In the order of JSON. */
  readonly properties: readonly Each[];
  readonly elements: readonly Property[];
  readonly entries: readonly Property[];
  /** The name under which a reading has the object with the entries. */
  readonly mapKey: MapKey;
}

function declarer<Sent extends Property['sent']>(sent: Sent) {
  return <Name extends string, Type extends ValueType, const Given extends object = object>(
    name: Name,
    type: Type,
    meaning: string,
    given?: Given & Partial<Attributes>,
  ): Property<NoInfer<{ name: Name; type: Type; sent: Sent } & Given>> => {
    const key = given?.key ?? camelCase(name);
    const names = { name, key, view: type === 'time' ? `${key}Ms` : key, isInJson: true };
    const presence = { isNullable: false, isSparse: sent === 'entry', isTrailing: false };
    const value = { type, isForCaller: false, neutral: 0, derive: null, words: null, of: null };
    return { sent, meaning, ...names, ...presence, ...value, ...given };
  };
}

/** A property at a fixed position of the array. Positions are on the wire for ever. */
export const element = declarer('element');
/** A property in the map that ends the array. Readers ignore entries that they do not know. */
export const entry = declarer('entry');
/** A property that the reader computes with `derive`. */
export const derived = declarer('never');

export function defineRow<Each extends Property, MapKey extends string = 'options'>(
  properties: readonly Each[],
  mapKey = 'options' as MapKey,
): Row<Each, MapKey> {
  const sentAs = (how: string): Each[] => properties.filter(({ sent }) => sent === how);
  return { properties, elements: sentAs('element'), entries: sentAs('entry'), mapKey };
}

/** A row with the same wire format, whose JSON and view lack some properties. */
export function without<Each extends Property, Name extends string>(
  row: Row<Each>,
  ...names: Name[]
): Row<Exclude<Each, Property<{ name: Name }>>> {
  const properties = row.properties.filter(({ name }) => !names.includes(name as Name));
  return { ...row, properties: properties as never[] };
}

/** The value of `property`, from the row or derived; undefined or null if it has none. */
export function valueIn(values: Values, property: Property, context: RowContext): unknown {
  const value = values[property.name];
  return value === undefined ? property.derive?.(values, context) : value;
}

type DeclaredIn<Of> = Of extends { properties: readonly Property<infer Each>[] } ? Each : never;
type Nested<Declared> = Declared extends { of: infer Of } ? Of : never;
type NameOf<Declared> = Declared extends { name: infer Name extends string } ? Name : never;
type KeyOf<Declared> = Declared extends { key: infer Key extends string }
  ? Key
  : CamelCase<NameOf<Declared>>;
type FormOf<Declared, Form extends 0 | 1> = Declared extends { type: infer Type extends ValueType }
  ? Forms<Declared>[Type][Form] | (Declared extends { isNullable: true } ? null : never)
  : never;
type Filled<Of> = Exclude<DeclaredIn<Of>, { isForCaller: true }>;
type Readings<Of, Sent> = {
  readonly [Each in Extract<Filled<Of>, { sent: Sent }> as KeyOf<Each>]: FormOf<Each, 0>;
};
type InJson<Of> = Exclude<DeclaredIn<Of>, { isInJson: false }>;
type Sparse<Of> = Exclude<
  Extract<InJson<Of>, { sent: 'entry' } | { isSparse: true }>,
  { isSparse: false }
>;

/** The part of a reading that becomes the map. */
export type Entries<Of> = Readings<Of, 'entry'>;
/** What a node fills in to send a row. */
export type Reading<Of> = Readings<Of, 'element'> & {
  readonly [Key in Of extends Row ? Of['mapKey'] : never]?: Entries<Of> | null;
};
/** The JSON of a row. */
export type JsonOf<Of> = {
  readonly [Each in Exclude<InJson<Of>, Sparse<Of>> as NameOf<Each>]: FormOf<Each, 1>;
} & { readonly [Each in Sparse<Of> as NameOf<Each>]?: NonNullable<FormOf<Each, 1>> };
