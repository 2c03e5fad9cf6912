/**
 * Joining and leaving the queues of locks, each with its events (I7). Callers have validated the
 * command, and start the hand-over of the locks added to locksToGrant.
 */
import { assert } from '../../../collections/assert.js';
import { linkAt } from '../../../collections/slot-list.js';
import { EventKind } from '../../../schema/events.js';
import type { LeaseOptions } from '../../../schema/rows/lease-options.js';
import { finishPending } from '../dedup/storing.js';
import type { MachineState } from '../machine-state.js';
import { ClaimFlag } from '../tables/claim-table.js';
import { chargeClaim, refundClaim } from '../tables/state-size.js';
import { NONE } from '../tables/table.js';
import type { Completion } from './completion.js';
import { deathOf, waitDeadline } from './deadlines.js';
import { isExclusivelyTaken } from './holders.js';
import { onReservedLeft } from './reserved-locks.js';

/**
 * A wait that is in no queue yet; enqueue must follow. It takes over the byte handle `metadata`,
 * and its place is the next revision.
 */
export function createWait(
  state: MachineState,
  session: number,
  principal: number,
  ttlMs: number,
  waitMs: number,
  metadata: number,
): number {
  const { waits } = state;
  const wait = waits.create(state.revision + 1);
  waits.session[wait] = session;
  waits.principal[wait] = principal;
  waits.queuedAt[wait] = state.now;
  waits.until[wait] = state.now + waitMs;
  waits.keptUntil[wait] = state.now + state.settings.implicitLapseMs;
  waits.ttlMs[wait] = ttlMs;
  waits.metadata[wait] = metadata;
  return wait;
}

export function enqueue(
  state: MachineState,
  wait: number,
  locks: readonly number[],
  options: LeaseOptions | null,
): void {
  linkWait(state, wait, locks, options);
  for (const lock of locks) waitEvent(state, wait, lock, EventKind.Queued, 0, options);
  if (options?.asksYield !== true) return;
  for (const lock of locks) waitEvent(state, wait, lock, EventKind.YieldRequested, 0, options);
}

/** Puts a wait, whose place is the greatest, at the end of its queues and its session's list. */
export function linkWait(
  state: MachineState,
  wait: number,
  lockSlots: readonly number[],
  options: LeaseOptions | null,
): void {
  const { waits, sessions } = state;
  waits.lock[wait] = lockSlots[0] as number;
  if (options === null) appendToQueue(state, wait);
  else linkWithOptions(state, wait, lockSlots, options);
  const session = waits.session[wait] as number;
  if (session !== NONE) {
    const lastInSession = sessions.lastWait[session] as number;
    waits.previousInSession[wait] = lastInSession;
    if (lastInSession === NONE) sessions.firstWait[session] = wait;
    else waits.nextInSession[lastInSession] = wait;
    sessions.lastWait[session] = wait;
  }
  waits.deadlines.push(wait, Math.max(0, waitDeadline(state, wait)));
  chargeClaim(state, waits, wait).waits += lockSlots.length;
}

function linkWithOptions(
  state: MachineState,
  wait: number,
  lockSlots: readonly number[],
  options: LeaseOptions,
): void {
  const { locks, waits, owners } = state;
  waits.setOptions(wait, options, lockSlots);
  const owner = waits.ownerOf(wait);
  const earliest = owner === NONE ? wait : linkAt(owners.firstWait, owner);
  // Flag the lock of the owner's first wait too. Its later waits flag their own locks.
  if (earliest !== wait) locks.hasBranches[waits.lock[earliest] as number] = 1;
  waits.rowsOf(wait).forEach((row, at) => {
    const lock = waits.lock[row] as number;
    waits.place[row] = (waits.place[wait] as number) + at;
    appendToQueue(state, row);
    if (options.asksYield) locks.yieldRequests[lock] = (locks.yieldRequests[lock] as number) + 1;
    if (earliest !== wait || lockSlots.length > 1) locks.hasBranches[lock] = 1;
  });
}

function appendToQueue({ locks, waits }: MachineState, row: number): void {
  const lock = waits.lock[row] as number;
  assert(!locks.isIdleAt(lock), 'a lock with waiters is not on the idle list');
  const last = locks.lastWait(lock);
  waits.previousInQueue[row] = last;
  waits.nextInQueue[row] = NONE;
  if (last === NONE) locks.setFirstWait(lock, row);
  else waits.nextInQueue[last] = row;
  locks.setLastWait(lock, row);
  locks.waiters[lock] = (locks.waiters[lock] as number) + 1;
}

function waitEvent(
  state: MachineState,
  wait: number,
  lock: number,
  kind: number,
  cause: number,
  options: LeaseOptions | null,
): void {
  const event = state.events.add();
  event.kind = kind;
  event.revision = state.nextRevision();
  event.token = 0;
  event.place = state.waits.place[wait] as number;
  event.cause = cause;
  event.principal = state.waits.principal[wait] as number;
  event.name = state.locks.name[lock] as number;
  event.options = options;
}

/** Records that a wait ends. The caller fills the outcome. */
export function addCompletion(state: MachineState, wait: number): Completion {
  const { waits, sessions, results } = state;
  const completion = state.completions.add(waits.place[wait] as number);
  const session = waits.session[wait] as number;
  completion.session = session === NONE ? 0 : (sessions.number[session] as number);
  const result = waits.result[wait] as number;
  completion.freeResult = waits.freeResult[wait] as number;
  completion.sequence = result === NONE ? 0 : (results.sequence[result] as number);
  return completion;
}

/** A waiter leaves without a grant, with `code` as its result. Its locks join locksToGrant. */
export function leaveQueue(state: MachineState, wait: number, code: number): void {
  const { waits } = state;
  const locks = waits.locksOf(wait);
  const options = waits.optionsOf(wait);
  const completion = addCompletion(state, wait);
  completion.locks = locks;
  completion.outcome.code = code;
  completion.outcome.revision = state.revision + 1;
  for (const lock of locks) waitEvent(state, wait, lock, EventKind.Left, code, options);
  finishPending(state, wait, completion.outcome);
  removeWait(state, wait);
  for (const lock of locks) {
    onReservedLeft(state, lock);
    // Skip a lock that is exclusively taken: no lease ends before the hand-over, so none would fit.
    if (!isExclusivelyTaken(state, lock)) state.locksToGrant.push(lock);
  }
}

/** A waiter that is past its deadline leaves, by the cause that applies to it. */
export function leaveOverdue(state: MachineState, wait: number): void {
  assert(waitDeadline(state, wait) <= state.now, 'I8: a wait expires only at its deadline');
  leaveQueue(state, wait, deathOf(state, wait));
}

/** The inverse of linkWait. It frees the row. */
export function removeWait(state: MachineState, wait: number): void {
  const { waits, sessions } = state;
  const names = waits.flags[wait] === 0 ? 1 : unlinkOptions(state, wait);
  removeFromQueue(state, wait);
  const session = waits.session[wait] as number;
  if (session !== NONE) {
    const before = waits.previousInSession[wait] as number;
    const after = waits.nextInSession[wait] as number;
    if (before === NONE) sessions.firstWait[session] = after;
    else waits.nextInSession[before] = after;
    if (after === NONE) sessions.lastWait[session] = before;
    else waits.previousInSession[after] = before;
  }
  const counts = refundClaim(state, waits, wait);
  assert(counts.waits >= names, 'a wait is counted for its principal');
  counts.waits -= names;
  waits.remove(wait);
}

/** Leaves an ordinary wait in the first lock's queue. Returns the number of its names. */
function unlinkOptions(state: MachineState, wait: number): number {
  const { locks, waits } = state;
  const rows = waits.rowsOf(wait);
  const asksYield = ((waits.flags[wait] as number) & ClaimFlag.AsksYield) !== 0;
  for (const row of rows) {
    const lock = waits.lock[row] as number;
    if (asksYield) locks.yieldRequests[lock] = (locks.yieldRequests[lock] as number) - 1;
    if (row !== wait) removeFromQueue(state, row);
  }
  waits.clearOptions(wait);
  return rows.length;
}

function removeFromQueue({ locks, waits }: MachineState, row: number): void {
  const lock = waits.lock[row] as number;
  const previous = waits.previousInQueue[row] as number;
  const next = waits.nextInQueue[row] as number;
  assert((locks.waiters[lock] as number) > 0, 'a wait is counted for its lock');
  assert((previous === NONE) === (locks.firstWait(lock) === row), 'a queue has one head');
  assert((next === NONE) === (locks.lastWait(lock) === row), 'a queue has one tail');
  if (previous === NONE) locks.setFirstWait(lock, next);
  else waits.nextInQueue[previous] = next;
  if (next === NONE) locks.setLastWait(lock, previous);
  else waits.previousInQueue[next] = previous;
  locks.waiters[lock] = (locks.waiters[lock] as number) - 1;
  if (locks.waiters[lock] === 0 && locks.hasBranches[lock] !== 0) locks.hasBranches[lock] = 0;
}
