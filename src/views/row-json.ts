/** The JSON of the rows that src/schema/rows declares, as HTTP and the CLI show them. */
import {
  type JsonOf,
  type Property,
  type Row,
  type RowContext,
  type Values,
  valueIn,
} from '../schema/rows/define.js';
import { unpackRow } from '../wire/client/rows.js';

const STRICT = new TextDecoder('utf-8', { fatal: true, ignoreBOM: true });

/** `{name: text}`, or `{name: null, name_base64: …}` if the bytes are not UTF-8. */
export function textOrBytes(name: string, value: unknown): Values {
  if (!(value instanceof Uint8Array)) return { [name]: typeof value === 'string' ? value : null };
  try {
    return { [name]: STRICT.decode(value) };
  } catch {
    return { [name]: null, [`${name}_base64`]: btoa(String.fromCharCode(...value)) };
  }
}

function shown({ type, of }: Property, value: unknown, context: RowContext): unknown {
  if (of === null) return value;
  if (type === 'row') return value && valuesJson(of, value as Values, context);
  const rows = (value ?? []) as readonly Values[];
  return rows.map((each, index) => valuesJson(of, each, { ...context, index }));
}

/** The JSON of a row that has been unpacked. */
export function valuesJson({ properties }: Row, values: Values, context: RowContext): Values {
  const json: Record<string, unknown> = {};
  for (const property of properties) {
    const { name, type, isInJson, isSparse } = property;
    const value = valueIn(values, property, context) ?? null;
    if (!isInJson || (value === null && isSparse)) continue;
    if (type === 'bytes') Object.assign(json, textOrBytes(name, value));
    else json[name] = shown(property, value, context);
  }
  return json;
}

/** The JSON of a row from the wire. */
export function rowJson<Of extends Row>(row: Of, packed: unknown, context: RowContext): JsonOf<Of> {
  return valuesJson(row, unpackRow(row, packed), context) as JsonOf<Of>;
}

function valuesOfView({ properties }: Row, source: object): Values {
  const values: Record<string, unknown> = {};
  for (const { name, view, of } of properties) {
    if (view === null) continue;
    const value = (source as Values)[view];
    // The CLI shows empty metadata as null.
    if (value instanceof Uint8Array && value.length === 0) continue;
    if (of === null || !value) values[name] = value;
    else if (Array.isArray(value)) values[name] = value.map((each) => valuesOfView(of, each));
    else values[name] = valuesOfView(of, value);
  }
  return values;
}

/** The JSON of a row that the client has returned. `nowMs` is the cluster time of the read. */
export function viewJson<Of extends Row>(row: Of, view: object, nowMs = 0): JsonOf<Of> {
  return valuesJson(row, valuesOfView(row, view), { nowMs }) as JsonOf<Of>;
}
