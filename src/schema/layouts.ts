/** The properties of each command's fields, computed once for the decoder and the lock machine. */
import { COMMAND_ROWS, type QueryCommands } from './commands.js';
import { type CamelCase, type CommandRow, FEATURE_LEVEL_FIRST, type FieldRow } from './define.js';
import { faultOf } from './faults.js';
import { type FieldOf, type FlatField, type FlatFields, flatFieldOf } from './flat-fields.js';

type QueryField = FieldOf<QueryCommands>;
type RangeField = Extract<QueryField, FieldRow<string, 'text' | 'bytes' | 'request'>>;

/** The properties of a query, and a copy of each byte field under its name: empty when absent. */
export type FlatQuery = FlatFields<QueryField> & Record<CamelCase<RangeField['name']>, Uint8Array>;

export interface FieldLayout extends FlatField {
  readonly position: number;
  /** What the decoder returns when this field is wrong. */
  readonly fault: number;
}

export interface CommandLayout {
  readonly row: CommandRow;
  readonly fields: readonly FieldLayout[];
  /** The fields that need more than the first feature level. */
  readonly gated: readonly FieldLayout[];
}

function layOut(row: CommandRow): CommandLayout {
  const fields = row.fields.map((field, position) => {
    const { names, absent } = flatFieldOf(field);
    return { field, names, absent, position, fault: faultOf(field.fault) };
  });
  return { row, fields, gated: fields.filter(({ field }) => field.level > FEATURE_LEVEL_FIRST) };
}

const LAYOUTS: (CommandLayout | undefined)[] = [];
for (const row of COMMAND_ROWS) LAYOUTS[row.number] = layOut(row);

/** The layout of the command with this number, if there is one. */
export function layoutOf(kind: number): CommandLayout | undefined {
  return kind >= 0 && kind < LAYOUTS.length ? LAYOUTS[kind] : undefined;
}

/** The fields of all logged commands, or of all others. */
export function allFields(isLogged: boolean): FieldLayout[] {
  return LAYOUTS.flatMap((layout) => (layout?.row.isLogged === isLogged ? layout.fields : []));
}
