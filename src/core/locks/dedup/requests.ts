/**
 * Request deduplication: a request id has one effect and one stable result (I6). Finds and replays
 * the results that storing.ts has stored.
 */

import { assert } from '../../../collections/assert.js';
import { textBytes } from '../../../collections/byte-text.js';
import { CommandKind } from '../../../schema/commands.js';
import { OutcomeCode } from '../../../schema/errors.js';
import { RequestKind } from '../../../schema/flat-fields.js';
import { changeAheadMs } from '../../../schema/not-after.js';
import type { Command } from '../command.js';
import type { MachineState } from '../machine-state.js';
import type { Outcome } from '../outcome.js';
import { SessionState } from '../tables/session-table.js';
import {
  Field,
  type ResultSource,
  ResultState,
  type StoredResult,
} from '../tables/stored-result.js';
import { NONE } from '../tables/table.js';
import { applyAcknowledgements } from './acknowledgements.js';
import { digestParameters } from './parameters.js';
import { areFreeResultsFull } from './reserve.js';

/** Refuses with BAD_REQUEST or LIMIT, naming the field. */
export function refuseField(outcome: Outcome, code: number, field: string): void {
  outcome.code = code;
  outcome.blob = textBytes(field);
}

/** Slot of the session that the command names, live or ended, if its principal owns it. */
export function sessionOf(state: MachineState, command: Command): number {
  const slot = state.sessions.find(
    command.session0,
    command.session1,
    command.session2,
    command.session3,
  );
  if (slot === NONE) return NONE;
  return state.access.mayUse(state.sessions.principal[slot] as number, command.principal)
    ? slot
    : NONE;
}

/** The table that has the results of this kind of request id. */
export function resultsOf(state: MachineState, requestKind: number): ResultSource {
  return requestKind === RequestKind.Sequence ? state.results : state.freeResults;
}

/** The slot of the wait of a pending record; NONE for any other record. */
export function waitOf({ waits }: MachineState, record: StoredResult): number {
  if (record.state !== ResultState.Pending) return NONE;
  const wait = waits.findPlace(record.numbers[Field.Revision]!);
  assert(wait !== NONE, 'I6: a pending result has a wait');
  return wait;
}

/**
 * Answers a request that is a retry, has been forgotten, or cannot be admitted. Returns true if
 * `outcome` is the answer, false if the command must run and its result be stored. The caller has
 * called enterSession. `expireIfDue` is called on a pending wait's lock before the wait is read.
 */
export function answerKnown(
  state: MachineState,
  command: Command,
  outcome: Outcome,
  expireIfDue: (state: MachineState, lock: number) => void,
): boolean {
  if (command.requestKind === RequestKind.None) return false;
  digestParameters(state, command);
  const slot =
    command.requestKind === RequestKind.Sequence
      ? findSequence(state, command, outcome)
      : findFree(state, command, outcome);
  if (outcome.code !== OutcomeCode.Ok) return true;
  if (slot === NONE) return false;
  const results = resultsOf(state, command.requestKind);
  const wait = waitOf(state, results.load(slot));
  if (wait !== NONE) expireIfDue(state, state.waits.lock[wait] as number);
  answerStored(state, results.load(slot), outcome);
  // The record of a request that was cancelled before it arrived has no kind.
  outcome.kind = command.kind;
  return true;
}

function findSequence(state: MachineState, command: Command, outcome: Outcome): number {
  const session = state.currentSession;
  if (session === NONE) {
    outcome.code = OutcomeCode.SessionExpired;
    return NONE;
  }
  const { sessions, results, settings } = state;
  const isLive = sessions.state[session] === SessionState.Live;
  if (isLive && !applyAcknowledgements(state, session, command)) {
    refuseField(outcome, OutcomeCode.BadRequest, 'acknowledged');
    return NONE;
  }
  const slot = results.findSequence(session, command.sequence);
  if (slot !== NONE) {
    if (results.state[slot] === ResultState.Acknowledged) {
      outcome.code = OutcomeCode.RequestForgotten;
    }
    return slot;
  }
  const floor = sessions.floor[session] as number;
  if (!isLive) outcome.code = OutcomeCode.SessionExpired;
  else if (command.sequence <= floor) outcome.code = OutcomeCode.RequestForgotten;
  else if (isBeyondWindow(state, session, command.sequence, settings.sessionWindow)) {
    refuseField(outcome, OutcomeCode.Limit, 'sequence');
  }
  return NONE;
}

/** True when a new sequence may not enter the session's table yet. */
export function isBeyondWindow(
  state: MachineState,
  session: number,
  sequence: number,
  window: number,
): boolean {
  const { sessions } = state;
  const isFar = sequence > (sessions.floor[session] as number) + window;
  return isFar || ((sessions.finals[session] as number) >= window && !state.isWindowChecked);
}

function expiredMessage(notAfter: number, now: number): string {
  const times = `not_after is ${notAfter}, and the cluster time is ${now}`;
  return `the change arrived too late: ${times}; send it again if it is still wanted`;
}

function findFree(state: MachineState, command: Command, outcome: Outcome): number {
  const slot = findFreeResult(
    state,
    command.principal,
    command.bytes,
    command.requestOffset,
    command.requestBytes,
  );
  if (slot !== NONE) return slot;
  const { settings, now } = state;
  const isAcquire = command.kind === CommandKind.Acquire;
  if (command.notAfter > now + (isAcquire ? settings.notAfterMsAhead : changeAheadMs(settings))) {
    refuseField(outcome, OutcomeCode.BadRequest, 'not_after');
  } else if (command.notAfter >= 0 && now >= command.notAfter) {
    outcome.code = OutcomeCode.DeadlinePassed;
    if (!isAcquire) outcome.message = expiredMessage(command.notAfter, now);
  } else if (areFreeResultsFull(state, command.kind)) {
    refuseField(outcome, OutcomeCode.Limit, 'request');
  }
  return NONE;
}

/** The free-form result with this id, unless its retention is over: then it is removed. */
export function findFreeResult(
  state: MachineState,
  principal: number,
  bytes: Uint8Array,
  offset: number,
  length: number,
): number {
  const { freeResults } = state;
  const slot = freeResults.find(principal, bytes, offset, length);
  if (slot === NONE || !freeResults.isOver(slot, state.now)) return slot;
  freeResults.remove(slot);
  return NONE;
}

function answerStored(state: MachineState, record: StoredResult, outcome: Outcome): void {
  const isSame = record.hasParameters(state.parameters0, state.parameters1);
  if (isSame || record.numbers[Field.AnyParameters] === 1) replay(record, outcome);
  else outcome.code = OutcomeCode.RequestMismatch;
}

function replay(record: StoredResult, outcome: Outcome): void {
  record.readAnswer(outcome);
  outcome.replay = true;
  if (record.state === ResultState.Pending) outcome.code = OutcomeCode.Queued;
}

/**
 * Reads the stored result of a command whose entry this node never applied, without changing state.
 * Returns false if there is none or its parameters differ. A pending wait reads as Queued.
 */
export function recallResult(state: MachineState, command: Command, outcome: Outcome): boolean {
  if (command.requestKind === RequestKind.None) return false;
  const slot = findStored(state, command);
  if (slot === NONE) return false;
  const record = resultsOf(state, command.requestKind).load(slot);
  if (record.state === ResultState.Acknowledged) return false;
  digestParameters(state, command);
  if (!record.hasParameters(state.parameters0, state.parameters1)) return false;
  replay(record, outcome);
  outcome.kind = command.kind;
  return true;
}

function findStored(state: MachineState, command: Command): number {
  const { results } = state;
  if (command.requestKind === RequestKind.Sequence) {
    const session = sessionOf(state, command);
    return session === NONE ? NONE : results.findSequence(session, command.sequence);
  }
  const { principal, bytes, requestOffset, requestBytes } = command;
  return state.freeResults.find(principal, bytes, requestOffset, requestBytes);
}
