/**
 * The JSON of a lock, its holders and its queue. Metadata that is not UTF-8 is null, with its bytes
 * in metadata_base64.
 */
import type { Json } from './event-json.js';
import { membersOf, optionsWithMode } from './terms-json.js';

const STRICT = new TextDecoder('utf-8', { fatal: true, ignoreBOM: true });

function base64Of(bytes: Uint8Array): string {
  return btoa(String.fromCharCode(...bytes));
}

/** `{name: text}`, or `{name: null, name_base64: …}` if the bytes are not UTF-8. */
export function textOrBytes(name: string, value: unknown): Json {
  if (!(value instanceof Uint8Array)) return { [name]: typeof value === 'string' ? value : null };
  try {
    return { [name]: STRICT.decode(value) };
  } catch {
    return { [name]: null, [`${name}_base64`]: base64Of(value) };
  }
}

export function countAt(fields: readonly unknown[], at: number): number {
  const value = fields[at];
  return typeof value === 'number' ? value : 0;
}

export function listAt(fields: readonly unknown[], at: number): readonly unknown[] {
  const value = fields[at];
  return Array.isArray(value) ? value : [];
}

/** A holder row; null for none. */
export function holderOf(row: unknown, now: number): Json | null {
  if (!Array.isArray(row)) return null;
  const expiresAt = countAt(row, 2);
  return {
    fencing_token: countAt(row, 0),
    since: countAt(row, 1),
    expires_at: expiresAt,
    expires_in_ms: Math.max(0, expiresAt - now),
    last_renewed: countAt(row, 3),
    principal: countAt(row, 4),
    in_session: row[5] === true,
    ...textOrBytes('metadata', row[6]),
    ...optionsWithMode(row[7]),
  };
}

/** `at`: the number of waiters ahead of it. */
function waiterOf(row: unknown, at: number): Json {
  const fields = Array.isArray(row) ? row : [];
  return {
    position: at + 1,
    place: countAt(fields, 0),
    since: countAt(fields, 1),
    until: countAt(fields, 2),
    principal: countAt(fields, 3),
    ...textOrBytes('metadata', fields[4]),
    ...optionsWithMode(fields[5]),
  };
}

/** The rule that disables a lock; null for none. */
export function ruleJson(row: unknown): Json | null {
  if (!Array.isArray(row)) return null;
  return {
    name: String(row[0]),
    is_prefix: row[1] === true,
    revision: countAt(row, 2),
    since: countAt(row, 3),
    principal: countAt(row, 4),
    ...textOrBytes('asked_by', row[5]),
    ...textOrBytes('reason', row[6]),
  };
}

const USE = ['mode', 'holder_count', 'capacity', 'unavailable_until', 'delay', 'yield_requested'];

/** How a lock is in use. `mode` is null while it has no holder, delay or capacity. */
function useOf(use: unknown, isHeld: boolean): Json {
  const { capacity, permits_taken = 0 } = membersOf(use, ['capacity', 'permits_taken']);
  return {
    mode: isHeld ? 'exclusive' : null,
    holder_count: isHeld ? 1 : 0,
    ...membersOf(use, USE),
    ...(capacity !== undefined && { permits_taken }),
  };
}

/** A lock row without its holders and its queue. `holder` is the oldest holder. */
export function lockRowOf(row: unknown, now: number): Json {
  const fields: readonly unknown[] = Array.isArray(row) ? row : [];
  const holder = holderOf(fields[2], now);
  return {
    name: String(fields[0]),
    last_revision: countAt(fields, 1),
    holder,
    waiters: countAt(fields, 3),
    fencing: fields[4] === 'best-effort' ? 'best-effort' : 'required',
    ...useOf(fields[6], holder !== null),
  };
}

/** A lock row with `holders`: the oldest 100, oldest first. For rows that are sent with them. */
export function lockWithHolders(row: unknown, now: number): Json {
  const fields: readonly unknown[] = Array.isArray(row) ? row : [];
  const { holders } = membersOf(fields[6], ['holders']);
  const rows = Array.isArray(holders) ? holders : [fields[2]];
  return { ...lockRowOf(row, now), holders: rows.flatMap((each) => holderOf(each, now) ?? []) };
}

/** A lock row with its holders and its queue; null for a lock without a record. */
export function lockJson(row: readonly unknown[] | null, now: number): Json | null {
  if (row === null) return null;
  return { ...lockWithHolders(row, now), queue: listAt(row, 5).map(waiterOf) };
}
