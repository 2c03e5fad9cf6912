/**
 * Serves queries about the past of locks. The history thread works on one at a time, and the
 * others wait in order. A caller that would wait too long is told to ask again.
 *
 * Invariant: a span is shown only with the verb `audit` on its lock, and its process and metadata
 * only with `inventory`. Both are checked when the answer is sent.
 */
import { assert } from '../../collections/assert.js';
import { hashBytes } from '../../collections/hash-index.js';
import { HISTORY_SPANS_MAX } from '../../limits.js';
import { CommandKind } from '../../schema/commands.js';
import { ErrorCode, OutcomeCode } from '../../schema/errors.js';
import { SPAN_ROW } from '../../schema/rows/span-rows.js';
import { emptyPart, type HistoryPart } from '../../wire/client/history.js';
import { encodeFields } from '../../wire/client/reply.js';
import { positionOf } from '../../wire/client/rows.js';
import { stampOf, wallTimeOf } from '../../wire/disk/entry.js';
import type { PackValue } from '../../wire/msgpack/writer.js';
import { rightsOf } from '../access/authorize.js';
import { followAccess, reviewConnection } from '../access/review.js';
import type { PendingRead } from '../connections/connection.js';
import { finishReply, replyRefusal } from '../connections/replies.js';
import type { Rights } from '../connections/rights.js';
import { HISTORY_QUERIES_MAX, HISTORY_RETURN_US } from '../limits.js';
import type { SpanPage, SpanQuery } from '../ports.js';
import { replyLimit } from '../quotas/node-quotas.js';
import { chargeWork, debtOf } from '../quotas/work-charges.js';
import type { ReadContext } from './context.js';
import type { HistoryQuery } from './history-queries.js';
import { timeForAges } from './idle-time.js';

const RETRY_MS = 1_000;
const UTF8 = new TextEncoder();
const NAME_AT = positionOf(SPAN_ROW, 'name');
const INVENTORY_AT = [positionOf(SPAN_ROW, 'client'), positionOf(SPAN_ROW, 'metadata')];
const TOO_MANY = 'these locks had too many holders and waiters at a time; give a longer prefix';
const OTHER_SCOPE =
  'the cursor is from a query about other locks, or the caller’s rights have changed; begin again';

/** A checksum of the names, which ties a cursor to its query. It is never 0. */
function scopeOf(names: readonly Uint8Array[], isPrefix: boolean): number {
  const hash = names.reduce((seed, name) => hashBytes(name, 0, name.length, seed), +isPrefix);
  return (hash >>> 0) + 1;
}

/** Queues a query, or refuses it. `isCurrent`: the applied state has every committed entry. */
export function admitHistory(state: ReadContext, read: PendingRead, isCurrent: boolean): void {
  const { connection, correlation, query, deadlineUs } = read;
  const { histories, options, machine } = state;
  if (histories.count >= HISTORY_QUERIES_MAX) {
    replyRefusal(state, connection, correlation, ErrorCode.Overloaded, null, RETRY_MS);
    return;
  }
  const { name, isPrefix } = query;
  const names = isPrefix ? rightsOf(state, connection).within('audit', name) : [name];
  const scope = scopeOf(names, isPrefix);
  if (query.scope > 0 && query.scope !== scope) {
    replyRefusal(state, connection, correlation, OutcomeCode.BadRequest, OTHER_SCOPE, -1, 'cursor');
    return;
  }
  const full = histories.shares.tryTake(connection, histories.count, state.nowUs);
  if (full !== null) {
    replyLimit(state, connection, correlation, { field: 'reads', key: full.key });
    return;
  }
  const spans: SpanQuery = {
    names,
    isPrefix,
    sinceMs: query.sinceMs,
    untilMs: query.untilMs < 0 ? Number.MAX_SAFE_INTEGER : query.untilMs,
    position: {
      revision: Math.max(0, query.revision),
      is_open: query.isOpen && query.revision > 0,
      skip: Math.max(0, query.skip),
      after: Math.max(0, query.afterRevision),
      scope,
      job: Math.max(0, query.job),
    },
    shard: machine.shards.self,
  };
  const limit = query.limit < 0 ? HISTORY_SPANS_MAX : query.limit;
  const reportAtUs = (options.clock.nowUs() + deadlineUs) / 2;
  histories.waiting.push({ connection, correlation, spans, limit, reportAtUs, isCurrent });
  options.turn.soon();
}

/** Tells those that have waited long to ask again, and passes the next query to the history. */
export function answerHistories(state: ReadContext): void {
  const { histories, nowUs } = state;
  if (histories.waiting.length === 0) return;
  const isReserved = nowUs < histories.reservedUntilUs;
  const mayStart = ({ connection, spans }: HistoryQuery): boolean =>
    (!isReserved || spans.position.job === histories.reservedFor) &&
    debtOf(state, connection.principal, CommandKind.History) === null;
  for (const query of histories.waiting.splice(0)) {
    if (query.connection.closed) continue;
    if (histories.running === null && mayStart(query)) start(state, query);
    else if (nowUs < query.reportAtUs) histories.waiting.push(query);
    else give(state, query, emptyPart('busy', query.spans.position));
  }
}

function start(state: ReadContext, query: HistoryQuery): void {
  const { histories, options, raft, appliedIndex: index } = state;
  const { spans, limit, isCurrent } = query;
  const history = options.history ?? null;
  if (history === null) {
    give(state, query, emptyPart('lacks', { ...spans.position, revision: 0 }));
    return;
  }
  histories.running = query;
  histories.reservedUntilUs = 0;
  const entryAt = (at: number): Uint8Array | undefined => raft.entryAt(at)?.data;
  const last = entryAt(index);
  const offsetMs =
    last !== undefined && wallTimeOf(last) > 0
      ? wallTimeOf(last) - stampOf(last)
      : Math.floor(state.access.port.unixMs()) - timeForAges(state);
  history.findSpans({ query: spans, limit, head: { index, offsetMs, isCurrent }, entryAt });
}

/** Handles what the history has found for the running query. */
export function onSpans(state: ReadContext, { part, shards, work, hasTooMany }: SpanPage): void {
  const { histories, options } = state;
  const query = histories.running;
  assert(query !== null, 'history: only a running query is answered');
  histories.running = null;
  const { connection, correlation } = query;
  chargeWork(state, connection.principal, CommandKind.History, { rows: work });
  followAccess(state);
  if (!connection.closed) reviewConnection(state, connection);
  if (connection.closed) return;
  if (hasTooMany === true) {
    replyRefusal(state, connection, correlation, OutcomeCode.BadRequest, TOO_MANY, -1, 'prefix');
    return;
  }
  const nowUs = options.clock.nowUs();
  if (part.state === 'busy' && part.next.job > 0) {
    // Reserve the thread for this job. Two queries could otherwise discard each other's work.
    histories.reservedFor = part.next.job;
    histories.reservedUntilUs = nowUs + HISTORY_RETURN_US;
  }
  if (part.state === 'busy' && nowUs < query.reportAtUs) {
    histories.waiting.unshift({ ...query, spans: { ...query.spans, position: part.next } });
    return;
  }
  const removed = state.machine.shards.shards.filter(
    (shard) => shard.state === 'removed' && shards.includes(shard.number) && !part.is_sole_owner,
  );
  give(state, query, { ...part, removed_shards: removed.map(({ name }) => name) });
}

function shownSpans(rights: Rights, spans: readonly PackValue[]): PackValue[] {
  const hidden = rights.has('inventory') ? [] : INVENTORY_AT;
  return (spans as readonly (readonly PackValue[])[])
    .filter((row) => rights.allows('audit', UTF8.encode(String(row[NAME_AT]))))
    .map((row) => row.map((value, at) => (hidden.includes(at) ? null : value)));
}

function give(
  state: ReadContext,
  { connection, correlation }: HistoryQuery,
  part: HistoryPart,
): void {
  const spans = shownSpans(rightsOf(state, connection), part.spans);
  // A part can exceed half a frame, so it starts a new one.
  connection.sealFrame();
  const out = connection.beginItem();
  const before = out.length;
  encodeFields(out, correlation, OutcomeCode.Ok, state.machine.now, [{ ...part, spans }]);
  chargeWork(state, connection.principal, CommandKind.History, { bytes: out.length - before });
  finishReply(state, connection);
}
