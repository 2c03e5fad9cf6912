/** Builds the elements of an operation from named fields, by the schema. */
import type { CamelCase, CommandRow } from '../../schema/define.js';
import { HEAD_ROWS } from '../../schema/fields.js';
import type { PackValue } from '../msgpack/writer.js';

interface ValueByType {
  uint: number;
  bool: boolean;
  id: Uint8Array;
  text: string | Uint8Array;
  bytes: string | Uint8Array;
  request: number | string | Uint8Array;
  acknowledged: PackValue;
  array: PackValue;
  names: readonly string[];
  map: PackValue;
  reply: PackValue;
}

/** The request fields of a command, by their names in camel case. */
export type Arguments<Row extends CommandRow> = {
  readonly [Field in Row['fields'][number] as Field['isNeeded'] extends true
    ? CamelCase<Field['name']>
    : never]: ValueByType[Field['type']];
} & {
  readonly [Field in Row['fields'][number] as Field['isNeeded'] extends true
    ? never
    : CamelCase<Field['name']>]?: ValueByType[Field['type']] | null | undefined;
};

/** The head of a logged operation. A client fills in the acknowledgement for each attempt. */
export interface Head {
  readonly request?: number | string | Uint8Array | null;
  readonly session?: Uint8Array | null;
  readonly acknowledged?: PackValue;
  readonly trace?: Uint8Array | null;
}

const NO_HEAD: Head = {};

/** Per command: the position of each field among the elements, by its key. */
const POSITIONS = new WeakMap<CommandRow, ReadonlyMap<string, number>>();

function positionsOf(command: CommandRow): ReadonlyMap<string, number> {
  const known = POSITIONS.get(command);
  if (known !== undefined) return known;
  const first = command.isLogged ? HEAD_ROWS.length : 1;
  const positions = new Map(command.fields.map(({ key }, at) => [key, first + at]));
  POSITIONS.set(command, positions);
  return positions;
}

/**
 * The elements of an operation, with nil for a field that is not given. Trailing nils are left out:
 * a node rejects an element that it does not know yet, even a nil.
 */
export function operationOf<Row extends CommandRow>(
  command: Row,
  fields: Arguments<Row>,
  { request = null, session = null, acknowledged = null, trace = null }: Head = NO_HEAD,
): PackValue[] {
  const { number, isLogged } = command;
  // Copy the literal: the array lives long, so V8 might start to allocate the literal as old.
  const operation: PackValue[] = (
    isLogged ? [number, request, session, acknowledged, trace] : [number]
  ).slice();
  const positions = positionsOf(command);
  for (const key in fields) {
    const value = (fields as Readonly<Record<string, PackValue | undefined>>)[key] ?? null;
    put(operation, positions.get(key), value);
  }
  return operation;
}

/** Sets one more field of an operation, by its key. */
export function putField(
  operation: PackValue[],
  command: CommandRow,
  key: string,
  value: PackValue,
): void {
  put(operation, positionsOf(command).get(key), value);
}

function put(operation: PackValue[], position: number | undefined, value: PackValue): void {
  if (value === null || position === undefined) return;
  while (operation.length < position) operation.push(null);
  operation[position] = value;
}
