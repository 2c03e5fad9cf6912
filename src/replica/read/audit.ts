/**
 * Serves the audit stream: committed events and their causes, in revision order. Recent events are
 * read from memory, a bounded number per turn, and older ones from the history on disk. Readers
 * keep their own position, so a slow reader costs the node nothing.
 */

import { US_PER_MS } from '../../collections/units.js';
import { CommandKind } from '../../schema/commands.js';
import { ErrorCode } from '../../schema/errors.js';
import type { AuditRow } from '../../wire/client/audit.js';
import type { Query } from '../../wire/client/query.js';
import { encodeAuditPage } from '../../wire/client/query-reply.js';
import { encodeCompacted } from '../../wire/client/watch.js';
import { rightsOf } from '../access/authorize.js';
import { followAccess, reviewConnection } from '../access/review.js';
import type { Connection } from '../connections/connection.js';
import { finishReply, replyRefusal } from '../connections/replies.js';
import { hasPrefix } from '../connections/rights.js';
import { AUDIT_READS_MAX, AUDIT_VISITS_MAX } from '../limits.js';
import type { HistoryPage } from '../ports.js';
import { replyLimit } from '../quotas/node-quotas.js';
import { chargeWork, debtOf } from '../quotas/work-charges.js';
import { AuditRead } from './audit-reads.js';
import { shownRows } from './audit-view.js';
import type { ReadContext } from './context.js';
import { timeForAges } from './idle-time.js';

const RETRY_MS = 50;

/** Queues a request for a page, or refuses it. */
export function admitAudit(
  state: ReadContext,
  connection: Connection,
  correlation: number,
  query: Query,
  deadlineUs: number,
): void {
  const { audits, events, options } = state;
  if (audits.count >= AUDIT_READS_MAX) {
    replyRefusal(state, connection, correlation, ErrorCode.Overloaded, null, RETRY_MS);
    return;
  }
  const full = audits.shares.tryTake(connection, audits.count, state.nowUs);
  if (full !== null) {
    replyLimit(state, connection, correlation, { field: 'reads', key: full.key });
    return;
  }
  const from = query.revision < 0 ? events.next : query.revision;
  const nowUs = options.clock.nowUs();
  const waitUntilUs = Math.min(deadlineUs, nowUs + query.waitMs * US_PER_MS);
  const times = [waitUntilUs, deadlineUs, (nowUs + deadlineUs) / 2] as const;
  const read = new AuditRead(connection, correlation, query, from, ...times);
  audits.waiting.push(read);
  options.turn.soon();
}

/** The first revision that this node can show. */
export function oldestAudited(state: ReadContext): number {
  const history = state.options.history ?? null;
  const oldest = oldestInMemory(state);
  return history === null ? oldest : Math.min(oldest, history.oldestRevision);
}

/** A binary search, because entries may be evicted long before their events. */
function oldestInMemory(state: ReadContext): number {
  const { events } = state;
  // Search by the count of events, not by revision, because a jump may have skipped `oldest`.
  let low = 0;
  let high = events.distance(events.oldest, events.next);
  while (low < high) {
    const middle = Math.floor((low + high) / 2);
    if (isInMemory(state, events.step(events.oldest, middle))) high = middle;
    else low = middle + 1;
  }
  return low === 0 ? events.oldest : events.step(events.oldest, low);
}

/** Serves waiting requests within the turn's budget. */
export function answerAudits(state: ReadContext): void {
  const { audits, options } = state;
  if (audits.waiting.length === 0) return;
  const round = audits.waiting;
  audits.waiting = [];
  let budget = AUDIT_VISITS_MAX;
  for (let at = 0; at < round.length; at += 1) {
    const read = round[at] as AuditRead;
    if (read.connection.closed) continue;
    if (budget <= 0) audits.waiting.push(read);
    else budget -= serve(state, read);
  }
  if (budget <= 0) options.turn.soon();
}

/** Answers a request, requeues it, or passes it to the history. Returns the events visited. */
function serve(state: ReadContext, read: AuditRead): number {
  const { audits, events, machine } = state;
  if (read.next >= events.next) {
    if (state.nowUs >= read.waitUntilUs) give(state, read, []);
    else audits.waiting.push(read);
    return 1;
  }
  const { principal } = read.connection;
  if (debtOf(state, principal, CommandKind.Audit) !== null) {
    if (state.nowUs >= (read.next > read.from ? read.reportAtUs : read.deadlineUs))
      give(state, read, []);
    else audits.waiting.push(read);
    return 1;
  }
  if (!isInMemory(state, read.next)) {
    readHistory(state, read, machine.revision);
    return 1;
  }
  const rows: AuditRow[] = [];
  let visits = 0;
  read.next = events.step(read.next, 0);
  while (read.next < events.next && rows.length < read.limit) {
    if (visits >= AUDIT_VISITS_MAX || !isInMemory(state, read.next)) break;
    const row = rowAt(state, read);
    read.next = events.step(read.next, 1);
    visits += 1;
    if (row !== null) rows.push(row);
  }
  if (rows.length > 0 || state.nowUs >= read.waitUntilUs) give(state, read, rows);
  else audits.waiting.push(read);
  chargeWork(state, principal, CommandKind.Audit, { rows: visits });
  return visits + rows.length;
}

/** True when both the event and its entry are in memory. */
function isInMemory(state: ReadContext, revision: number): boolean {
  const { events, raft } = state;
  return revision >= events.oldest && raft.entryAt(events.indexOf(revision)) !== undefined;
}

function rowAt(state: ReadContext, { next, prefix, connection }: AuditRead): AuditRow | null {
  const name = state.events.nameOf(next);
  const isShown = hasPrefix(name, prefix) && rightsOf(state, connection).allows('audit', name);
  return isShown ? rowOf(state, next) : null;
}

/** The row of one event, null when it or its entry has left memory. */
export function auditedRow(state: ReadContext, revision: number): AuditRow | null {
  const isKnown = revision < state.events.next && isInMemory(state, revision);
  return isKnown ? rowOf(state, revision) : null;
}

function rowOf(state: ReadContext, revision: number): AuditRow {
  const { events, raft, audits } = state;
  const index = events.indexOf(revision);
  audits.rows.open(index, raft.entryAt(index)?.data as Uint8Array);
  const event = events.eventAt(revision);
  return audits.rows.row(event, event.name);
}

function readHistory(state: ReadContext, read: AuditRead, revision: number): void {
  const { audits, options } = state;
  const history = options.history ?? null;
  if (history === null || read.next < (history.earliestRevision ?? history.oldestRevision)) {
    refuse(state, read, history?.earliestRevision);
    return;
  }
  audits.lastReadId += 1;
  audits.reading.set(audits.lastReadId, read);
  history.read({
    readId: audits.lastReadId,
    from: read.next,
    prefix: read.prefix,
    limit: read.limit,
    appliedIndex: state.appliedIndex,
    revision,
  });
}

/** Handles the result of a history read. */
export function onHistory(
  state: ReadContext,
  readId: number,
  page: HistoryPage | null,
  resumesAt: number,
): void {
  const { audits, options } = state;
  const read = audits.reading.get(readId);
  audits.reading.delete(readId);
  if (read === undefined || read.connection.closed) return;
  followAccess(state);
  reviewConnection(state, read.connection);
  if (page === null) {
    refuse(state, read, resumesAt);
    return;
  }
  const rows = page.visits ?? page.next - read.next;
  chargeWork(state, read.connection.principal, CommandKind.Audit, { rows });
  read.next = page.next;
  const isLate = options.clock.nowUs() >= read.reportAtUs;
  if (page.rows.length > 0 || isLate) give(state, read, page.rows);
  else audits.waiting.push(read);
}

function give(state: ReadContext, read: AuditRead, rows: readonly AuditRow[]): void {
  const { connection, correlation } = read;
  const { machine, options, counters } = state;
  const oldest = oldestAudited(state);
  const { shown, next } = shownRows(machine.access, rightsOf(state, connection), rows, read.next);
  const eventsLeft = next > machine.revision ? 0 : Math.max(1, state.events.countFrom(next));
  const page = { rows: shown, next, oldest, revision: machine.revision, eventsLeft };
  // With an attribution in each row a page can exceed half a frame, so it starts a new one.
  connection.sealFrame();
  const out = connection.beginItem();
  const before = out.length;
  encodeAuditPage(out, correlation, timeForAges(state), page, options.clusterId);
  chargeWork(state, connection.principal, CommandKind.Audit, { bytes: out.length - before });
  finishReply(state, connection);
  counters.audit_events_told += shown.length;
}

/** Replies COMPACTED, with the first revision after the gap that this node can show. */
function refuse(state: ReadContext, read: AuditRead, onDisk = 0): void {
  const { connection, correlation } = read;
  const { machine, counters } = state;
  counters.audits_compacted += 1;
  const out = connection.beginItem();
  const later = [onDisk, oldestAudited(state), oldestInMemory(state)].filter(
    (at) => at > read.next,
  );
  encodeCompacted(
    out,
    correlation,
    null,
    Math.min(...later, machine.revision + 1),
    machine.revision,
  );
  finishReply(state, connection);
}
