/**
 * Request deduplication: a request id has one effect and one stable result (I6). Stores and replays
 * results.
 */

import { assert } from '../../../collections/assert.js';
import { textBytes } from '../../../collections/byte-text.js';
import { CommandKind } from '../../../schema/commands.js';
import { OutcomeCode } from '../../../schema/errors.js';
import { RequestKind } from '../../../schema/flat-fields.js';
import { changeAheadMs } from '../../../schema/not-after.js';
import { hashSlotOf } from '../../../schema/shards/hash-slot.js';
import { FEATURE_LEVEL_SYNC } from '../../../schema/shards/layout.js';
import type { Command } from '../command.js';
import type { MachineState } from '../machine-state.js';
import type { Outcome } from '../outcome.js';
import { ResultState } from '../tables/result-table.js';
import { SessionState } from '../tables/session-table.js';
import { NONE } from '../tables/table.js';
import { advanceFloor, applyAcknowledgements } from './acknowledgements.js';
import { digestParameters } from './parameters.js';
import { freeResultsBound } from './reserve.js';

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
  const results = state.results;
  const isPending = results.state[slot] === ResultState.Pending;
  if (isPending) expireIfDue(state, state.waits.lock[results.wait[slot] as number] as number);
  answerStored(state, slot, outcome);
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
  } else if (state.results.freeCount >= freeResultsBound(state, command.kind)) {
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
  const results = state.results;
  const slot = results.findFree(principal, bytes, offset, length);
  if (slot === NONE || !results.retentions.has(slot)) return slot;
  if (results.retentions.deadlineOf(slot) > state.now) return slot;
  results.remove(slot);
  return NONE;
}

function answerStored(state: MachineState, slot: number, outcome: Outcome): void {
  const results = state.results;
  const isSame =
    results.digest0[slot] === state.parameters0 && results.digest1[slot] === state.parameters1;
  if (!isSame && results.anyParameters[slot] === 0) {
    outcome.code = OutcomeCode.RequestMismatch;
    return;
  }
  results.read(slot, outcome);
  outcome.replay = true;
  if (results.state[slot] === ResultState.Pending) outcome.code = OutcomeCode.Queued;
}

/**
 * Reads the stored result of a command whose entry this node never applied, without changing state.
 * Returns false if there is none or its parameters differ. A pending wait reads as Queued.
 */
export function recallResult(state: MachineState, command: Command, outcome: Outcome): boolean {
  if (command.requestKind === RequestKind.None) return false;
  const slot = findStored(state, command);
  const { results } = state;
  if (slot === NONE || results.state[slot] === ResultState.Acknowledged) return false;
  digestParameters(state, command);
  if (results.digest0[slot] !== state.parameters0) return false;
  if (results.digest1[slot] !== state.parameters1) return false;
  results.read(slot, outcome);
  outcome.kind = command.kind;
  outcome.replay = true;
  if (results.state[slot] === ResultState.Pending) outcome.code = OutcomeCode.Queued;
  return true;
}

function findStored(state: MachineState, command: Command): number {
  const { results } = state;
  if (command.requestKind === RequestKind.Sequence) {
    const session = sessionOf(state, command);
    return session === NONE ? NONE : results.findSequence(session, command.sequence);
  }
  const { principal, bytes, requestOffset, requestBytes } = command;
  return results.findFree(principal, bytes, requestOffset, requestBytes);
}

/** Stores `outcome` as the final result of a request that answerKnown called new. */
export function storeResult(state: MachineState, command: Command, outcome: Outcome): void {
  if (command.requestKind === RequestKind.None) return;
  const slot = createRecord(state, command);
  state.results.write(slot, outcome);
  becomeFinal(state, slot);
}

/** Records that the request's answer is its wait's. Returns the result's slot. */
export function storePending(state: MachineState, command: Command, wait: number): number {
  const slot = createRecord(state, command);
  const results = state.results;
  results.writeBare(slot, OutcomeCode.Ok, command.kind, state.now);
  results.wait[slot] = wait;
  results.revision[slot] = state.waits.place[wait] as number;
  return slot;
}

/** Returns -1 if the names of a set are in different hash slots. */
function commonHashSlot(command: Command): number {
  const slotAt = (at: number): number =>
    hashSlotOf(command.bytes, command.nameOffsetAt(at), command.nameBytesAt(at));
  const first = slotAt(0);
  for (let at = 1; at < command.nameCount; at += 1) if (slotAt(at) !== first) return -1;
  return first;
}

function createRecord(state: MachineState, command: Command): number {
  const results = state.results;
  let slot: number;
  if (command.requestKind === RequestKind.Sequence) {
    const floor = state.sessions.floor[state.currentSession] as number;
    assert(command.sequence > floor, 'I6: a forgotten sequence is not carried out');
    slot = results.createSequence(state.currentSession, command.sequence, command.principal);
    advanceFloor(state, state.currentSession);
  } else {
    slot = results.createFree(
      command.principal,
      command.bytes,
      command.requestOffset,
      command.requestBytes,
    );
    results.notAfter[slot] = command.notAfter;
    const isRouted = command.notAfter >= 0 && command.kind === CommandKind.Acquire;
    if (isRouted && state.featureLevel >= FEATURE_LEVEL_SYNC) {
      results.hashSlot[slot] = commonHashSlot(command);
    }
  }
  results.digest0[slot] = state.parameters0;
  results.digest1[slot] = state.parameters1;
  return slot;
}

/** Stores `outcome` as the final result of a request whose wait has ended. */
export function finishPending(state: MachineState, slot: number, outcome: Outcome): void {
  const results = state.results;
  assert(results.state[slot] === ResultState.Pending, 'I6: a result becomes final once');
  outcome.kind = results.kind[slot] as number;
  outcome.entryTime = state.now;
  results.write(slot, outcome);
  results.wait[slot] = NONE;
  becomeFinal(state, slot);
}

function becomeFinal(state: MachineState, slot: number): void {
  const { results, sessions, settings, now } = state;
  results.digest.touch(slot);
  results.state[slot] = ResultState.Final;
  const session = results.session[slot] as number;
  if (session !== NONE) {
    sessions.finals[session] = (sessions.finals[session] as number) + 1;
    return;
  }
  const keepUntil = Math.max(now + settings.resultRetentionMs, results.notAfter[slot] as number);
  results.retentions.push(slot, keepUntil);
}

/** Records CANCELLED for a sequence that has not arrived, so that it can have no effect. */
export function cancelUnheardSequence(
  state: MachineState,
  session: number,
  sequence: number,
  principal: number,
): void {
  const slot = state.results.createSequence(session, sequence, principal);
  advanceFloor(state, session);
  writeCancelled(state, slot);
}

/** Records CANCELLED for a free-form id that has not arrived. */
export function cancelUnheardFree(state: MachineState, command: Command): void {
  const slot = state.results.createFree(
    command.principal,
    command.bytes,
    command.targetOffset,
    command.targetBytes,
  );
  writeCancelled(state, slot);
}

function writeCancelled(state: MachineState, slot: number): void {
  const results = state.results;
  results.anyParameters[slot] = 1;
  results.writeBare(slot, OutcomeCode.Cancelled, 0, state.now);
  becomeFinal(state, slot);
}
