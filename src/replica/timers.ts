/**
 * The work of a tick: Raft timers, request deadlines and keep-alives of waits. A tick never expires
 * a lease; only an entry's stamp does (I8).
 */

import { US_PER_MS } from '../collections/units.js';
import { OPERATION_VERSION, PRINCIPAL_CLUSTER } from '../core/locks/command.js';
import { Role } from '../core/raft/effects.js';
import { TICK_MS } from '../limits.js';
import { CommandKind } from '../schema/commands.js';
import { ErrorCode, OutcomeCode } from '../schema/errors.js';
import { OutBuffer } from '../wire/msgpack/out-buffer.js';
import { writeValue } from '../wire/msgpack/writer.js';
import { onAccessTick } from './access/review.js';
import { isServing } from './base/context.js';
import { closeIfFull, isLogBehind, pulseDueUs, refuseOverdue } from './batches/batching.js';
import type { PendingBatch } from './batches/pending.js';
import type { Connection } from './connections/connection.js';
import { replyRefusal } from './connections/replies.js';
import { expireRelays } from './handshake/relays.js';
import { KEEP_WAITS_MS, KEEP_WAITS_PLACES_MAX } from './limits.js';
import { raiseWhenAnnounced } from './members/feature-level.js';
import { transferLeadership } from './members/leader-transfer.js';
import { checkCondition } from './read/health.js';
import type { ReplicaState } from './state.js';
import { followRestore } from './write/after-restore.js';
import { checkFreeSpace } from './write/low-disk.js';
import { reportEncryption } from './write/seen-encryption.js';
import { leaveSlowDisk } from './write/slow-disk.js';

/** Handles the tick timer. After a stall, only a few of the missed ticks reach Raft. */
export function onTick(state: ReplicaState, nowUs: number): void {
  const due = Math.floor((nowUs - state.lastTickUs) / (TICK_MS * US_PER_MS));
  if (due > 0) {
    // Cap the ticks, or a pause in which no message could be read would start an election.
    const ticks = Math.min(due, state.raft.timers.heartbeatTicks);
    if (state.raft.leaderId === 0) state.meters.leaderlessUs += due * TICK_MS * US_PER_MS;
    for (let i = 0; i < ticks; i += 1) state.raft.tick();
    state.lastTickUs += due * TICK_MS * US_PER_MS;
    checkFreeSpace(state, ticks);
    checkCondition(state, ticks);
    leaveSlowDisk(state);
    state.shrinker.onTick(state, ticks, nowUs);
    const { pending, open } = state;
    state.shedder.onTick(nowUs, pending.oldestUs, pending.operations + open.count);
    state.throttle.onTick(state.compaction.lag, nowUs);
  }
  expireCallers(state, nowUs);
  expireReads(state, nowUs);
  expireRelays(state, nowUs);
  keepWaits(state, nowUs);
  onAccessTick(state, nowUs);
  raiseWhenAnnounced(state);
  followRestore(state);
  reportEncryption(state);
  if (state.isShuttingDown) transferLeadership(state);
}

/**
 * The time until an idle node has to act, in ms; 0 if it is not idle. A leader wakes for its next
 * heartbeat or pulse, and a follower when that heartbeat is a tick overdue.
 */
export function idleMs(state: ReplicaState, nowUs: number): number {
  const { raft } = state;
  const hasRequests = state.open.count + state.pending.count + state.reads.count > 0;
  const isSettled = state.appliedIndex === raft.commitIndex && state.held.length === 0;
  if (hasRequests || !isSettled || state.isShuttingDown || raft.leaderId === 0) return 0;
  const tickUs = TICK_MS * US_PER_MS;
  let untilUs = state.lastCommitUs + (raft.timers.heartbeatTicks + 1) * tickUs;
  if (raft.role === Role.Leader) {
    if (!raft.isProposing || raft.progress.some(({ deferredBytes }) => deferredBytes > 0)) return 0;
    const heartbeatUs = state.lastTickUs + raft.ticksToHeartbeat * tickUs;
    // A timer may fire up to a millisecond early.
    untilUs = Math.min(heartbeatUs, pulseDueUs(state)) + US_PER_MS;
  }
  return Math.max(0, untilUs - nowUs) / US_PER_MS;
}

/** Expires requests: UNKNOWN_OUTCOME if they were proposed, else DEADLINE_PASSED. */
function expireCallers(state: ReplicaState, nowUs: number): void {
  refuseOverdue(state, nowUs);
  const { pending } = state;
  for (let i = pending.count - 1; i >= 0; i -= 1) {
    const batch = pending.at(i);
    if (batch.earliestUs > nowUs) continue;
    expireBatch(state, batch, nowUs);
    if (batch.earliestUs === Number.POSITIVE_INFINITY) pending.removeAt(i);
  }
}

function expireBatch(state: ReplicaState, batch: PendingBatch, nowUs: number): void {
  batch.earliestUs = Number.POSITIVE_INFINITY;
  for (let i = 0; i < batch.count; i += 1) {
    const connection = batch.connections[i] as Connection | null;
    if (connection === null) continue;
    const deadlineUs = batch.deadlinesUs[i] as number;
    if (deadlineUs > nowUs) {
      batch.earliestUs = Math.min(batch.earliestUs, deadlineUs);
      continue;
    }
    batch.connections[i] = null;
    state.counters.unknown_outcomes += 1;
    const correlation = batch.correlations[i] as number;
    replyRefusal(state, connection, correlation, ErrorCode.UnknownOutcome);
  }
}

function expireReads(state: ReplicaState, nowUs: number): void {
  const { reads } = state;
  if (reads.count === 0) return;
  reads.abortOverdue(nowUs);
  for (const read of reads.takeUnconfirmed(nowUs)) {
    replyRefusal(state, read.connection, read.correlation, ErrorCode.NoQuorum);
  }
  for (const read of reads.takeLate(nowUs)) {
    replyRefusal(state, read.connection, read.correlation, OutcomeCode.DeadlinePassed);
  }
}

/** Renews the implicit sessions of the callers that this node still holds (I7). */
function keepWaits(state: ReplicaState, nowUs: number): void {
  if (!isServing(state) || isLogBehind(state)) return;
  if (!state.attachments.hasMorePlaces) {
    if (nowUs - state.lastKeptUs < KEEP_WAITS_MS * US_PER_MS) return;
    state.lastKeptUs = nowUs;
  }
  const places = state.attachments.implicitPlaces();
  for (let i = 0; i < places.length; i += KEEP_WAITS_PLACES_MAX) {
    const out = new OutBuffer();
    const some = places.slice(i, i + KEEP_WAITS_PLACES_MAX);
    writeValue(out, [CommandKind.KeepWaits, null, null, null, null, some]);
    state.writer.addOperation(PRINCIPAL_CLUSTER, OPERATION_VERSION, out.bytes, 0, out.length);
    state.open.add(null, 0, Number.POSITIVE_INFINITY);
    closeIfFull(state);
  }
}
