/** The vocabulary of the schema: what can be declared about a field and about a command. */
import type { Settings } from './settings.js';
import type { Verb } from './verbs.js';

/**
 * The level of a new cluster's first entry. Everything is at this level unless it names another.
 */
export const FEATURE_LEVEL_FIRST = 1;
/** The commands with numbers in this range are written to the log. The others are queries. */
export const LOGGED_COMMAND_MIN = 32;
export const LOGGED_COMMAND_MAX = 111;

export function isLoggedCommand(number: number): boolean {
  return number >= LOGGED_COMMAND_MIN && number <= LOGGED_COMMAND_MAX;
}

/** MessagePack encodings; docs/reference/protocol.md describes each. */
export type FieldType =
  | 'uint'
  | 'bool'
  | 'id'
  | 'text'
  | 'bytes'
  | 'request'
  | 'acknowledged'
  | 'array'
  | 'names'
  | 'map'
  | 'reply';

/** The properties of an Outcome that a reply field can come from. `ahead` is for QUEUED only. */
export type OutcomeSource =
  | 'id'
  | 'secret'
  | 'token'
  | 'revision'
  | 'deadline'
  | 'ttlMs'
  | 'ahead'
  | 'cause'
  | 'holderSince'
  | 'holderPrincipal'
  | 'capacity'
  | 'cycleLength'
  | 'nameIndex'
  | 'nextShard'
  | 'ownerShard'
  | 'holdMsMax'
  | 'isBestEffort'
  | 'blob';

export type Range = readonly [least: number, greatest: number];

export interface FieldAttributes {
  /** Bounds of a number, or of a length in bytes. The decoder checks them. */
  readonly min: number;
  readonly max: number;
  /** Bounds that depend on the cluster. The lock machine checks them; messages quote them. */
  readonly range: ((settings: Readonly<Settings>, nowMs: number) => Range) | null;
  /** The feature level from which the field may be logged. */
  readonly level: number;
  /** True when every version accepts nil at this position, whatever the field's level. */
  readonly isReserved: boolean;
  /** A number that means the same as nil at every feature level; -1 for none. */
  readonly neutral: number;
  /** The name in HTTP; null when the field is not offered there. */
  readonly json: string | null;
  /** The words that stand for 0, 1, … in HTTP; null for a plain number. */
  readonly words: readonly string[] | null;
  /** The name in the client's options. */
  readonly option: string;
  /** The name in a BAD_REQUEST. */
  readonly fault: string;
  /** The source of a reply field of a logged command. */
  readonly from: OutcomeSource | null;
}

export interface FieldRow<
  Name extends string = string,
  Type extends FieldType = FieldType,
  IsNeeded extends boolean = boolean,
> extends FieldAttributes {
  readonly name: Name;
  /** `name` in camel case: the property under which code reads and writes the field. */
  readonly key: string;
  readonly type: Type;
  /** False when the field may be nil. */
  readonly isNeeded: IsNeeded;
  readonly meaning: string;
}

/** A command's own HTTP route. Parameters and a flat response are derived from its fields. */
export interface HttpBinding {
  readonly method: 'GET' | 'POST' | 'DELETE';
  /** At most one segment is a parameter, in braces, named as its field is in HTTP. */
  readonly path: string;
  /** The name of the response's JSON Schema. */
  readonly answer: string;
  /** True when the response repeats the path parameter. */
  readonly echoesPath?: boolean;
  /** A member of the response that is always true, such as `released`. */
  readonly confirms?: string;
}

export interface CommandAttributes {
  /** The feature level from which the command may be logged. */
  readonly level: number;
  /** The request id that a logged command needs: `free` excludes a sequence number. */
  readonly request: 'optional' | 'needed' | 'free';
  readonly session: 'optional' | 'needed' | 'forbidden';
  /** Under overload, commands of high priority are rejected last. */
  readonly priority: 'normal' | 'high';
  /** True when the audit stream shows who sent the command and why. */
  readonly isAdmin: boolean;
  /** True when only nodes may write the command. Clients get FORBIDDEN. */
  readonly isInternal: boolean;
  /** True when the command makes the state larger, so that it needs free disk space. */
  readonly addsState: boolean;
  /** True when a repeat is executed again, and no result is stored for it. */
  readonly isRepeatable: boolean;
  /** True when only the leader can answer. Every logged command is like that. */
  readonly needsLeader: boolean;
  /** Two optional fields of which exactly one must be given. */
  readonly oneOf: readonly [string, string] | null;
  readonly http: HttpBinding | null;
}

/** What a table says about a command. Its key in the table is its name. */
export interface CommandDeclaration extends Partial<CommandAttributes> {
  readonly number: number;
  /** What the caller needs while authentication is on. There is no default. */
  readonly verb: Verb;
  readonly meaning: string;
  /** They follow the command number, or the head of a logged command. Append only. */
  readonly fields: readonly FieldRow[];
  /** They follow the head of a successful reply. Append only. */
  readonly replyFields: readonly FieldRow[];
}

/** A declaration with its defaults filled in. */
export interface CommandRow<Declared extends CommandDeclaration = CommandDeclaration>
  extends CommandAttributes {
  readonly number: Declared['number'];
  readonly name: string;
  readonly verb: Verb;
  readonly isLogged: boolean;
  readonly meaning: string;
  readonly fields: Declared['fields'];
  readonly replyFields: Declared['replyFields'];
}

export type CamelCase<Name extends string> = Name extends `${infer First}_${infer Rest}`
  ? `${First}${Capitalize<CamelCase<Rest>>}`
  : Name;

export function snakeCase(name: string): string {
  return name.replace(/(?<!^)[A-Z]/g, (letter) => `_${letter}`).toLowerCase();
}

/** The result is an object's key, because V8 reads a property fastest by such a string. */
export function camelCase(name: string): string {
  const key = name.replace(/_(.)/g, (_, letter: string) => letter.toUpperCase());
  return Object.keys({ [key]: 0 })[0] as string;
}

function field<Name extends string, Type extends FieldType, IsNeeded extends boolean>(
  row: Pick<FieldRow<Name, Type, IsNeeded>, 'name' | 'type' | 'isNeeded' | 'meaning'>,
  attributes: Partial<FieldAttributes>,
): FieldRow<Name, Type, IsNeeded> {
  const { name, type, isNeeded, meaning } = row;
  const key = camelCase(name);
  const defaults = {
    name,
    key,
    type,
    isNeeded,
    meaning,
    min: 0,
    max: Number.MAX_SAFE_INTEGER,
    range: null,
    level: FEATURE_LEVEL_FIRST,
    isReserved: false,
    neutral: -1,
    json: name,
    words: null,
    option: key,
    fault: name,
    from: null,
  };
  return Object.assign(defaults, attributes);
}

/** A field that must be given. `text` is UTF-8 without control characters. */
export function needed<Name extends string, Type extends FieldType>(
  name: Name,
  type: Type,
  meaning: string,
  attributes: Partial<FieldAttributes> = {},
): FieldRow<Name, Type, true> {
  return field({ name, type, isNeeded: true, meaning }, attributes);
}

/** A field that may be nil. Trailing nils may be left out. */
export function optional<Name extends string, Type extends FieldType>(
  name: Name,
  type: Type,
  meaning: string,
  attributes: Partial<FieldAttributes> = {},
): FieldRow<Name, Type, false> {
  return field({ name, type, isNeeded: false, meaning }, attributes);
}

/** Maps the values of a table and keeps its keys. The result is frozen. */
export function mapTable<Value>(
  table: Readonly<Record<string, Value>>,
  map: (value: Value, key: string) => unknown,
): unknown {
  const entries = Object.entries(table).map(([key, value]) => [key, map(value, key)]);
  return Object.freeze(Object.fromEntries(entries));
}

/** The `number` of each row of a table, by the row's key. */
export type NumbersOf<Table extends Record<string, { readonly number: number }>> = {
  readonly [Key in keyof Table]: Table[Key]['number'];
};

export function numbersOf<Table extends Record<string, { readonly number: number }>>(
  table: Table,
): NumbersOf<Table> {
  return mapTable(table, ({ number }) => number) as NumbersOf<Table>;
}
