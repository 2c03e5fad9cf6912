/**
 * Moves records to other slots, and corrects the rows of other tables that refer to them. Slots
 * are not replicated, so a move changes no outcome, event or digest.
 */
import { linkAt } from '../../../collections/slot-list.js';
import type { MachineState } from '../machine-state.js';
import { Field, type ResultSource, ResultState } from './stored-result.js';
import { NONE, type Table } from './table.js';

/** A record to which more rows of one list refer stays, because a move is a single step. */
export const REFERRERS_MAX = 1 << 16;

/** Moves the record in a slot. Returns the rows that it changed; 0 if the record has to stay. */
export type RowMove = (from: number) => number;

/** The rows of a list, but at most one more than REFERRERS_MAX. `bias`: see relinkSlot. */
function listOf(first: number, next: Int32Array, bias: 0 | 1): number[] {
  const rows: number[] = [];
  for (let row = first; row !== NONE && rows.length <= REFERRERS_MAX; ) {
    rows.push(row);
    row = (next[row] as number) - bias;
  }
  return rows;
}

/** The work of moving a record with these lists of referrers; 0 if one is too long. */
function rowsChanged(...lists: readonly number[][]): number {
  if (lists.some(({ length }) => length > REFERRERS_MAX)) return 0;
  return lists.reduce((sum, { length }) => sum + length, 1);
}

function lockMove({ locks, leases, waits, reserved }: MachineState): RowMove {
  const move = locks.mover();
  return (from) => {
    const holders = listOf(locks.holder[from] as number, leases.nextOnLock, 1);
    const delays = listOf(linkAt(locks.firstDelay, from), leases.nextOnLock, 1);
    const waiters = listOf(locks.firstWait(from), waits.nextInQueue, 0);
    const rows = rowsChanged(holders, delays, waiters);
    if (rows === 0) return 0;
    const to = move(from);
    for (const row of holders) leases.lock[row] = to;
    for (const row of delays) leases.lock[row] = to;
    for (const row of waiters) waits.lock[row] = to;
    reserved.moveSlot(from, to);
    return rows;
  };
}

function sessionMove(state: MachineState, onMoved: (from: number, to: number) => void): RowMove {
  const { sessions, leases, waits, results } = state;
  const move = sessions.mover();
  return (from) => {
    const held = listOf(sessions.firstLease[from] as number, leases.nextInSession, 0);
    const queued = listOf(sessions.firstWait[from] as number, waits.nextInSession, 0);
    const stored = listOf(sessions.firstResult[from] as number, results.nextInSession, 0);
    const rows = rowsChanged(held, queued, stored);
    if (rows === 0) return 0;
    const to = move(from);
    for (const row of held) leases.session[row] = to;
    for (const row of queued) waits.session[row] = to;
    for (const row of stored) results.setSession(row, to);
    onMoved(from, to);
    return rows;
  };
}

function ownerMove({ owners, leases, waits }: MachineState): RowMove {
  const move = owners.mover();
  return (from) => {
    const held = listOf(linkAt(owners.firstLease, from), leases.nextOfOwner, 1);
    const queued = listOf(linkAt(owners.firstWait, from), waits.nextOfOwner, 1);
    const rows = rowsChanged(held, queued);
    if (rows === 0) return 0;
    const to = move(from);
    for (const row of held) leases.setOwner(row, to);
    for (const row of queued) waits.setOwner(row, to);
    return rows;
  };
}

function resultMove({ waits }: MachineState, table: Table & ResultSource): RowMove {
  const move = table.mover();
  return (from) => {
    const to = move(from);
    const { state, isFree, numbers } = table.load(to);
    if (state !== ResultState.Pending) return 1;
    (isFree ? waits.freeResult : waits.result)[waits.findPlace(numbers[Field.Revision]!)] = to;
    return 1;
  };
}

/** The move for one of the state's tables. */
export function rowMoveOf(
  state: MachineState,
  table: Table,
  onSessionMoved: (from: number, to: number) => void,
): RowMove {
  const { locks, sessions, owners, results, freeResults } = state;
  if (table === locks) return lockMove(state);
  if (table === sessions) return sessionMove(state, onSessionMoved);
  if (table === owners) return ownerMove(state);
  if (table === results) return resultMove(state, results);
  if (table === freeResults) return resultMove(state, freeResults);
  const move = table.mover();
  return (from) => {
    move(from);
    return 1;
  };
}
