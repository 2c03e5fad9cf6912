/**
 * Grants locks to their waiters in commit order, in the entry that frees them (I7), and expires
 * what is overdue on a lock before a command reads it. test/model/README.md has the order.
 */
import { assert } from '../../../collections/assert.js';
import { finishPending } from '../dedup/storing.js';
import type { Job } from '../jobs.js';
import type { MachineState } from '../machine-state.js';
import { NONE } from '../tables/table.js';
import { leaseDeadline, overdueCause, waitDeadline } from './deadlines.js';
import { delaysOf, firstClaim, fits, holdersOf, isExclusivelyTaken } from './holders.js';
import {
  createLease,
  endClaim,
  endOrdinary,
  grantOrdinary,
  grantWithOptions,
  showGrant,
} from './lease-rules.js';
import { addCompletion, leaveOverdue, removeWait } from './queue-rules.js';

/** Hands over state.locksToGrant after the current command or step. */
export function handOver(state: MachineState): void {
  if (state.locksToGrant.length > 0) state.jobs.after(handOverEach(state));
}

function* handOverEach(state: MachineState): Job {
  const { locksToGrant } = state;
  for (let at = 0; at < locksToGrant.length; at += 1) {
    serveFirstWaiter(state, locksToGrant[at] as number);
    yield;
  }
  locksToGrant.length = 0;
}

function serveFirstWaiter(state: MachineState, lock: number): void {
  const { locks, waits } = state;
  if (state.reserved.has(lock) || locks.isIdleAt(lock) || isExclusivelyTaken(state, lock)) return;
  const first = locks.firstWait(lock);
  if (first === NONE) {
    if (firstClaim(state, lock) === NONE) locks.becomeIdle(lock);
    return;
  }
  const wait = waits.primaryOf(first);
  if (waitDeadline(state, wait) <= state.now) leaveOverdue(state, wait);
  else if (isEligible(state, wait)) grantWaiter(state, wait);
}

function isEligible(state: MachineState, wait: number): boolean {
  const { locks, waits } = state;
  return waits.rowsOf(wait).every((row) => {
    const lock = waits.lock[row] as number;
    if (locks.firstWait(lock) !== row || state.reserved.has(lock)) return false;
    const [mode, permits] = [waits.mode[wait] as number, waits.permits[wait] as number];
    return fits(state, lock, mode, permits, waits.capacity[wait] as number);
  });
}

/** An ordinary lease adds nothing to locksToGrant, because no other waiter fits beside it. */
function grantWaiter(state: MachineState, wait: number): void {
  const { waits } = state;
  const lock = waits.lock[wait] as number;
  assert(state.locks.firstWait(lock) === wait, 'I7: a lock goes to the head of its queue');
  const place = waits.place[wait] as number;
  const lease = createLease(
    state,
    lock,
    waits.session[wait] as number,
    waits.principal[wait] as number,
    waits.ttlMs[wait] as number,
    waits.metadata[wait] as number,
  );
  // The lease has taken the bytes over; removing the wait must not release them.
  waits.metadata[wait] = 0;
  const options = waits.optionsOf(wait);
  if (options === null) grantOrdinary(state, lease, place);
  else {
    const locks = waits.locksOf(wait);
    grantWithOptions(state, lease, place, locks, options);
    state.locksToGrant.push(...locks);
  }
  const { outcome } = addCompletion(state, wait);
  showGrant(state, lease, outcome);
  finishPending(state, wait, outcome);
  removeWait(state, wait);
}

/** Ends a lease or a delay and hands its locks over. Returns the revision of the end. */
export function endLease(
  state: MachineState,
  lease: number,
  cause: number,
  isUnfinished = false,
): number {
  const { leases, locks, waits } = state;
  const revision = state.revision + 1;
  if (leases.flags[lease] !== 0) {
    endClaim(state, lease, cause, isUnfinished);
    handOver(state);
    return revision;
  }
  const lock = leases.lock[lease] as number;
  endOrdinary(state, lease, cause);
  // The two common cases need no job.
  const wait = locks.firstWait(lock);
  if (wait === NONE) locks.becomeIdle(lock);
  else if (waits.flags[wait] === 0 && waitDeadline(state, wait) > state.now) {
    grantWaiter(state, wait);
  } else {
    state.locksToGrant.push(lock);
    handOver(state);
  }
  return revision;
}

/** Ends a lease or a delay that is past its deadline, by the cause that applies to it. */
export function endOverdueLease(state: MachineState, lease: number): void {
  assert(leaseDeadline(state, lease) <= state.now, 'I8: a lease expires only at its deadline');
  endLease(state, lease, overdueCause(state, lease));
}

/** Hands over a lock that was reserved during a restore grace. */
export function releaseReserved(state: MachineState, lock: number): void {
  state.reserved.remove(lock);
  state.locksToGrant.push(lock);
  handOver(state);
}

/**
 * Lazy expiry: ends the lock's overdue leases, delays and waits if the sweep has not reached them.
 * Time stands still during an entry, so once for each lock is enough.
 */
export function expireLockIfDue(state: MachineState, lock: number): void {
  if (state.isDrained || state.checkedLocks.has(lock)) return;
  state.checkedLocks.add(lock);
  // The waits that end here add results to their sessions, perhaps to the command's own.
  state.isWindowChecked = true;
  state.jobs.before(expireLock(state, lock));
}

function* expireLock(state: MachineState, lock: number): Job {
  const { locks, waits, now } = state;
  for (const claimsOf of [holdersOf, delaysOf]) {
    for (const lease of claimsOf(state, lock)) {
      if (leaseDeadline(state, lease) <= now) endClaim(state, lease, overdueCause(state, lease));
      yield;
    }
  }
  let row = locks.firstWait(lock);
  while (row !== NONE) {
    const wait = waits.primaryOf(row);
    row = waits.nextInQueue[row] as number;
    if (waitDeadline(state, wait) <= now) leaveOverdue(state, wait);
    yield;
  }
  if (now >= state.grantsFrom && state.reserved.has(lock)) releaseReserved(state, lock);
  else handOver(state);
}
