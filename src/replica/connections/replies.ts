/** Encodes replies into connection buffers, which are flushed once per turn. */
import { emptyList } from '../../collections/empty-list.js';
import type { Outcome } from '../../core/locks/outcome.js';
import { CONNECTION_REQUESTS_MAX } from '../../limits.js';
import { ErrorCode } from '../../schema/errors.js';
import type { ErrorReason } from '../../schema/reasons.js';
import {
  encodeFieldRefusal,
  encodeFields,
  encodeNotLeader,
  encodeOutcome,
  encodeRefusal,
  fieldAndReason,
} from '../../wire/client/reply.js';
import { leaderAddress } from '../base/context.js';
import { FLUSH_US_MAX } from '../limits.js';
import type { Connection } from './connection.js';
import type { ReplyContext } from './context.js';

const WRITES_PER_CLOCK_READ = 16;

/** Puts the connection on the list of those to flush at the end of the turn. */
export function markDirty(state: ReplyContext, connection: Connection): void {
  if (connection.dirty) return;
  connection.dirty = true;
  state.dirty.push(connection);
}

/** A request of this connection has its final answer. */
export function onAnswered(state: ReplyContext, connection: Connection): void {
  connection.unanswered -= 1;
  state.counters.replies += 1;
  if (connection.readingPaused && connection.unanswered < CONNECTION_REQUESTS_MAX / 2) {
    connection.readingPaused = false;
    connection.transport.resumeReading();
  }
}

/** Sends what the machine decided. A queued acquire is decided too: its wait is counted apart. */
export function replyOutcome(
  state: ReplyContext,
  connection: Connection,
  correlation: number,
  outcome: Outcome,
  message: string | null = null,
  retryAfterMs = -1,
  reason: ErrorReason | null = null,
): void {
  if (connection.closed) return;
  const out = connection.beginItem();
  if (reason !== null)
    encodeFieldRefusal(out, correlation, outcome, message, retryAfterMs, [reason]);
  else if (message === null && retryAfterMs < 0) encodeOutcome(out, correlation, outcome);
  else encodeFieldRefusal(out, correlation, outcome, message, retryAfterMs);
  connection.endItem();
  markDirty(state, connection);
  onAnswered(state, connection);
}

/** Sends the final result of a wait whose acquire was answered Queued before. */
export function replyCompletion(
  state: ReplyContext,
  connection: Connection,
  correlation: number,
  outcome: Outcome,
  message: string | null,
): void {
  if (connection.closed) return;
  if (message === null) encodeOutcome(connection.beginItem(), correlation, outcome);
  else encodeFieldRefusal(connection.beginItem(), correlation, outcome, message, -1);
  connection.endItem();
  markDirty(state, connection);
  state.counters.replies += 1;
}

/** Sends a refusal that this node decided; final. */
export function replyRefusal(
  state: ReplyContext,
  connection: Connection,
  correlation: number,
  code: number,
  message: string | null = null,
  retryAfterMs = -1,
  field: string | null = null,
  reason: ErrorReason | null = null,
): void {
  if (connection.closed) return;
  const detail = fieldAndReason(field, reason);
  encodeRefusal(connection.beginItem(), correlation, code, message, retryAfterMs, detail);
  connection.endItem();
  markDirty(state, connection);
  state.counters.refusals += 1;
  state.meters.onRefused(code);
  if (correlation !== 0) onAnswered(state, connection);
}

/** Sends NOT_LEADER with the leader this node knows; `correlation` 0 is a notice to all. */
export function replyNotLeader(
  state: ReplyContext,
  connection: Connection,
  correlation: number,
): void {
  if (connection.closed) return;
  const { leaderId } = state.raft;
  encodeNotLeader(connection.beginItem(), correlation, leaderId, leaderAddress(state));
  connection.endItem();
  markDirty(state, connection);
  state.counters.refusals += 1;
  state.meters.onRefused(ErrorCode.NotLeader);
  if (correlation !== 0) onAnswered(state, connection);
}

/** Sends UNKNOWN_OUTCOME as the final result of an acquire that was answered QUEUED. */
export function replyLostWait(
  state: ReplyContext,
  connection: Connection,
  correlation: number,
): void {
  if (connection.closed) return;
  encodeRefusal(connection.beginItem(), correlation, ErrorCode.UnknownOutcome, null, -1, []);
  connection.endItem();
  markDirty(state, connection);
  state.counters.refusals += 1;
}

/** A final reply has been appended to the connection's open frame (beginItem). */
export function finishReply(state: ReplyContext, connection: Connection): void {
  connection.endItem();
  markDirty(state, connection);
  onAnswered(state, connection);
}

/** Replies OK to a request whose desired state already holds at `revision`. */
export function replyRevision(
  state: ReplyContext,
  connection: Connection,
  correlation: number,
  revision: number,
): void {
  const { now } = state.machine;
  encodeFields(connection.beginItem(), correlation, ErrorCode.Ok, now, [revision]);
  finishReply(state, connection);
}

/** End of turn: one write for each dirty connection, oldest first, for up to FLUSH_US_MAX. */
export function flushConnections({ dirty, options }: ReplyContext): void {
  let untilUs = Number.POSITIVE_INFINITY;
  for (let i = 0; i < dirty.length; i += 1) {
    if ((i + 1) % WRITES_PER_CLOCK_READ === 0) {
      const nowUs = options.clock.nowUs();
      if (nowUs >= untilUs) {
        dirty.splice(0, i);
        options.turn.soon();
        return;
      }
      untilUs = Math.min(untilUs, nowUs + FLUSH_US_MAX);
    }
    const connection = dirty[i] as Connection;
    connection.dirty = false;
    if (!connection.closed) connection.transport.flush();
  }
  emptyList(dirty);
}
