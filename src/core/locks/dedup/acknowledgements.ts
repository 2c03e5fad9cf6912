/**
 * Drops the results that a session has acknowledged, and raises its floor (I6). The result of a
 * pending wait is never dropped.
 */

import { assert } from '../../../collections/assert.js';
import { OutcomeCode } from '../../../schema/errors.js';
import type { Command } from '../command.js';
import type { Job } from '../jobs.js';
import type { MachineState } from '../machine-state.js';
import { ResultState } from '../tables/stored-result.js';
import { NONE } from '../tables/table.js';

/** A cumulative ack that rises by more sequences than this is applied by a job. */
export const ACK_RISE_AT_ONCE_MAX = 2_048;

/** False, and nothing changed, when a pending wait or a sequence past the window is named. */
export function applyAcknowledgements(
  state: MachineState,
  session: number,
  command: Command,
): boolean {
  const ack = command.cumulativeAck;
  const singles = command.acknowledgedCount;
  const { sessions } = state;
  const isNews = ack > (sessions.cumulativeAck[session] as number);
  if (!isNews && singles === 0) return true;
  if (!areSinglesAcknowledgeable(state, session, command)) return false;
  if (isNews && !tryRaiseAck(state, session, ack)) return false;
  sessions.digest.touch(session);
  for (let i = 0; i < singles; i += 1) {
    acknowledgeSingle(state, session, command.acknowledged[i] as number, command.principal);
  }
  advanceFloor(state, session);
  return true;
}

/**
 * Applies the acknowledgements that need no new record. It skips a sequence that has no result and
 * is above floor + 1, such as 7 while the floor is 4, and then returns Limit. Returns BadRequest,
 * and changes nothing, if a pending wait is named.
 */
export function acknowledgeInPlace(state: MachineState, session: number, command: Command): number {
  const { sessions, results } = state;
  const singles = command.acknowledged.subarray(0, command.acknowledgedCount);
  const isNews = command.cumulativeAck > (sessions.cumulativeAck[session] as number);
  if (singles.some((each) => isAnyPending(state, session, each, each))) {
    return OutcomeCode.BadRequest;
  }
  if (isNews && !tryRaiseAck(state, session, command.cumulativeAck)) return OutcomeCode.BadRequest;
  const records = sessions.results[session] as number;
  let code: number = OutcomeCode.Ok;
  sessions.digest.touch(session);
  advanceFloor(state, session);
  for (const sequence of singles) {
    const isBehindGap = sequence > (sessions.floor[session] as number) + 1;
    if (isBehindGap && results.findSequence(session, sequence) === NONE) code = OutcomeCode.Limit;
    else acknowledgeSingle(state, session, sequence, command.principal);
    advanceFloor(state, session);
  }
  assert((sessions.results[session] as number) <= records, 'acknowledge adds no record');
  return code;
}

function areSinglesAcknowledgeable(
  state: MachineState,
  session: number,
  command: Command,
): boolean {
  const floor = Math.max(state.sessions.floor[session] as number, command.cumulativeAck);
  const far = floor + state.settings.sessionWindow;
  for (let i = 0; i < command.acknowledgedCount; i += 1) {
    const sequence = command.acknowledged[i] as number;
    if (sequence > far || isAnyPending(state, session, sequence, sequence)) return false;
  }
  return true;
}

function isAnyPending(state: MachineState, session: number, from: number, to: number): boolean {
  const { sessions, results } = state;
  if (sessions.firstWait[session] === NONE) return false;
  for (let sequence = from; sequence <= to; sequence += 1) {
    const slot = results.findSequence(session, sequence);
    if (slot !== NONE && results.state[slot] === ResultState.Pending) return true;
  }
  return false;
}

/** Drops the records up to `ack`. False, and nothing changed, if one of them is pending. */
function tryRaiseAck(state: MachineState, session: number, ack: number): boolean {
  const old = state.sessions.cumulativeAck[session] as number;
  if (ack - old > ACK_RISE_AT_ONCE_MAX) {
    if (!state.isAckRefused) state.jobs.before(raiseAckFar(state, session, ack));
    const isRaised = !state.isAckRefused;
    state.isAckRefused = false;
    return isRaised;
  }
  if (isAnyPending(state, session, old + 1, ack)) return false;
  const dropped = state.results.dropOldest(session, old + 1, ack);
  for (let sequence = old + dropped + 1; sequence <= ack; sequence += 1) {
    const slot = state.results.findSequence(session, sequence);
    if (slot !== NONE) dropRecord(state, session, slot);
  }
  setAck(state, session, ack);
  return true;
}

/** Walks the waits and records instead of the sequences, of which there may be 2^53. */
function* raiseAckFar(state: MachineState, session: number, ack: number): Job {
  const { sessions, waits, results } = state;
  let wait = sessions.firstWait[session] as number;
  for (; wait !== NONE; wait = waits.nextInSession[wait] as number) {
    const result = waits.result[wait] as number;
    const isOwn = result !== NONE && results.session[result] === session;
    if (isOwn && (results.sequence[result] as number) <= ack) {
      state.isAckRefused = true;
      return;
    }
    yield;
  }
  let slot = sessions.firstResult[session] as number;
  while (slot !== NONE) {
    const next = results.nextInSession[slot] as number;
    if ((results.sequence[slot] as number) <= ack) dropRecord(state, session, slot);
    yield;
    slot = next;
  }
  setAck(state, session, ack);
  // Advance the floor here: the resumed command finds the ack raised, and skips this job.
  advanceFloor(state, session);
}

function setAck({ sessions }: MachineState, session: number, ack: number): void {
  sessions.digest.touch(session);
  sessions.cumulativeAck[session] = ack;
  if (ack > (sessions.floor[session] as number)) sessions.floor[session] = ack;
}

function dropRecord(state: MachineState, session: number, slot: number): void {
  const { sessions, results } = state;
  assert(results.state[slot] !== ResultState.Pending, 'I6: a pending result is not dropped');
  if (results.state[slot] === ResultState.Final) {
    sessions.finals[session] = (sessions.finals[session] as number) - 1;
  }
  results.remove(slot);
}

function acknowledgeSingle(
  state: MachineState,
  session: number,
  sequence: number,
  principal: number,
): void {
  const { sessions, results } = state;
  let slot = results.findSequence(session, sequence);
  if (sequence <= (sessions.floor[session] as number)) {
    if (slot !== NONE) dropRecord(state, session, slot);
    return;
  }
  if (slot === NONE) {
    slot = results.createSequence(session, sequence, principal);
  } else if (results.state[slot] === ResultState.Final) {
    sessions.finals[session] = (sessions.finals[session] as number) - 1;
  }
  assert((sessions.finals[session] as number) >= 0, 'a final result is counted for its session');
  results.acknowledge(slot);
}

/** Moves the floor past every sequence that the table holds without a gap. */
export function advanceFloor(state: MachineState, session: number): void {
  const { sessions, results } = state;
  const old = sessions.floor[session] as number;
  let floor = old;
  let slot = results.findSequence(session, floor + 1);
  while (slot !== NONE) {
    floor += 1;
    if (results.state[slot] === ResultState.Acknowledged) results.remove(slot);
    slot = results.findSequence(session, floor + 1);
  }
  if (floor === old) return;
  sessions.digest.touch(session);
  sessions.floor[session] = floor;
}
