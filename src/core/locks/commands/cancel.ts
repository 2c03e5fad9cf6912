/**
 * The cancel command: either ends a wait or reports the grant that came first, never both (I7). A
 * cancel that overtakes its acquire is recorded, so that the acquire has no effect.
 */

import { CommandKind } from '../../../schema/commands.js';
import { OutcomeCode } from '../../../schema/errors.js';
import { RequestKind } from '../../../schema/flat-fields.js';
import type { Command } from '../command.js';
import {
  answerKnown,
  findFreeResult,
  isBeyondWindow,
  refuseField,
  resultsOf,
  waitOf,
} from '../dedup/requests.js';
import { areFreeResultsFull } from '../dedup/reserve.js';
import { cancelUnheardFree, cancelUnheardSequence, storeResult } from '../dedup/storing.js';
import { expireLockIfDue, handOver } from '../grants/hand-over.js';
import { leaveQueue } from '../grants/queue-rules.js';
import type { MachineState } from '../machine-state.js';
import type { Outcome } from '../outcome.js';
import { redirects } from '../shards/routing.js';
import { Field, type ResultSource, ResultState } from '../tables/stored-result.js';
import { NONE } from '../tables/table.js';
import { enterSession, isSessionLive } from './sessions.js';

export function applyCancel(state: MachineState, command: Command, outcome: Outcome): void {
  enterSession(state, command);
  if (answerKnown(state, command, outcome, expireLockIfDue)) return;
  if (isOwnId(command)) {
    refuseField(outcome, OutcomeCode.BadRequest, 'target');
    storeResult(state, command, outcome);
    return;
  }
  const target =
    command.targetKind === RequestKind.Sequence
      ? findSequenceTarget(state, command, outcome)
      : findFreeTarget(state, command, outcome);
  if (outcome.code === OutcomeCode.Ok) {
    if (target === NONE) outcome.cause = OutcomeCode.Cancelled;
    else cancelTarget(state, resultsOf(state, command.targetKind), target, outcome);
  }
  const isFinal = outcome.code === OutcomeCode.Ok || outcome.code === OutcomeCode.SessionExpired;
  if (isFinal) storeResult(state, command, outcome);
}

function isOwnId(command: Command): boolean {
  if (command.requestKind !== command.targetKind) return false;
  if (command.requestKind === RequestKind.Sequence) {
    return command.sequence === command.targetSequence;
  }
  if (command.requestBytes !== command.targetBytes) return false;
  const { bytes, requestOffset, targetOffset } = command;
  for (let i = 0; i < command.requestBytes; i += 1) {
    if (bytes[requestOffset + i] !== bytes[targetOffset + i]) return false;
  }
  return true;
}

/** The target's result slot. NONE with code Ok means that it was unknown and is now cancelled. */
function findSequenceTarget(state: MachineState, command: Command, outcome: Outcome): number {
  const { results, sessions, settings } = state;
  const session = state.currentSession;
  if (session === NONE) {
    outcome.code = OutcomeCode.SessionExpired;
    return NONE;
  }
  const sequence = command.targetSequence;
  const slot = results.findSequence(session, sequence);
  if (slot !== NONE) return slot;
  if (!isSessionLive(state)) outcome.code = OutcomeCode.SessionExpired;
  else if (sequence <= (sessions.floor[session] as number)) {
    outcome.code = OutcomeCode.RequestForgotten;
  } else if (isBeyondWindow(state, session, sequence, settings.sessionWindow)) {
    refuseField(outcome, OutcomeCode.Limit, 'sequence');
  } else {
    cancelUnheardSequence(state, session, sequence, command.principal);
  }
  return NONE;
}

function findFreeTarget(state: MachineState, command: Command, outcome: Outcome): number {
  const slot = findFreeResult(
    state,
    command.principal,
    command.bytes,
    command.targetOffset,
    command.targetBytes,
  );
  if (slot !== NONE) return slot;
  const { bytes, lockNameOffset: at, lockNameBytes, checkedEpoch } = command;
  if (at >= 0 && redirects(state, bytes, at, lockNameBytes, checkedEpoch, outcome)) return NONE;
  if (areFreeResultsFull(state, command.kind)) {
    refuseField(outcome, OutcomeCode.Limit, 'request');
  } else {
    cancelUnheardFree(state, command);
  }
  return NONE;
}

function cancelTarget(
  state: MachineState,
  results: ResultSource,
  target: number,
  outcome: Outcome,
): void {
  if (results.load(target).state === ResultState.Acknowledged) {
    outcome.code = OutcomeCode.RequestForgotten;
    return;
  }
  const queued = waitOf(state, results.load(target));
  if (queued !== NONE) expireLockIfDue(state, state.waits.lock[queued] as number);
  const wait = waitOf(state, results.load(target));
  if (wait !== NONE) {
    leaveQueue(state, wait, OutcomeCode.Cancelled);
    handOver(state);
  }
  const record = results.load(target);
  outcome.cause = record.numbers[Field.Code]! | 0;
  const isGrant = record.numbers[Field.Kind] === CommandKind.Acquire;
  if (outcome.cause === OutcomeCode.Ok && isGrant) record.readGrant(outcome);
}
