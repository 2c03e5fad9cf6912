/** Reads the audit log backwards. The API reads only forwards, so this asks for ranges. */

import type { AuditJson } from '../../views/json-types.js';
import { read } from '../node.js';

interface Answer {
  readonly events: readonly AuditJson[];
  readonly next_revision: number;
  readonly oldest_revision: number;
  readonly revision: number;
  readonly cluster_time: number;
}

export interface AuditPage {
  /** All matching events of the revisions `from` to `to`, the newest first. */
  readonly events: readonly AuditJson[];
  readonly from: number;
  readonly to: number;
  readonly hasOlder: boolean;
  /** Unix time minus the last applied cluster time, in ms. */
  readonly clockOffsetMs: number;
}

const PAGE_EVENTS = 50;
const RANGE_EVENTS_MAX = 500;
const SEARCHED_EVENTS_MAX = 5_000;
/** Old events are read from disk. */
const DEADLINE_MS = 20_000;

async function readRange(shard: string, from: number, to: number): Promise<AuditJson[]> {
  const events: AuditJson[] = [];
  for (let revision = from; revision <= to; ) {
    const answer = await read<Answer>(
      'v1/audit',
      { shard, revision, limit: to - revision + 1 },
      DEADLINE_MS,
    );
    events.push(...answer.events.filter((event) => event.revision <= to));
    if (answer.next_revision <= revision)
      throw new Error('The history is being read. Please wait.');
    revision = answer.next_revision;
  }
  return events;
}

/** The first revision after the previous event. Only a jump has `previous_revision`. */
function startOf({ previous_revision: previous, revision }: AuditJson): number {
  return previous === undefined ? revision : previous + 1;
}

/** @param last the newest revision wanted; Infinity for the present */
export async function readAuditPage(
  shard: string,
  last: number,
  isWanted: (event: AuditJson) => boolean,
): Promise<AuditPage> {
  const head = await read<Answer>('v1/audit', { shard, limit: 1 });
  const clockOffsetMs = Date.now() - head.cluster_time;
  const oldest = Math.max(1, head.oldest_revision);
  const to = Math.min(last, head.revision);
  let floor = Math.max(oldest, to - SEARCHED_EVENTS_MAX + 1);
  const found: AuditJson[] = [];
  let from = to + 1;
  for (
    let size = PAGE_EVENTS;
    from > floor && found.length < PAGE_EVENTS;
    size = RANGE_EVENTS_MAX
  ) {
    const start = Math.max(floor, from - size);
    const range = await readRange(shard, start, from - 1);
    found.push(...range.filter(isWanted).reverse());
    from = Math.min(start, ...range.map(startOf));
    floor = Math.max(oldest, floor - (start - from));
  }
  const events = found.slice(0, PAGE_EVENTS);
  if (found.length > PAGE_EVENTS) from = Math.min(...events.map(startOf));
  return { events, from, to, hasOlder: from > oldest, clockOffsetMs };
}
