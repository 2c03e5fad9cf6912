/**
 * Locks whose waiters queued during the grace after a restore. When it ends, they are handed over
 * in the order of their first waiters' tickets.
 */
import { assert } from '../../../collections/assert.js';
import type { MachineState } from '../machine-state.js';
import { NONE } from '../tables/table.js';

/** Reserves a free lock for its first waiter. */
export function reserveLock(state: MachineState, lock: number): void {
  const first = state.locks.firstWait(lock);
  assert(first !== NONE, 'a reserved lock has a waiter');
  assert(state.locks.holder[lock] === NONE, 'a reserved lock has no holder');
  // Only the ticket orders them: the end of the grace period may move while they wait.
  state.reserved.push(lock, 0, state.waits.place[first] as number);
}

/** After a waiter has left, reserves the lock for the next one or marks it idle. */
export function onReservedLeft(state: MachineState, lock: number): void {
  if (!state.reserved.has(lock)) return;
  state.reserved.remove(lock);
  if (state.locks.firstWait(lock) === NONE) state.locks.becomeIdle(lock);
  else reserveLock(state, lock);
}
