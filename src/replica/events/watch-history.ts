/**
 * Reads events from the history for watches that the event ring has overrun. Reaching a revision
 * means replaying the log, so these watches share one read at a time. The reads move forward in
 * sweeps, and a watch that is behind the current sweep waits for the next.
 */
import { CommandKind } from '../../schema/commands.js';
import { EVENT_ROW } from '../../schema/rows/event-rows.js';
import { AUDIT_AT, type AuditRow, optionsIn, revisionOf } from '../../wire/client/audit.js';
import { positionOf } from '../../wire/client/rows.js';
import { WATCH_ROWS_MAX, WATCH_SWEEP_COST } from '../limits.js';
import type { HistoryPage } from '../ports.js';
import { chargeCost } from '../quotas/work-charges.js';
import { isAuditOnly } from './audit-only.js';
import type { WatchContext } from './context.js';
import type { OlderEvent, Watch } from './watch-table.js';

/** The ids of audit reads begin at 1. */
export const WATCH_READ_ID = 0;

const UTF8 = new TextEncoder();
const KIND_AT = positionOf(EVENT_ROW, 'kind');
const CAUSE_AT = positionOf(EVENT_ROW, 'cause_number');

/** The first revision that a watch can get. The history stands in only for what the ring had. */
export function oldestWatched({ events, options }: WatchContext): number {
  const onDisk = options.history?.oldestRevision ?? events.oldest;
  return Math.min(events.oldest, Math.max(events.first, onDisk));
}

/** Asks for the next page for these watches. Call it between entries, with no read in progress. */
export function readOlder(state: WatchContext, overrun: readonly Watch[]): void {
  const { sweep } = state.watches;
  const isAhead = ({ next }: Watch): boolean => next >= sweep.next;
  const isNew = !overrun.some((watch) => isAhead(watch) && watch.next < sweep.end);
  sweep.readers = isNew ? overrun : overrun.filter(isAhead);
  const first = sweep.readers.reduce((least, each) => (each.next < least.next ? each : least));
  if (isNew) {
    sweep.end = state.events.next;
    chargeCost(state, first.connection.principal, CommandKind.Watch, WATCH_SWEEP_COST);
  }
  sweep.next = first.next;
  const prefixes = prefixesOf(sweep.readers);
  state.options.history?.read({
    readId: WATCH_READ_ID,
    from: first.next,
    prefix: prefixes.reduce(commonPrefix),
    within: prefixes,
    limit: WATCH_ROWS_MAX,
    appliedIndex: state.appliedIndex,
    revision: state.machine.revision,
  });
}

/** For each principal, one prefix that covers all its watches. */
function prefixesOf(watches: readonly Watch[]): Uint8Array[] {
  const prefixes = new Map<number, Uint8Array>();
  for (const { connection, topic } of watches) {
    const known = prefixes.get(connection.principal) ?? topic.name;
    prefixes.set(connection.principal, topic.names.reduce(commonPrefix, known));
  }
  return [...prefixes.values()];
}

function commonPrefix(left: Uint8Array, right: Uint8Array): Uint8Array {
  let length = 0;
  while (length < left.length && left[length] === right[length]) length += 1;
  return length === left.length ? left : left.slice(0, length);
}

/** Gives a page to the watches that it was read for. A later turn delivers it. */
export function onOlder({ watches }: WatchContext, page: HistoryPage | null): void {
  const { sweep } = watches;
  const { readers } = sweep;
  sweep.readers = [];
  if (page === null) {
    for (const watch of readers) watch.isUnreadable = watch.next === sweep.next;
    return;
  }
  const older = { events: page.rows.map(eventOf), next: page.next };
  for (const watch of readers) if (watch.next < page.next) watch.older = older;
  sweep.next = page.next;
}

/** An audit row begins with the elements of its event, and ends with the event's options. */
function eventOf(row: AuditRow): OlderEvent {
  return {
    revision: revisionOf(row),
    name: UTF8.encode(String(row[AUDIT_AT.name])),
    isForAuditors: isAuditOnly(Number(row[KIND_AT]), Number(row[CAUSE_AT])),
    row: [...row.slice(0, EVENT_ROW.elements.length), ...optionsIn(row)],
  };
}
