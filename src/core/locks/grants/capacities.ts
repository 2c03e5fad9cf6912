/**
 * The capacity of a semaphore whose users state different capacities. Invariant (I1): the permits
 * of a lock's holders and delays are within the least capacity that any of them has stated. For
 * example, if one holder states 3 and another states 5, at most 3 permits are taken while the first
 * one holds.
 */
import { assert } from '../../../collections/assert.js';
import { ValueCounts } from '../../../collections/value-counts.js';
import type { MachineState } from '../machine-state.js';
import { NONE } from '../tables/table.js';

/** Below this level, all users of a semaphore must state the same capacity. */
export const FEATURE_LEVEL_CAPACITIES = 13;

/** The least capacity of the holders and delays, else the first waiter's. 0 if no semaphore. */
export function capacityOf({ locks, waits }: MachineState, lock: number): number {
  const least = locks.capacity[lock] as number;
  const first = least === 0 ? locks.firstWait(lock) : NONE;
  return first === NONE ? least : (waits.capacity[waits.primaryOf(first)] as number);
}

/** True if a request with this capacity, 0 for another mode, may use a lock that is in use. */
export function mayJoin(state: MachineState, lock: number, capacity: number): boolean {
  const present = capacityOf(state, lock);
  if (present === capacity) return true;
  return present !== 0 && capacity !== 0 && state.featureLevel >= FEATURE_LEVEL_CAPACITIES;
}

/** Adds the permits of a holder or a delay to its lock, or with negative `permits` removes them. */
export function countPermits(
  { locks }: MachineState,
  lock: number,
  permits: number,
  capacity: number,
): void {
  const [taken, least] = [locks.permitsTaken[lock] as number, locks.capacity[lock] as number];
  let mixed = locks.capacities.get(lock);
  if (mixed === undefined && taken > 0 && capacity !== least) {
    mixed = new ValueCounts();
    mixed.add(least, taken);
    locks.capacities.set(lock, mixed);
  }
  mixed?.add(capacity, permits);
  if (mixed?.distinct === 1) locks.capacities.delete(lock);
  locks.permitsTaken[lock] = taken + permits;
  locks.capacity[lock] = taken + permits === 0 ? 0 : (mixed?.least ?? capacity);
  assert(taken + permits <= locks.capacity[lock], 'I1: permits are within every holder’s capacity');
}
