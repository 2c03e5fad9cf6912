/** The JSON of an event, and the public names of event kinds and causes. */

import { hexOf as hexOfBytes } from '../collections/bytes.js';
import { snakeCase } from '../schema/define.js';
import { ErrorCode, errorRow } from '../schema/errors.js';
import { EVENT_ROWS, LeaseEnd } from '../schema/events.js';
import { optionsJson } from './terms-json.js';

export type Json = { readonly [name: string]: unknown };

/** An id in hexadecimal; '' if the value is not bytes. */
export function hexOf(bytes: unknown): string {
  return bytes instanceof Uint8Array ? hexOfBytes(bytes) : '';
}

/** The public name of a code: OK, QUEUED, or that of the error. */
export function codeName(code: number): string {
  if (code === ErrorCode.Ok) return 'OK';
  return code === ErrorCode.Queued ? 'QUEUED' : errorRow(code).code;
}

function countAt(fields: readonly unknown[], at: number): number {
  const value = fields[at];
  return typeof value === 'number' ? value : 0;
}

const EVENTS = new Map(EVENT_ROWS.map((row) => [row.number, row]));

function nameIn(numbers: Readonly<Record<string, number>>, number: number): string {
  const key = Object.keys(numbers).find((each) => numbers[each] === number);
  return key === undefined ? 'unknown' : snakeCase(key);
}

/** The public name of a LeaseEnd. */
export function leaseEndName(cause: number): string {
  return nameIn(LeaseEnd, cause);
}

/** Where an event row and an audit row have their options. */
const [OPTIONS_AT, AUDIT_OPTIONS_AT] = [8, 20];

/** An event row (EVENT_FIELDS), or the event of an audit row, as JSON. */
export function eventOf(row: unknown): Json {
  const fields: readonly unknown[] = Array.isArray(row) ? row : [];
  const { name = 'unknown', causes, place: named } = EVENTS.get(countAt(fields, 1)) ?? {};
  const place = countAt(fields, 4);
  const cause = countAt(fields, 5);
  const code = cause === 0 ? null : codeName(cause);
  return {
    type: name,
    revision: countAt(fields, 0),
    name: String(fields[2]),
    fencing_token: countAt(fields, 3),
    place,
    ...(named && { [named.name]: named.type === 'bool' ? place === 1 : place }),
    cause: causes === undefined ? code : nameIn(causes, cause),
    principal: countAt(fields, 6),
    cluster_time: countAt(fields, 7),
    ...optionsJson(fields[AUDIT_OPTIONS_AT] ?? fields[OPTIONS_AT]),
  };
}
