/** Read-only queries of one session. */

import type { IdWords } from '../../../schema/rows/define.js';
import type { Command } from '../command.js';
import type { MachineState } from '../machine-state.js';
import { SessionState } from '../tables/session-table.js';
import { ResultState } from '../tables/stored-result.js';
import { NONE } from '../tables/table.js';

/** What a session attach needs to know. */
export interface SessionReading {
  /** Slot of the record: the key under which the replica keeps the attachment. */
  readonly slot: number;
  readonly owner: number;
  readonly deadline: number;
  readonly ttlMs: number;
  readonly isLive: boolean;
  /** True if it is known to have ended by its TTL or by an operator. */
  readonly isExpelled: boolean;
}

/** The session in `slot`, unless it is forgotten or `principal` may not use it. */
export function readSession(
  { sessions, access, now }: MachineState,
  principal: number,
  slot: number,
): SessionReading | null {
  if (slot === NONE) return null;
  const owner = sessions.principal[slot] as number;
  if (!access.mayUse(owner, principal)) return null;
  const { retentions } = sessions;
  if (retentions.has(slot) && retentions.deadlineOf(slot) <= now) return null;
  const deadline = sessions.deadline[slot] as number;
  const isLive = sessions.state[slot] === SessionState.Live && deadline > now;
  const isExpelled = sessions.wasExpelled[slot] === 1;
  return { slot, owner, deadline, ttlMs: sessions.ttlMs[slot] as number, isLive, isExpelled };
}

/** Takes the same time whichever bits differ. */
export function isSecretOf({ sessions }: MachineState, slot: number, secret: IdWords): boolean {
  const difference =
    ((sessions.secret0[slot] as number) ^ secret[0]) |
    ((sessions.secret1[slot] as number) ^ secret[1]) |
    ((sessions.secret2[slot] as number) ^ secret[2]) |
    ((sessions.secret3[slot] as number) ^ secret[3]);
  return difference === 0;
}

export interface SessionGrowth {
  /** The results that the session has now. */
  readonly stored: number;
  /** True when the command acknowledges or drops one of them, and so makes room for its own. */
  readonly isFreeing: boolean;
  /** True when it also removes a record. A single ack above a gap leaves one in memory. */
  readonly dropsRecord: boolean;
  /** True when it acknowledges unknown sequences behind a gap, each of which takes a record. */
  readonly addsAcknowledged: boolean;
}

function addsAcknowledged(
  { sessions, results }: MachineState,
  slot: number,
  command: Command,
  singles: Float64Array,
): boolean {
  const isUnknown = (sequence: number): boolean => results.findSequence(slot, sequence) === NONE;
  const floor = Math.max(sessions.floor[slot] as number, command.cumulativeAck);
  const last = Math.max(floor, ...singles.filter(isUnknown));
  for (let sequence = floor + 1; sequence < last; sequence += 1) {
    const isNamed = sequence === command.sequence || singles.includes(sequence);
    if (!isNamed && isUnknown(sequence)) return true;
  }
  return false;
}

/** True if the command lets the floor pass an old or new single ack, whose record is dropped. */
function closesGap(
  { sessions, results }: MachineState,
  slot: number,
  command: Command,
  singles: Float64Array,
): boolean {
  const floor = Math.max(sessions.floor[slot] as number, command.cumulativeAck);
  for (let sequence = floor + 1; ; sequence += 1) {
    const result = results.findSequence(slot, sequence);
    const state = result === NONE ? null : results.state[result];
    if (state === ResultState.Acknowledged) return true;
    if (state === ResultState.Final && singles.includes(sequence)) return true;
    const isOwn = sequence === command.sequence || sequence === command.targetSequence;
    if (result === NONE && !isOwn && !singles.includes(sequence)) return false;
  }
}

export function sessionGrowth(state: MachineState, slot: number, command: Command): SessionGrowth {
  const { sessions, results } = state;
  const isFinal = (sequence: number): boolean => {
    const result = results.findSequence(slot, sequence);
    return result !== NONE && results.state[result] === ResultState.Final;
  };
  const floor = sessions.floor[slot] as number;
  const oldest = sessions.lastResult[slot] as number;
  const singles = command.acknowledged.subarray(0, command.acknowledgedCount);
  // A single ack above the floor leaves a record too, which only a cumulative ack may drop.
  const isDroppable = oldest !== NONE && results.state[oldest] !== ResultState.Pending;
  const dropsRecord =
    (isDroppable && (results.sequence[oldest] as number) <= command.cumulativeAck) ||
    singles.some((sequence) => sequence <= floor && isFinal(sequence)) ||
    closesGap(state, slot, command, singles);
  return {
    stored: sessions.results[slot] as number,
    isFreeing: dropsRecord || singles.some(isFinal),
    dropsRecord,
    addsAcknowledged: addsAcknowledged(state, slot, command, singles),
  };
}

/** The names that a session holds or waits for. It stops counting at about `countMax`. */
export function namesInSession(state: MachineState, slot: number, countMax: number): number {
  const { sessions, leases, waits } = state;
  let count = 0;
  for (const claims of [leases, waits]) {
    let claim = (claims === leases ? sessions.firstLease : sessions.firstWait)[slot] as number;
    for (; claim !== NONE && count < countMax; claim = claims.nextInSession[claim] as number) {
      for (let row = claim; row !== NONE; row = claims.nextRowOf(row)) count += 1;
    }
  }
  return count;
}
