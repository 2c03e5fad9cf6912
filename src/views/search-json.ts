/** The JSON of a search for locks. */
import type { Reply } from '../wire/client/reply-decoder.js';
import { hexOf, type Json } from './event-json.js';
import { countAt, listAt, lockJson, ruleJson } from './lock-json.js';

function foundJson(row: readonly unknown[], owners: readonly unknown[], now: number): Json {
  const withOwner = (json: Json, at: number): Json => {
    const [session, name] = listAt(owners, at);
    const principal = name ?? json['principal_name'] ?? null;
    return { ...json, session_id: hexOf(session) || null, principal_name: principal };
  };
  const lock = lockJson(row, now);
  // The owners are those of the oldest holder, of the waiters, and then of the other holders.
  const holders = lock.holders.map((holder, at) => withOwner(holder, at && lock.queue.length + at));
  const queue = lock.queue.map((waiter, at) => withOwner(waiter, at + 1));
  return { ...lock, holder: holders[0] ?? null, holders, queue };
}

export function searchPageOf({ fields, clusterTimeMs: now }: Reply): Json {
  const [rows, owners] = [listAt(fields, 0), listAt(fields, 1)];
  return {
    locks: rows.map((_, at) => foundJson(listAt(rows, at), listAt(owners, at), now)),
    total: countAt(fields, 2),
    offset: countAt(fields, 3),
    previous_cursor: fields[4] ?? null,
    next_cursor: fields[5] ?? null,
    revision: countAt(fields, 6),
    applied_index: countAt(fields, 7),
    cluster_time: now,
    age_ms: countAt(fields, 8),
    disabled: ruleJson(fields[9]),
  };
}
