/**
 * Delivers events to watches: at once to live ones, and a bounded amount per turn to those that are
 * behind. A watch gets its snapshot first and then every event exactly once. Its unread bytes
 * exceed WATCH_OUT_BYTES_MAX by at most one message.
 */

import { emptyList } from '../../collections/empty-list.js';
import { US_PER_MS } from '../../collections/units.js';
import { LIST_ROWS_MAX, WATCH_PROGRESS_MS } from '../../limits.js';
import { CommandKind } from '../../schema/commands.js';
import { priceOf } from '../../schema/costs.js';
import {
  encodeCompacted,
  encodeEvents,
  encodeSnapshotPart,
  putEvent,
} from '../../wire/client/watch.js';
import { OutBuffer } from '../../wire/msgpack/out-buffer.js';
import { writeValue } from '../../wire/msgpack/writer.js';
import type { Connection } from '../connections/connection.js';
import { markDirty } from '../connections/replies.js';
import {
  GET_WAITERS_MAX,
  LIST_VISITS_MAX,
  READ_US_MAX,
  WATCH_BYTES_LEAST,
  WATCH_BYTES_PER_TURN,
  WATCH_CATCH_UP_MAX,
  WATCH_OUT_BYTES_MAX,
  WATCH_ROWS_MAX,
} from '../limits.js';
import { ANY_COMMAND, chargeCost, debtOf } from '../quotas/work-charges.js';
import { isForAuditors, isHiddenFrom } from './audit-only.js';
import type { WatchContext } from './context.js';
import { lastMoveOf, MOVED, takeMovedWatches } from './moved-watches.js';
import { oldestWatched, readOlder } from './watch-history.js';
import {
  isInSnapshot,
  isPassed,
  keyOf,
  type OlderPage,
  type Topic,
  type Watch,
} from './watch-table.js';

const NO_ROWS = new OutBuffer();
const EVENTS_PER_CLOCK_READ = 32;

/** Delivers the newly applied events at the end of a turn. */
export function deliverToWatches(state: WatchContext): void {
  const { watches, events } = state;
  if (watches.count === 0) {
    watches.seen = events.next;
    watches.behind.length = 0;
    return;
  }
  const { shards } = state.machine;
  if (shards.isSharded && shards.tables !== watches.checkedTables) endMoved(state);
  watches.bytesLeft = WATCH_BYTES_PER_TURN;
  if (events.next !== watches.seen) sendLive(state);
  if (watches.bytesLeft <= 0) {
    state.options.turn.soon();
    return;
  }
  if (watches.behind.length > 0 && !state.applying.isInEntry) catchUp(state);
  if (state.nowUs - watches.progressCheckedUs >= (WATCH_PROGRESS_MS / 4) * US_PER_MS)
    sendProgress(state);
}

function sendLive(state: WatchContext): void {
  const { watches, events } = state;
  const from = watches.seen;
  if (from < events.oldest || from > events.next) {
    // The ring has overrun or the state was replaced, so each watch must catch up separately.
    watches.forEachLive((watch) => watches.makeBehind(watch, from));
    watches.seen = events.next;
    return;
  }
  const { clock, turn } = state.options;
  let untilUs = Number.POSITIVE_INFINITY;
  for (let count = 1; watches.seen < events.next; count += 1) {
    const revision = events.step(watches.seen, 0);
    if (count % EVENTS_PER_CLOCK_READ === 0) {
      const nowUs = clock.nowUs();
      if (nowUs >= untilUs) break;
      untilUs = Math.min(untilUs, nowUs + READ_US_MAX);
    }
    const name = events.nameOf(revision);
    const deliver = isForAuditors(events, revision) ? sendToAuditors : addRow;
    watches.forEachTopic(name, (topic) => deliver(state, topic, revision, name));
    watches.seen = revision + 1;
  }
  for (const topic of watches.touched) sendRows(state, topic);
  emptyList(watches.touched);
  if (watches.seen < events.next) turn.soon();
}

/** The watches of a topic share its rows, so this event gets a message of its own. */
function sendToAuditors(
  state: WatchContext,
  topic: Topic,
  revision: number,
  name: Uint8Array,
): void {
  sendRows(state, topic);
  addRow(state, topic, revision, name);
  const auditors = [...topic.live].filter(
    (watch) => !isHiddenFrom(watch.connection, state.events, revision),
  );
  sendRows(state, topic, auditors);
}

function addRow(state: WatchContext, topic: Topic, revision: number, name: Uint8Array): void {
  if (topic.live.size === 0) return;
  if (topic.rowCount === 0) state.watches.touched.push(topic);
  putRow(state, topic.rows, revision, name);
  topic.rowCount += 1;
  topic.lastRevision = revision;
  if (topic.rowCount === 1) topic.firstRevision = revision;
  if (topic.rowCount === WATCH_ROWS_MAX) sendRows(state, topic);
}

function putRow(state: WatchContext, out: OutBuffer, revision: number, name: Uint8Array): void {
  const { events } = state;
  putEvent(
    out,
    revision,
    events.kindOf(revision),
    name,
    events.tokenOf(revision),
    events.placeOf(revision),
    events.causeOf(revision),
    events.principalOf(revision),
    events.stampOf(revision),
    events.optionsOf(revision),
  );
}

/** Copies the topic's encoded rows to each live watch, or leaves the watch to catch up. */
function sendRows(state: WatchContext, topic: Topic, to: Iterable<Watch> = topic.live): void {
  if (topic.rowCount === 0) return;
  const { machine, counters, watches } = state;
  for (const watch of to) {
    const { connection } = watch;
    if (isFull(connection)) {
      watch.isBlocked = true;
      counters.watches_blocked += 1;
      watches.makeBehind(watch, topic.firstRevision);
      continue;
    }
    if (watches.bytesLeft <= 0) {
      watches.makeBehind(watch, topic.firstRevision);
      continue;
    }
    watches.bytesLeft -= Math.max(WATCH_BYTES_LEAST, topic.rows.length);
    const out = connection.beginItem();
    const { rows, rowCount, lastRevision } = topic;
    encodeEvents(out, watch.correlation, machine.now, rows, rowCount, lastRevision);
    finishMessage(state, watch);
    counters.watch_events_told += rowCount;
    if (state.accounts.hasRates) chargeLive(state, connection, topic);
  }
  topic.rows.clear();
  topic.rowCount = 0;
}

/** Live events are never held back. Their price slows the requests that cause them instead. */
function chargeLive(state: WatchContext, { principal }: Connection, topic: Topic): void {
  const rows = Math.max(topic.rowCount, topic.rows.length / WATCH_BYTES_LEAST);
  chargeCost(state, principal, ANY_COMMAND, priceOf(CommandKind.Watch, { rows }));
}

function isFull(connection: Connection): boolean {
  return connection.out.length + connection.transport.backlogBytes > WATCH_OUT_BYTES_MAX;
}

function finishMessage(state: WatchContext, watch: Watch): void {
  watch.connection.endItem();
  watch.sentUs = state.nowUs;
  markDirty(state, watch.connection);
}

/** Does a bounded amount of work for the watches that are behind. Those not served stay first. */
function catchUp(state: WatchContext): void {
  const { watches } = state;
  const round = watches.behind;
  const served: Watch[] = [];
  watches.behind = [];
  const { clock, turn } = state.options;
  const untilUs = clock.nowUs() + READ_US_MAX;
  let budget = WATCH_CATCH_UP_MAX;
  let isMoreDue = false;
  for (const watch of round) {
    if (watch.isEnded) continue;
    if (budget <= 0) {
      watches.behind.push(watch);
      isMoreDue = true;
    } else if (isLost(state, watch)) {
      endPassed(state, watch);
    } else if (isHeldBack(state, watch) || (needsHistory(state, watch) && watch.older === null)) {
      watch.isBlocked = isFull(watch.connection);
      watches.behind.push(watch);
    } else {
      budget -= sendNext(state, watch);
      served.push(watch);
      if (clock.nowUs() >= untilUs) budget = 0;
    }
  }
  for (const watch of served) if (requeue(state, watch)) isMoreDue = true;
  if (watches.sweep.readers.length === 0) continueSweep(state);
  if (isMoreDue) turn.soon();
}

/** True when neither the ring nor the history has what the watch needs next. */
function isLost(state: WatchContext, watch: Watch): boolean {
  return watch.isUnreadable || (watch.older === null && watch.next < oldestWatched(state));
}

/** True while its connection is full, or it has missed something and its tenant is in debt. */
function isHeldBack(state: WatchContext, watch: Watch): boolean {
  const { connection } = watch;
  if (isFull(connection)) return true;
  const hasMissed = watch.isTakingSnapshot || watch.next < state.events.next;
  return hasMissed && debtOf(state, connection.principal, CommandKind.Watch) !== null;
}

function needsHistory({ events }: WatchContext, watch: Watch): boolean {
  return !watch.isTakingSnapshot && isPassed(watch, events);
}

/** Reads the next page of the history, once the watches that can take the last one have had it. */
function continueSweep(state: WatchContext): void {
  const overrun = state.watches.behind.filter(
    (watch) => needsHistory(state, watch) && !isLost(state, watch) && !isHeldBack(state, watch),
  );
  if (overrun.length > 0 && overrun.every(({ older }) => older === null)) readOlder(state, overrun);
}

/** Sends one message and charges for it. Returns how many locks or events were visited. */
function sendNext(state: WatchContext, watch: Watch): number {
  const { connection, isTakingSnapshot, older } = watch;
  const before = connection.out.length;
  let visits = 0;
  if (isTakingSnapshot) visits = sendSnapshotPage(state, watch);
  else visits = older === null ? sendKept(state, watch) : sendOlder(state, watch, older);
  const rows = isTakingSnapshot || older !== null ? visits : state.events.takeRowsScanned();
  const cost = priceOf(CommandKind.Watch, { rows, bytes: connection.out.length - before });
  chargeCost(state, connection.principal, CommandKind.Watch, cost);
  return visits;
}

/** Makes a watch live or queues it again. True if more can be sent to it at once. */
function requeue(state: WatchContext, watch: Watch): boolean {
  const { watches, events } = state;
  // While live watches still lack events, joining them would repeat those.
  if (!watch.isTakingSnapshot && watch.next === events.next && watches.seen === events.next) {
    watches.makeLive(watch);
    return false;
  }
  watches.behind.push(watch);
  return watch.isTakingSnapshot || watch.next < events.next;
}

/** Sends one message of events from the ring. Returns how many events were visited. */
function sendKept(state: WatchContext, watch: Watch): number {
  const { events } = state;
  if (watch.next >= events.next) return 0;
  const start = watch.next;
  const until = Math.min(events.next, events.step(start, WATCH_CATCH_UP_MAX));
  const rows = new OutBuffer();
  let count = 0;
  while (watch.next < until && count < WATCH_ROWS_MAX) {
    const revision = events.step(watch.next, 0);
    watch.next = revision + 1;
    if (!watch.topic.matchesEvent(events, revision)) continue;
    const name = events.nameOf(revision);
    if (isInSnapshot(watch, name, revision)) continue;
    if (isHiddenFrom(watch.connection, events, revision)) continue;
    putRow(state, rows, revision, name);
    count += 1;
  }
  sendMissed(state, watch, rows, count);
  return events.distance(start, watch.next);
}

/** The same for a page of the history. */
function sendOlder(state: WatchContext, watch: Watch, { events, next }: OlderPage): number {
  const { rights } = watch.connection.identity;
  const shown = events.filter(({ revision, name, isForAuditors }) => {
    if (revision < watch.next || !watch.topic.matches(name)) return false;
    return !isInSnapshot(watch, name, revision) && (!isForAuditors || rights.allows('audit', name));
  });
  const rows = new OutBuffer();
  for (const { row } of shown) writeValue(rows, row);
  watch.older = null;
  watch.next = next;
  sendMissed(state, watch, rows, shown.length);
  return 1 + events.length;
}

function sendMissed(state: WatchContext, watch: Watch, rows: OutBuffer, count: number): void {
  const { machine, counters } = state;
  watch.isBlocked = false;
  const out = watch.connection.beginItem();
  encodeEvents(out, watch.correlation, machine.now, rows, count, watch.next - 1);
  finishMessage(state, watch);
  counters.watch_events_told += count;
  const newest = watch.pages.at(-1);
  if (newest !== undefined && watch.next > newest.revision) watch.pages = [];
}

/** Sends the next page of a snapshot. Returns how many locks were visited. */
function sendSnapshotPage(state: WatchContext, watch: Watch): number {
  const { machine } = state;
  const { topic, connection, correlation } = watch;
  const { revision } = machine;
  const begun = watch.next - 1;
  if (!topic.isPrefix) {
    const lock = machine.get(topic.name, 0, topic.name.length, GET_WAITERS_MAX);
    const rows = lock === null ? [] : [lock];
    encodeSnapshotPart(connection.beginItem(), correlation, machine.now, rows, begun);
    finishMessage(state, watch);
    watch.pages.push({ end: null, revision });
    watch.isTakingSnapshot = false;
    return 1;
  }
  const page = machine.list(topic.names, watch.cursor, LIST_ROWS_MAX, LIST_VISITS_MAX);
  state.counters.names_listed += page.locks.length;
  encodeSnapshotPart(connection.beginItem(), correlation, machine.now, page.locks, begun);
  finishMessage(state, watch);
  watch.cursor = page.cursor;
  watch.pages.push({ end: page.cursor === null ? null : keyOf(page.cursor), revision });
  watch.isTakingSnapshot = page.cursor !== null;
  // Its caller merges several snapshots, and must know when this one has ended.
  if (watch.isPartial && !watch.isTakingSnapshot) sendMissed(state, watch, NO_ROWS, 0);
  return page.visits + 1;
}

/** Ends a watch with COMPACTED because its next events are no longer kept. */
function endPassed(state: WatchContext, watch: Watch): void {
  const { connection, correlation, isBlocked } = watch;
  state.watches.remove(connection, correlation);
  const message = isBlocked ? 'the watcher read too slowly' : null;
  sendCompacted(state, connection, correlation, message);
}

function endMoved(state: WatchContext): void {
  for (const { connection, correlation, topic } of takeMovedWatches(state)) {
    state.watches.remove(connection, correlation);
    sendCompacted(state, connection, correlation, MOVED, lastMoveOf(state, topic));
  }
}

/** A watch can resume only after `movedAt`. */
export function sendCompacted(
  state: WatchContext,
  connection: Connection,
  correlation: number,
  message: string | null,
  movedAt = 0,
): void {
  const { events } = state;
  state.counters.watches_compacted += 1;
  if (connection.closed) return;
  const out = connection.beginItem();
  const oldest = Math.max(oldestWatched(state), movedAt + 1);
  encodeCompacted(out, correlation, message, oldest, events.next - 1);
  connection.endItem();
  markDirty(state, connection);
}

/** Sends progress notifications to idle watches, also to those that wait to catch up. */
function sendProgress(state: WatchContext): void {
  const { watches, machine, nowUs } = state;
  watches.progressCheckedUs = nowUs;
  // A node without a leader may be partitioned. Silence makes its watchers try another node.
  if (state.raft.leaderId === 0) return;
  const notify = (watch: Watch, next: number): void => {
    if (nowUs - watch.sentUs < WATCH_PROGRESS_MS * US_PER_MS || isFull(watch.connection)) return;
    const out = watch.connection.beginItem();
    encodeEvents(out, watch.correlation, machine.now, NO_ROWS, 0, next - 1);
    finishMessage(state, watch);
  };
  watches.forEachLive((watch) => notify(watch, watches.seen));
  for (const watch of watches.behind) {
    const isWaiting = !watch.isEnded && !watch.isTakingSnapshot && watch.next < watches.seen;
    if (isWaiting) notify(watch, watch.next);
  }
}
