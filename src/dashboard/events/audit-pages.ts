/**
 * Reads the audit log backwards. The API reads only forwards, so this asks for ranges. It reads the
 * newest events in full, and leaves the older ones to the node's filter by prefix.
 */

import type { AuditJson } from '../../views/json-types.js';
import { read } from '../node.js';

interface Answer {
  readonly events: readonly AuditJson[];
  readonly next_revision: number;
  readonly oldest_revision: number;
  readonly revision: number;
  readonly cluster_time: number;
}

export interface AuditSearch {
  readonly shard: string;
  /** The newest revision wanted; Infinity for the present. */
  readonly last: number;
  /** The start of the names to look for among older events; '' for none. */
  readonly prefix: string;
  /** Returns those of the events that the page shows. */
  select(events: readonly AuditJson[]): Promise<AuditJson[]>;
  /** False once nobody waits for the page. */
  isWanted(): boolean;
}

/** prefixFrom <= from <= to + 1. */
interface Found {
  /** The newest first. */
  readonly events: readonly AuditJson[];
  /** Every event from this revision to `to` was looked at. */
  readonly from: number;
  /** From this revision to `from` - 1, only the events under the prefix were. */
  readonly prefixFrom: number;
  readonly to: number;
}

export interface AuditPage extends Found {
  /** The first revision that the node retains. */
  readonly oldest: number;
  /** Unix time minus the last applied cluster time, in ms. */
  readonly clockOffsetMs: number;
}

const PAGE_EVENTS = 50;
const RANGE_EVENTS_MAX = 500;
const SEARCHED_EVENTS_MAX = 5_000;
/** The ranges of a search by prefix grow, because each may replay a snapshot on the node. */
const PREFIX_REVISIONS_FIRST = 20_000;
const PREFIX_GROWTH = 4;
/** After this time a search by prefix returns the ranges that it has completed, at least one. */
const PREFIX_MS_MAX = 10_000;
/** Old events are read from disk. */
const DEADLINE_MS = 20_000;

/** The events of the revisions `from` to `to`, the oldest first. Null if `goesOn` has ended it. */
async function readRange(
  filter: { readonly shard: string; readonly prefix: string },
  from: number,
  to: number,
  goesOn: () => boolean,
): Promise<AuditJson[] | null> {
  const events: AuditJson[] = [];
  for (let revision = from; revision <= to; ) {
    if (!goesOn()) return null;
    const limit = Math.min(RANGE_EVENTS_MAX, to - revision + 1);
    const answer = await read<Answer>('v1/audit', { ...filter, revision, limit }, DEADLINE_MS);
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

async function searchInFull(search: AuditSearch, first: number, to: number): Promise<Found> {
  const { shard, select, isWanted } = search;
  let floor = Math.max(first, to - SEARCHED_EVENTS_MAX + 1);
  const events: AuditJson[] = [];
  let from = to + 1;
  for (
    let size = PAGE_EVENTS;
    from > floor && events.length < PAGE_EVENTS;
    size = RANGE_EVENTS_MAX
  ) {
    const start = Math.max(floor, from - size);
    const range = await readRange({ shard, prefix: '' }, start, from - 1, isWanted);
    if (range === null) break;
    events.push(...(await select(range)).reverse());
    from = Math.min(start, ...range.map(startOf));
    floor = Math.max(first, floor - (start - from));
  }
  return { events, from, prefixFrom: from, to };
}

/** Continues `found` backwards, down to the revision `first`. */
async function searchByPrefix(search: AuditSearch, first: number, found: Found): Promise<Found> {
  const { shard, prefix, select, isWanted } = search;
  const untilMs = Date.now() + PREFIX_MS_MAX;
  let { events, prefixFrom } = found;
  const goesOn = (): boolean => isWanted() && (prefixFrom === found.from || Date.now() < untilMs);
  for (
    let size = PREFIX_REVISIONS_FIRST;
    prefixFrom > first && events.length < PAGE_EVENTS && goesOn();
    size *= PREFIX_GROWTH
  ) {
    const revision = Math.max(first, prefixFrom - size);
    // The prefix filter hides revision jumps, so read one event without it to find a jump's start.
    const opening = await read<Answer>('v1/audit', { shard, revision, limit: 1 }, DEADLINE_MS);
    const start = Math.max(first, Math.min(revision, ...opening.events.map(startOf)));
    const rest = await readRange({ shard, prefix }, opening.next_revision, prefixFrom - 1, goesOn);
    if (rest === null) break;
    const range = opening.events.filter((event) => event.revision < prefixFrom).concat(rest);
    const newest = range.slice(-RANGE_EVENTS_MAX);
    events = events.concat((await select(newest)).reverse());
    prefixFrom = newest.length < range.length ? Math.min(...newest.map(startOf)) : start;
  }
  return { ...found, events, prefixFrom };
}

/** Joins two searched ranges. Returns only `newer` if there are revisions between them. */
function joined(newer: Found, older: Found | null): Found {
  if (older === null || newer.prefixFrom > older.to + 1) return newer;
  const from = newer.from > older.to + 1 ? newer.from : older.from;
  const events = [...newer.events, ...older.events];
  return { events, from, prefixFrom: older.prefixFrom, to: newer.to };
}

function firstPageOf(found: Found): Found {
  if (found.events.length <= PAGE_EVENTS) return found;
  const events = found.events.slice(0, PAGE_EVENTS);
  const start = Math.min(...events.map(startOf));
  return { events, from: Math.max(found.from, start), prefixFrom: start, to: found.to };
}

/** @param known the previous page of the same search, so that only newer events are read */
export async function readAuditPage(
  search: AuditSearch,
  known: AuditPage | null,
): Promise<AuditPage> {
  const head = await read<Answer>('v1/audit', { shard: search.shard, limit: 1 });
  const clockOffsetMs = Date.now() - head.cluster_time;
  const oldest = Math.max(1, head.oldest_revision);
  const to = Math.min(search.last, head.revision);
  const older = known !== null && known.to >= oldest && known.to <= to ? known : null;
  const first = older === null ? oldest : older.to + 1;
  let found = await searchInFull(search, first, to);
  if (search.prefix !== '') found = await searchByPrefix(search, first, found);
  return { ...firstPageOf(joined(found, older)), oldest, clockOffsetMs };
}
