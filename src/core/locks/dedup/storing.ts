/** Stores request results: in the session for a sequence, for a retention for a free-form id. */
import { assert } from '../../../collections/assert.js';
import { CommandKind } from '../../../schema/commands.js';
import { OutcomeCode } from '../../../schema/errors.js';
import { RequestKind } from '../../../schema/flat-fields.js';
import { hashSlotOf } from '../../../schema/shards/hash-slot.js';
import { FEATURE_LEVEL_SYNC } from '../../../schema/shards/layout.js';
import type { Command } from '../command.js';
import type { MachineState } from '../machine-state.js';
import { Outcome } from '../outcome.js';
import { Field, ResultState, type StoredResult, Word } from '../tables/stored-result.js';
import { NONE } from '../tables/table.js';
import { advanceFloor } from './acknowledgements.js';

const BARE = new Outcome();

/** An outcome with only a code, kind, time and revision. It is valid until the next call. */
function bareAnswer(state: MachineState, code: number, kind: number, revision: number): Outcome {
  BARE.code = code;
  BARE.kind = kind;
  BARE.entryTime = state.now;
  BARE.revision = revision;
  return BARE;
}

/** Stores `outcome` as the final result of a request that answerKnown called new. */
export function storeResult(state: MachineState, command: Command, outcome: Outcome): void {
  if (command.requestKind === RequestKind.None) return;
  if (command.requestKind === RequestKind.Sequence) {
    finishSequence(state, createSequence(state, command), outcome);
  } else {
    state.freeResults.create(finishFree(state, draftRequest(state, command), outcome));
  }
}

/** Stores a pending result for a queued request. It becomes final when `wait` ends. */
export function storePending(state: MachineState, command: Command, wait: number): void {
  const { results, freeResults, waits } = state;
  const answer = bareAnswer(state, OutcomeCode.Ok, command.kind, waits.place[wait] as number);
  if (command.requestKind === RequestKind.Sequence) {
    const slot = createSequence(state, command);
    results.write(slot, answer);
    waits.result[wait] = slot;
  } else {
    const record = draftRequest(state, command);
    record.setAnswer(answer);
    waits.freeResult[wait] = freeResults.create(record);
  }
}

/** Stores `outcome` as the final result of the request of a wait that has ended. */
export function finishPending(state: MachineState, wait: number, outcome: Outcome): void {
  const { results, freeResults, waits } = state;
  const [slot, freeSlot] = [waits.result[wait] as number, waits.freeResult[wait] as number];
  assert((slot === NONE) !== (freeSlot === NONE), 'I6: a wait has one result');
  outcome.entryTime = state.now;
  if (slot !== NONE) {
    assert(results.state[slot] === ResultState.Pending, 'I6: a result becomes final once');
    outcome.kind = results.kind[slot] as number;
    finishSequence(state, slot, outcome);
  } else {
    const record = freeResults.load(freeSlot);
    outcome.kind = record.numbers[Field.Kind]! | 0;
    freeResults.finish(freeSlot, finishFree(state, record, outcome));
  }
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
  state.results.anyParameters[slot] = 1;
  finishSequence(state, slot, bareAnswer(state, OutcomeCode.Cancelled, 0, 0));
}

/** Records CANCELLED for a free-form id that has not arrived. */
export function cancelUnheardFree(state: MachineState, command: Command): void {
  const record = draftFree(state, command, command.targetOffset, command.targetBytes);
  record.numbers[Field.AnyParameters] = 1;
  const answer = bareAnswer(state, OutcomeCode.Cancelled, 0, 0);
  state.freeResults.create(finishFree(state, record, answer));
}

function createSequence(state: MachineState, command: Command): number {
  const { results, currentSession } = state;
  const floor = state.sessions.floor[currentSession] as number;
  assert(command.sequence > floor, 'I6: a forgotten sequence is not carried out');
  const slot = results.createSequence(currentSession, command.sequence, command.principal);
  advanceFloor(state, currentSession);
  results.digest0[slot] = state.parameters0;
  results.digest1[slot] = state.parameters1;
  return slot;
}

function finishSequence({ results, sessions }: MachineState, slot: number, outcome: Outcome): void {
  results.write(slot, outcome);
  results.state[slot] = ResultState.Final;
  const session = results.session[slot] as number;
  sessions.finals[session] = (sessions.finals[session] as number) + 1;
}

/** A new record for the id in this range of the command's bytes. */
function draftFree(
  { results, freeResults }: MachineState,
  command: Command,
  offset: number,
  length: number,
): StoredResult {
  const record = freeResults.draft.begin(command.principal, command.bytes, offset, length);
  results.lastOrdinal += 1;
  record.numbers[Field.Ordinal] = results.lastOrdinal;
  return record;
}

function draftRequest(state: MachineState, command: Command): StoredResult {
  const record = draftFree(state, command, command.requestOffset, command.requestBytes);
  record.numbers[Field.NotAfter] = command.notAfter;
  const isRouted = command.notAfter >= 0 && command.kind === CommandKind.Acquire;
  if (isRouted && state.featureLevel >= FEATURE_LEVEL_SYNC) {
    record.numbers[Field.HashSlot] = commonHashSlot(command);
  }
  record.words[Word.Parameters] = state.parameters0;
  record.words[Word.Parameters + 1] = state.parameters1;
  return record;
}

function finishFree(state: MachineState, record: StoredResult, outcome: Outcome): StoredResult {
  const { numbers } = record;
  const { now, settings } = state;
  record.setAnswer(outcome);
  numbers[Field.State] = ResultState.Final;
  numbers[Field.Retention] = Math.max(now + settings.resultRetentionMs, numbers[Field.NotAfter]!);
  return record;
}

/** Returns -1 if the names of a set are in different hash slots. */
function commonHashSlot(command: Command): number {
  const slotAt = (at: number): number =>
    hashSlotOf(command.bytes, command.nameOffsetAt(at), command.nameBytesAt(at));
  const first = slotAt(0);
  for (let at = 1; at < command.nameCount; at += 1) if (slotAt(at) !== first) return -1;
  return first;
}
