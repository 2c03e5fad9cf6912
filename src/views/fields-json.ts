/** Turns the fields of a reply into JSON, with the names and types of the schema. */
import type { FieldRow } from '../schema/define.js';
import { hexOf } from './event-json.js';
import { countAt } from './lock-json.js';
import { textOrBytes } from './row-json.js';

/**
 * Adds flat fields to `json`. Bytes that are not UTF-8 become null, with `NAME_base64` beside them.
 */
export function fieldsJson(
  fields: readonly FieldRow[],
  values: readonly unknown[],
  from = 0,
  json: Record<string, unknown> = {},
): Record<string, unknown> {
  for (let at = 0; at < fields.length; at += 1) {
    const { json: name, type } = fields[at] as FieldRow;
    const value = values[from + at];
    if (name === null) continue;
    if (type === 'uint') json[name] = countAt(values, from + at);
    else if (type === 'id') json[name] = hexOf(value);
    else if (type === 'bytes') Object.assign(json, textOrBytes(name, value));
    else json[name] = value ?? '';
  }
  return json;
}
