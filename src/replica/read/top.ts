/** Counts the newest events by lock, prefix and principal. It costs nothing until it is asked. */
import { ANONYMOUS } from '../../schema/verbs.js';
import { decodeText } from '../../wire/msgpack/utf8.js';
import { rightsOf } from '../access/authorize.js';
import type { PendingRead } from '../connections/connection.js';
import { isForAuditors } from '../events/audit-only.js';
import { HOT_EVENTS_MAX } from '../limits.js';
import type { ReadContext } from './context.js';
import { clockMs } from './node-report.js';

const ROWS_DEFAULT = 10;
const WINDOW_MS_DEFAULT = 10_000;

/** The greatest count first. */
export type Ranking = readonly (readonly [name: string, events: number])[];

export type Top = {
  readonly events: number;
  /** The time that these events cover. On a busy node it is shorter than the window. */
  readonly span_ms: number;
  readonly locks: Ranking;
  readonly prefixes: Ranking;
  /** Only of the locks on which the caller has the verb `audit`. */
  readonly principals: Ranking;
};

function rank(keys: readonly string[], limit: number): Ranking {
  const counts = new Map<string, number>();
  for (const key of keys) counts.set(key, (counts.get(key) ?? 0) + 1);
  return [...counts].sort(([, left], [, right]) => right - left).slice(0, limit);
}

/** The name up to its slash number `depth`, or up to its last if it has fewer. */
function prefixOf(name: string, depth: number): string {
  let end = 0;
  for (let level = 0; level < depth; level += 1) end = name.indexOf('/', end) + 1 || end;
  return name.slice(0, end);
}

export function top(state: ReadContext, { connection, query }: PendingRead): Top {
  const rights = rightsOf(state, connection);
  const { events, machine } = state;
  const limit = query.limit < 0 ? ROWS_DEFAULT : query.limit;
  const nowMs = Math.max(machine.now, clockMs(state));
  const first = Math.max(events.oldest, events.step(events.next, -HOT_EVENTS_MAX));
  // The events of one entry share a stamp, and the oldest entry may have been cut.
  const knownMs = first > events.first ? nowMs - events.stampOf(first) : Infinity;
  const spanMs = Math.max(
    1,
    Math.min(knownMs, query.windowMs < 0 ? WINDOW_MS_DEFAULT : query.windowMs),
  );
  const names: string[] = [];
  const principals: string[] = [];
  for (let revision = first; revision < events.next; revision = events.step(revision, 1)) {
    const name = events.nameOf(revision);
    if (name.length === 0 || events.stampOf(revision) <= nowMs - spanMs) continue;
    if (isForAuditors(events, revision)) continue;
    names.push(decodeText(name));
    if (!rights.allows('audit', name)) continue;
    principals.push(machine.access.nameOf(events.principalOf(revision)) ?? ANONYMOUS);
  }
  state.reads.rowsScanned = events.distance(first, events.next);
  const prefixes = names.map((name) => prefixOf(name, Math.max(1, query.depth)));
  return {
    events: names.length,
    span_ms: Math.ceil(spanMs),
    locks: rank(names, limit),
    prefixes: rank(prefixes, limit),
    principals: rank(principals, limit),
  };
}
