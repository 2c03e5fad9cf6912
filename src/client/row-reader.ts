/** Turns the rows of a reply into the client's views, and checks their types. */
import { isBytes } from '../collections/bytes.js';
import {
  type Property,
  type Row,
  type RowContext,
  type Values,
  valueIn,
} from '../schema/rows/define.js';
import { unpackRow } from '../wire/client/rows.js';
import { malformed } from './connection/reply.js';

function hasType({ type }: Property, value: unknown): boolean {
  if (type === 'uint' || type === 'time') return Number.isSafeInteger(value) && Number(value) >= 0;
  if (type === 'bytes') return isBytes(value);
  if (type === 'rows') return Array.isArray(value);
  if (type === 'row' || type === 'map') return typeof value === 'object' && value !== null;
  return typeof value === 'string';
}

function checked(property: Property, value: unknown, context: RowContext): unknown {
  const { name, type, isNullable, sent, of } = property;
  if (type === 'bool') return value === true;
  if (sent === 'never' || (value === null && isNullable)) return value;
  if (!hasType(property, value)) throw malformed(`${name} is ${typeof value}, wanted ${type}`);
  if (of === null) return value;
  if (type === 'row') return viewOf(of, value as Values, context);
  return (value as readonly Values[]).map((each) => viewOf(of, each, context));
}

/** `View` is the row's type in row-views.ts. Throws BAD_REQUEST `reply` for a wrong type. */
export function viewOf<View>({ properties }: Row, values: Values, context: RowContext): View {
  const view: Record<string, unknown> = {};
  for (const property of properties) {
    if (property.view === null) continue;
    const value = valueIn(values, property, context) ?? null;
    if (value === null && property.sent === 'entry' && property.isSparse) continue;
    view[property.view] = checked(property, value, context);
  }
  return view as View;
}

/** As viewOf, for a row from the wire. */
export function readRow<View>(row: Row, packed: unknown, context: RowContext = { nowMs: 0 }): View {
  return viewOf(row, unpackRow(row, packed), context);
}
