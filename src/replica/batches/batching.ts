/**
 * Closes the open batch, stamps it and proposes it as one log entry. Operations that are never
 * proposed are refused here.
 */

import { assert } from '../../collections/assert.js';
import { US_PER_MS } from '../../collections/units.js';
import { OPERATION_VERSION } from '../../core/locks/command.js';
import { EntryKind } from '../../core/raft/message.js';
import { LOG_APPENDS_PAUSE } from '../../limits.js';
import { ErrorCode, OutcomeCode } from '../../schema/errors.js';
import type { Connection } from '../connections/connection.js';
import { replyNotLeader, replyRefusal } from '../connections/replies.js';
import {
  BATCH_BYTES_MAX,
  BATCH_OPERATIONS_MAX,
  BATCHES_IN_FLIGHT_MAX,
  PULSE_MS,
  SWEEPS_IN_FLIGHT_MAX,
  THRIFTY_GAP_US_MAX,
} from '../limits.js';
import type { BatchContext } from './context.js';

/** A pulse is due a little before PULSE_MS, since turns come in ticks. */
const PULSE_EARLY_MS = 20;

/** True when so much waits for a majority, or for this node's disk, that no more is proposed. */
export function isLogBehind(state: BatchContext): boolean {
  const inFlight = state.pending.countOfTerm(state.raft.term);
  return inFlight >= BATCHES_IN_FLIGHT_MAX || isDiskBehind(state);
}

/** True when the local disk has too many pending appends to take more entries. */
export function isDiskBehind(state: BatchContext): boolean {
  return state.lastAppendId - state.durableAppendId >= LOG_APPENDS_PAUSE;
}

/** Closes the open batch at once when it has reached its bound. */
export function closeIfFull(state: BatchContext): void {
  const { writer } = state;
  if (writer.count < BATCH_OPERATIONS_MAX && writer.length < BATCH_BYTES_MAX) return;
  if (!isLogBehind(state)) closeBatch(state, state.options.clock.nowUs());
}

/** Turn of a leader: closes what is due. Asks for another turn when something will be. */
export function closeWhenDue(state: BatchContext): void {
  const { raft, open, pacer, nowUs } = state;
  if (!raft.isProposing || isLogBehind(state)) return;
  if (isSweepDue(state)) {
    closeBatch(state, nowUs);
    return;
  }
  if (open.count === 0) {
    if (nowUs >= pulseDueUs(state)) closeBatch(state, nowUs);
    return;
  }
  if (open.openedUs === 0) open.openedUs = nowUs;
  // A throttled batch is still closed as often as a pulse, so that leases expire on time.
  const throttledUs = Math.min(state.throttle.waitUs(nowUs), nextPulseUs(state) - nowUs);
  const waitUs = Math.max(throttledUs, pacer.waitUs(nowUs, open.count, state.pending.operations));
  if (waitUs > 0) state.options.turn.after(waitUs);
  else closeBatch(state, nowUs);
}

/** Refuses and removes overdue operations of the open batch. They had no effect. */
export function refuseOverdue(state: BatchContext, nowUs: number): void {
  const { open, writer } = state;
  if (open.earliestUs > nowUs) return;
  for (let i = 0; i < open.count; i += 1) {
    const connection = open.connections[i] as Connection | null;
    if (connection === null || (open.deadlinesUs[i] as number) > nowUs) continue;
    replyRefusal(state, connection, open.correlations[i] as number, OutcomeCode.DeadlinePassed);
  }
  writer.retain((position) => (open.deadlinesUs[position] as number) > nowUs);
  open.dropOverdue(nowUs);
}

/** After a step-down: refuses the open batch, which was never proposed and is safe to retry. */
export function refuseOpenBatch(state: BatchContext): void {
  const { open, writer, raft } = state;
  for (let i = 0; i < open.count; i += 1) {
    const connection = open.connections[i] as Connection | null;
    if (connection === null) continue;
    const correlation = open.correlations[i] as number;
    if (raft.leaderId !== 0 && raft.leaderId !== raft.nodeId) {
      replyNotLeader(state, connection, correlation);
    } else {
      replyRefusal(state, connection, correlation, ErrorCode.NoQuorum);
    }
  }
  open.clear();
  writer.open();
}

/** An idle leader proposes empty entries to advance cluster time while deadlines exist (I8). */
export function pulseDueUs(state: BatchContext): number {
  const { machine } = state;
  if (!machine.hasDeadlines) return Number.POSITIVE_INFINITY;
  return nextPulseUs(state);
}

function nextPulseUs({ lastProposedUs }: BatchContext): number {
  return lastProposedUs + (PULSE_MS - PULSE_EARLY_MS) * US_PER_MS;
}

/** Each entry ends a bounded number of leases: while more are overdue, entries do not wait (I8). */
function isSweepDue({ machine, raft, appliedIndex }: BatchContext): boolean {
  return !machine.isDrained && raft.lastIndex - appliedIndex < SWEEPS_IN_FLIGHT_MAX;
}

function closeBatch(state: BatchContext, nowUs: number): void {
  refuseOverdue(state, nowUs);
  state.pacer.onClosed(nowUs, state.open.count, state.pending.operations);
  propose(state, EntryKind.Batch);
}

/** Proposes the first entry of a term. A `revisionFloor` of 0 is none. */
export function proposeNoOp(state: BatchContext, revisionFloor: number): void {
  propose(state, EntryKind.NoOp, revisionFloor);
}

/** Proposes an entry without operations that raises the feature level. */
export function proposeLevel(
  state: BatchContext,
  level: number,
  revisionFloor = 0,
  restartsGrace = false,
): void {
  if (state.open.count > 0) closeBatch(state, state.options.clock.nowUs());
  state.loggedLevel = level;
  propose(state, EntryKind.Batch, revisionFloor, restartsGrace);
}

export interface Caller {
  readonly connection: Connection;
  readonly correlation: number;
  readonly deadlineUs: number;
}

/** Proposes an entry of one operation, after those admitted before it. */
export function proposeAlone(
  state: BatchContext,
  kind: EntryKind,
  operation: Uint8Array,
  { connection, correlation, deadlineUs }: Caller,
): void {
  const nowUs = state.options.clock.nowUs();
  if (state.open.count > 0) closeBatch(state, nowUs);
  const { principal } = connection;
  state.writer.addOperation(principal, OPERATION_VERSION, operation, 0, operation.length);
  state.open.add(connection, correlation, deadlineUs);
  propose(state, kind);
  state.options.turn.soon();
}

function propose(
  state: BatchContext,
  kind: EntryKind,
  revisionFloor = 0,
  restartsGrace = false,
): void {
  const { raft, writer, options, entropy } = state;
  options.entropy.fill16(entropy, 0);
  const operations = writer.count;
  assert(operations === state.open.count, 'I5: every operation of a batch has its caller');
  // Read the clock again: after a stall, an operation may arrive long after the turn began.
  const nowUs = options.clock.nowUs();
  const stampMs = state.clusterClock.stamp(nowUs);
  const wallTimeMs = options.security?.unixMs();
  const data = writer.close(
    stampMs,
    state.loggedLevel,
    entropy,
    wallTimeMs,
    revisionFloor,
    restartsGrace,
  );
  const index = raft.propose(kind, data, nowUs - state.lastProposedUs <= THRIFTY_GAP_US_MAX);
  assert(index > 0, 'propose: this node leads');
  state.lastProposedUs = nowUs;
  state.throttle.hasRenewal = false;
  state.counters.proposed_entries += 1;
  state.counters.proposed_operations += operations;
  if (operations === 0) return;
  state.open.index = index;
  state.open.term = raft.term;
  if (state.open.openedUs === 0) state.open.openedUs = nowUs;
  state.pending.push(state.open);
  state.open = state.pending.take();
}
