/** The JSON of an event. */

import { hexOf as hexOfBytes } from '../collections/bytes.js';
import { EVENT_ROW } from '../schema/rows/event-rows.js';
import type { EventJson } from './json-types.js';
import { rowJson } from './row-json.js';

export type Json = { readonly [name: string]: unknown };

/** An id in hexadecimal; '' if the value is not bytes. */
export function hexOf(bytes: unknown): string {
  return bytes instanceof Uint8Array ? hexOfBytes(bytes) : '';
}

/** An event row as JSON. */
export function eventOf(row: unknown): EventJson {
  return rowJson(EVENT_ROW, row, { nowMs: 0 });
}
