/**
 * The holders and delays of a lock, and which requests fit beside them (I1). An ordinary lease is
 * only `locks.holder`; a lease with options is also in the lock's list, whose first row that is.
 */
import { assert } from '../../../collections/assert.js';
import { appendSlot, linkAt, removeSlot } from '../../../collections/slot-list.js';
import { Mode } from '../../../schema/primitives.js';
import type { LeaseOptions } from '../../../schema/rows/lease-options.js';
import type { MachineState } from '../machine-state.js';
import { NONE } from '../tables/table.js';
import { countPermits } from './capacities.js';

/** The primary of the lock's oldest holder, else of its oldest delay, else NONE. */
export function firstClaim({ locks, leases }: MachineState, lock: number): number {
  const holder = locks.holder[lock] as number;
  const row = holder === NONE ? linkAt(locks.firstDelay, lock) : holder;
  return row === NONE ? NONE : leases.primaryOf(row);
}

export function isExclusivelyTaken(state: MachineState, lock: number): boolean {
  const claim = firstClaim(state, lock);
  return claim !== NONE && state.leases.mode[claim] === Mode.Exclusive;
}

/** True if a request may hold the lock beside its holders and delays. Waiters do not count. */
export function fits(
  state: MachineState,
  lock: number,
  mode: number,
  permits: number,
  capacity: number,
): boolean {
  const { locks, leases } = state;
  const claim = firstClaim(state, lock);
  if (claim === NONE) return true;
  if (mode !== leases.mode[claim] || mode === Mode.Exclusive) return false;
  if (mode === Mode.Shared) return true;
  const least = Math.min(capacity, locks.capacity[lock] as number);
  return (locks.permitsTaken[lock] as number) + permits <= least;
}

/** The primaries of the lock's holders by token. The one just returned may be ended meanwhile. */
export function holdersOf(state: MachineState, lock: number): Generator<number, void, void> {
  return walk(state, state.locks.holder[lock] as number);
}

/** Like holdersOf, in the order in which the delays began. */
export function delaysOf(state: MachineState, lock: number): Generator<number, void, void> {
  return walk(state, linkAt(state.locks.firstDelay, lock));
}

function* walk({ leases }: MachineState, first: number): Generator<number, void, void> {
  for (let row = first; row !== NONE; ) {
    const next = linkAt(leases.nextOnLock, row);
    yield leases.primaryOf(row);
    row = next;
  }
}

/** The holder of the lock that has this token, or NONE. */
export function holderWithToken(state: MachineState, lock: number, token: number): number {
  const { locks, leases } = state;
  const oldest = locks.holder[lock] as number;
  if (oldest === NONE) return NONE;
  if (leases.flags[oldest] === 0) return leases.token[oldest] === token ? oldest : NONE;
  const lease = leases.findToken(token);
  return lease !== NONE && leases.locksOf(lease).includes(lock) ? lease : NONE;
}

/** Makes a row, whose other columns are set, the newest holder or delay of its locks. */
export function claimLocks(
  state: MachineState,
  lease: number,
  lockSlots: readonly number[],
  options: LeaseOptions | null,
): void {
  const { locks, leases } = state;
  if (options === null) {
    const lock = lockSlots[0] as number;
    assert(firstClaim(state, lock) === NONE, 'I1: an exclusive lease is alone');
    locks.holder[lock] = lease;
    return;
  }
  const isDelay = leases.isDelay(lease);
  const { mode, permits, capacity } = options;
  leases.setOptions(lease, options, lockSlots);
  if (!isDelay) leases.indexToken(lease);
  for (const row of leases.rowsOf(lease)) {
    const lock = leases.lock[row] as number;
    assert(fits(state, lock, mode, permits, capacity), 'I1: a lease fits the other holders');
    if (permits !== 0) countPermits(state, lock, permits, capacity);
    appendSlot(...locks.endsOf(isDelay), lock, leases.previousOnLock, leases.nextOnLock, row);
    if (!isDelay) countHolder(state, lock, 1);
  }
}

/** The inverse of claimLocks. It leaves an ordinary row. */
export function unclaimLocks(state: MachineState, lease: number): void {
  const { locks, leases } = state;
  if (leases.flags[lease] === 0) {
    locks.holder[leases.lock[lease] as number] = NONE;
    return;
  }
  const isDelay = leases.isDelay(lease);
  const permits = leases.permits[lease] as number;
  for (const row of leases.rowsOf(lease)) {
    const lock = leases.lock[row] as number;
    if (permits !== 0) countPermits(state, lock, -permits, leases.capacity[lease] as number);
    removeSlot(...locks.endsOf(isDelay), lock, leases.previousOnLock, leases.nextOnLock, row);
    if (!isDelay) countHolder(state, lock, -1);
  }
  if (!isDelay) leases.unindexToken(lease);
  leases.clearOptions(lease);
}

function countHolder({ locks }: MachineState, lock: number, change: number): void {
  locks.shares[lock] = (locks.shares[lock] as number) + change;
  locks.holder[lock] = linkAt(locks.firstShare, lock);
}
