/**
 * Applies committed entries in order and sends the outcomes to their callers, matched by (index,
 * term) (I5). If an entry of another term is applied at a pending index, the pending entry can
 * never commit, and its callers get NOT_LEADER. An entry that takes long continues next turn.
 */

import { textBytes } from '../../collections/byte-text.js';
import { US_PER_MS } from '../../collections/units.js';
import type { Command } from '../../core/locks/command.js';
import type { Outcome } from '../../core/locks/outcome.js';
import type { Entry } from '../../core/raft/message.js';
import { APPEND_BYTES_MAX } from '../../limits.js';
import { CommandKind } from '../../schema/commands.js';
import { ErrorCode, OutcomeCode } from '../../schema/errors.js';
import type { SettingName } from '../../schema/settings.js';
import { decodeText } from '../../wire/msgpack/utf8.js';
import type { PendingBatch } from '../batches/pending.js';
import { isGateway } from '../connections/attachments.js';
import { replyBadRequest } from '../connections/bad-request.js';
import { busyMessage, timeoutMessage } from '../connections/claimant-names.js';
import type { Connection } from '../connections/connection.js';
import type { Listener } from '../connections/listener-table.js';
import {
  replyCompletion,
  replyNotLeader,
  replyOutcome,
  replyRefusal,
} from '../connections/replies.js';
import { replyWrongShard } from '../connections/shard-replies.js';
import {
  APPLY_EVENTS_MAX,
  APPLY_OPERATIONS_MAX,
  APPLY_SLICE_STEPS,
  APPLY_US_MAX,
  WATCH_ENTRY_EVENTS_MAX,
} from '../limits.js';
import { RETRY_LIMIT_MS } from '../quotas/node-quotas.js';
import { beginEntry } from '../snapshot/replay.js';
import { applyRun, decodeAhead, takeEvents } from './apply-run.js';
import type { ApplyContext } from './context.js';

/** Far more steps than fit into APPLY_US_MAX. */
const STEPS_UNLIMITED = 1 << 29;
const SPANS_SHARDS =
  'the locks of a set must be in one shard; give them the same {tag} under one prefix';

const SETTING_BY_LIMIT = new Map<string, SettingName>([
  ['leases', 'leasesPerPrincipalMax'],
  ['sessions', 'sessionsPerPrincipalMax'],
  ['waiters', 'waitersPerLockMax'],
  ['request', 'freeResultsMax'],
]);

/** Applies what is committed and in memory, bounded in operations and in time a turn. */
export function applyCommitted(state: ApplyContext): void {
  const { raft, options, applying } = state;
  if (state.appliedIndex >= raft.commitIndex) return;
  const untilUs = options.clock.nowUs() + APPLY_US_MAX;
  if (applying.entry !== null) {
    // No further entry begins in this turn, so that reads and snapshots get their chance.
    continueEntry(state, applying.entry, untilUs);
    if (state.appliedIndex < raft.commitIndex) options.turn.soon();
    return;
  }
  let operations = 0;
  while (state.appliedIndex < raft.commitIndex) {
    const isLate = operations > 0 && options.clock.nowUs() - state.nowUs >= APPLY_US_MAX;
    if (isLate || operations >= APPLY_OPERATIONS_MAX || applying.isInEntry) {
      options.turn.soon();
      return;
    }
    const index = state.appliedIndex + 1;
    const entry = applying.takeFromDisk(index) ?? raft.entryAt(index);
    if (entry === undefined) {
      readForApply(state);
      return;
    }
    openEntry(state, entry);
    state.work.openEntry(state, entry.term);
    continueEntry(state, entry, untilUs);
    operations += 1 + applying.position;
  }
}

/** Asks the log thread for entries that are no longer in memory. */
function readForApply(state: ApplyContext): void {
  if (state.isApplyReading) return;
  state.isApplyReading = true;
  state.lastReadId += 1;
  state.logReads.set(state.lastReadId, APPLY_READ);
  const from = state.appliedIndex + 1;
  state.options.log.read(state.lastReadId, from, state.raft.commitIndex, APPEND_BYTES_MAX);
}

/** Keeps entries read from disk for the next turns. Committed entries never become stale. */
export function applyRead(state: ApplyContext, entries: readonly Entry[]): void {
  state.isApplyReading = false;
  state.applying.fromDisk = entries;
}

function openEntry({ machine, applying }: ApplyContext, entry: Entry): void {
  // The sweep waits for the first slice.
  machine.allowSteps(0);
  beginEntry(machine, applying.reader, entry.index, entry.data);
  applying.entry = entry;
  applying.position = 0;
}

/** Applies slices of the open entry until it ends or the clock reaches `untilUs`. */
function continueEntry(state: ApplyContext, entry: Entry, untilUs: number): void {
  const { machine, applying, options } = state;
  const callers = takeCallers(state, entry);
  let stepsLeft = options.applyStepsMax ?? STEPS_UNLIMITED;
  const eventsMax = state.watches.count > 0 ? WATCH_ENTRY_EVENTS_MAX : STEPS_UNLIMITED;
  const untilRevision = machine.revision + eventsMax;
  do {
    machine.allowSteps(Math.min(stepsLeft, APPLY_SLICE_STEPS));
    stepsLeft -= APPLY_SLICE_STEPS;
    if (applySlice(state, entry, callers)) {
      closeEntry(state, entry, callers);
      return;
    }
  } while (stepsLeft > 0 && machine.revision < untilRevision && options.clock.nowUs() < untilUs);
  if (machine.events.count > 0) takeEvents(state);
  // The callers that are left may reach their deadlines, or be skipped by a snapshot, meanwhile.
  if (callers !== null) state.pending.putBack(callers, applying.position);
}

/** Uses the steps that the machine was allowed. Returns true if the entry has no work left. */
function applySlice(state: ApplyContext, entry: Entry, callers: PendingBatch | null): boolean {
  const { machine, applying } = state;
  const { queue } = applying;
  const isResumed = machine.resume();
  passOn(state);
  if (!isResumed) return false;
  while (machine.isReady) {
    if (queue.isEmpty && !decodeAhead(state, entry.data)) return machine.resume();
    if (queue.first.isOrdinary && !applying.isInterrupted && !applyRun(state, callers)) continue;
    applying.isInterrupted = !applyOperation(state, queue.first, callers, applying.position);
    if (!applying.isInterrupted) {
      applying.position += 1;
      queue.next += 1;
    }
    passOn(state);
  }
  return false;
}

function passOn(state: ApplyContext): void {
  const { completions, events } = state.machine;
  if (completions.count > 0) sendCompletions(state);
  if (events.count >= APPLY_EVENTS_MAX) takeEvents(state);
}

function closeEntry(state: ApplyContext, entry: Entry, callers: PendingBatch | null): void {
  const { machine, applying, counters } = state;
  machine.endEntry();
  state.work.finish(state);
  if (machine.events.count > 0) takeEvents(state);
  const tookUs = callers === null ? -US_PER_MS : Math.max(0, state.nowUs - callers.openedUs);
  state.meters.onEntry(tookUs / US_PER_MS);
  if (callers !== null) state.pending.give(callers);
  applying.entry = null;
  applying.queue.release();
  applying.endedAtUs = state.nowUs;
  state.appliedIndex = entry.index;
  state.compaction.onApplied(entry.data.length, state.machine.now);
  state.options.onApplied?.(entry.data.length);
  counters.applied_entries += 1;
  counters.applied_operations += applying.position;
}

/** Applies a command on the general path. False if the machine paused before it had its outcome. */
function applyOperation(
  state: ApplyContext,
  command: Command,
  callers: PendingBatch | null,
  position: number,
): boolean {
  const { machine, applying, outcome } = state;
  if (state.work.isOn && !applying.isInterrupted) state.work.begin(state, command);
  if (!machine.apply(command, outcome)) return false;
  state.meters.onApplied(command.kind, outcome.code);
  if (outcome.replay) state.counters.duplicates += 1;
  else if (command.kind === CommandKind.ReportRefusal) countRefusals(state, command);
  else if (command.kind === CommandKind.SessionTakeOver) {
    closeTakenOver(state, command, callers?.connections[position] ?? null);
  }
  if (callers !== null) answer(state, command, callers, position);
  return true;
}

function answer(
  state: ApplyContext,
  command: Command,
  callers: PendingBatch,
  position: number,
): void {
  const { outcome } = state;
  const connection = callers.connections[position] as Connection | null;
  if (connection === null || connection.closed) return;
  const correlation = callers.correlations[position] as number;
  if (outcome.code === OutcomeCode.Queued) {
    const isImplicit = !command.hasSession;
    state.attachments.listen(outcome.revision, connection, correlation, isImplicit);
    connection.waiting += 1;
  } else if (command.kind === CommandKind.SessionOpen && outcome.code === OutcomeCode.Ok) {
    attachOpened(state, connection);
  } else if (command.kind === CommandKind.SessionTakeOver && outcome.code === OutcomeCode.Ok) {
    attachOpened(state, connection);
  } else if (
    command.kind === CommandKind.SessionTakeOver &&
    outcome.code === OutcomeCode.Forbidden
  ) {
    replyRefusal(
      state,
      connection,
      correlation,
      outcome.code,
      'the secret of the session is wrong',
    );
    return;
  } else if (outcome.code === OutcomeCode.WrongShard) {
    replyWrongShard(state, connection, correlation);
    return;
  } else if (outcome.code === OutcomeCode.BadRequest) {
    replyBadRequest(state, connection, correlation, command);
    return;
  } else if (outcome.code === OutcomeCode.Limit && decodeText(outcome.blob) !== 'sequence') {
    // Add a retry delay, except for a full session window, which the next ack opens.
    const message = limitMessage(state, command);
    replyOutcome(state, connection, correlation, outcome, message, RETRY_LIMIT_MS);
    return;
  }
  replyOutcome(state, connection, correlation, outcome, explanationOf(state, command, connection));
}

function explanationOf(state: ApplyContext, command: Command, caller: Connection): string | null {
  const { outcome } = state;
  if (outcome.code === ErrorCode.CrossShard) return SPANS_SHARDS;
  if (outcome.code !== OutcomeCode.LockBusy) return messageOf(outcome);
  // Send no message if the holder has metadata, from which the client describes it.
  if (command.kind !== CommandKind.Acquire || outcome.token === 0 || outcome.blob.length > 0)
    return null;
  const at = command.nameOffsetAt(outcome.nameIndex);
  const name = command.bytes.subarray(at, at + command.nameBytesAt(outcome.nameIndex));
  return busyMessage(state, caller, name, outcome.token);
}

function limitMessage({ outcome, machine }: ApplyContext, command: Command): string | null {
  const setting = SETTING_BY_LIMIT.get(decodeText(outcome.blob));
  if (outcome.message !== '' || setting === undefined) return messageOf(outcome);
  const byPolicy = setting === 'waitersPerLockMax' ? reachedWaitersMax(machine, command) : null;
  if (byPolicy !== null) return `a policy has waiters_max ${byPolicy}, and that limit was reached`;
  return `the setting ${setting} allows ${machine.settings[setting]}, and that limit was reached`;
}

/** The limit of a policy that the queue of one of the command's locks has reached, or null. */
function reachedWaitersMax(machine: ApplyContext['machine'], command: Command): number | null {
  for (let at = 0; at < command.nameCount; at += 1) {
    const name = [command.bytes, command.nameOffsetAt(at), command.nameBytesAt(at)] as const;
    const waitersMax = machine.access.policyOf(...name)?.waitersMax;
    if (waitersMax === undefined || waitersMax > machine.settings.waitersPerLockMax) continue;
    if ((machine.get(...name, 0)?.waiters ?? 0) >= waitersMax) return waitersMax;
  }
  return null;
}

function messageOf({ message }: Outcome): string | null {
  return message === '' ? null : decodeText(textBytes(message));
}

/** Counts a guard's refusal report; retries of it do not get here. */
function countRefusals({ meters, outcome }: ApplyContext, command: Command): void {
  if (outcome.code === OutcomeCode.Ok) meters.fencingRefusals += command.refusals;
}

/**
 * Closes the connection that had the session, so that its client reconnects and learns of the end
 * at once. The gateway's connections serve many callers, and stay.
 */
function closeTakenOver(state: ApplyContext, command: Command, caller: Connection | null): void {
  const { machine, outcome, attachments } = state;
  if (outcome.code !== OutcomeCode.Ok) return;
  const { session0, session1, session2, session3 } = command;
  const slot = machine.sessionSlot(session0, session1, session2, session3);
  const old = attachments.connectionOf(slot, machine.sessionNumberAt(slot));
  if (old !== null && old !== caller && !isGateway(old)) old.transport.close();
}

/** Attaches a new session to the connection that opened it. */
function attachOpened(state: ApplyContext, connection: Connection): void {
  const { machine, outcome, attachments } = state;
  const slot = machine.sessionSlot(outcome.id0, outcome.id1, outcome.id2, outcome.id3);
  if (slot < 0) return;
  attachments.attach(slot, machine.sessionNumberAt(slot), connection);
}

/**
 * Returns the batch of this entry. Any other batch at or below its index was truncated and can
 * never commit, so its callers get NOT_LEADER (I5).
 */
function takeCallers(state: ApplyContext, entry: Entry): PendingBatch | null {
  let own: PendingBatch | null = null;
  let batch = state.pending.takeUpTo(entry.index);
  while (batch !== null) {
    if (batch.index === entry.index && batch.term === entry.term) {
      own = batch;
      batch = state.pending.takeUpTo(entry.index);
      continue;
    }
    for (let i = 0; i < batch.count; i += 1) {
      const connection = batch.connections[i] as Connection | null;
      if (connection !== null) replyNotLeader(state, connection, batch.correlations[i] as number);
    }
    state.pending.give(batch);
    batch = state.pending.takeUpTo(entry.index);
  }
  return own;
}

/** Sends the results of waits that ended. */
function sendCompletions(state: ApplyContext): void {
  const { completions } = state.machine;
  for (let i = 0; i < completions.count; i += 1) {
    const completion = completions.at(i);
    state.waitWatchers.onCompletion(completion);
    const listeners = state.attachments.takeListeners(completion.place);
    if (listeners === undefined) continue;
    for (let j = 0; j < listeners.length; j += 1) {
      const { connection, correlation } = listeners[j] as Listener;
      const { outcome, locks } = completion;
      const isLate = outcome.code === OutcomeCode.WaitTimeout;
      const why = isLate ? timeoutMessage(state, connection, locks) : null;
      connection.waiting -= 1;
      replyCompletion(state, connection, correlation, outcome, why);
    }
  }
  completions.drop();
}

/** Takes the place of a follower's node id in a log read made for apply. */
export const APPLY_READ = 0;
