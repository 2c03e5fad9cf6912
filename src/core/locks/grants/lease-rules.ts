/**
 * The beginning, change and end of a lease or a delay, each with its events (I1, I2, I4). Callers
 * have validated the command, and start the hand-over of the locks added to locksToGrant.
 */
import { assert } from '../../../collections/assert.js';
import { OutcomeCode } from '../../../schema/errors.js';
import { EventKind, LeaseEnd } from '../../../schema/events.js';
import { Mode } from '../../../schema/primitives.js';
import type { EventOptions, LeaseOptions } from '../../../schema/rows/lease-options.js';
import { DEFAULT_OPTIONS, optionsOrNull } from '../../../schema/rows/lease-options.js';
import type { LockEvent } from '../event.js';
import { DrawPurpose, type MachineState } from '../machine-state.js';
import type { Outcome } from '../outcome.js';
import { ClaimFlag } from '../tables/claim-table.js';
import { chargeClaim, refundClaim } from '../tables/state-size.js';
import { NONE } from '../tables/table.js';
import { leaseDeadline } from './deadlines.js';
import { claimLocks, unclaimLocks } from './holders.js';

/**
 * A lease that is on no lock yet; grantOrdinary or grantWithOptions must follow. It takes over the
 * byte handle `metadata`, and its token is the next revision.
 */
export function createLease(
  state: MachineState,
  lock: number,
  session: number,
  principal: number,
  ttlMs: number,
  metadata: number,
): number {
  assert(state.now >= state.grantsFrom, 'I2: nothing is granted in the grace of a restore');
  state.nextDraw();
  const id = state.draw(DrawPurpose.Lease);
  const leases = state.leases;
  const lease = leases.create(id[0] as number, id[1] as number, id[2] as number, id[3] as number);
  leases.lock[lease] = lock;
  leases.session[lease] = session;
  leases.principal[lease] = principal;
  leases.token[lease] = state.revision + 1;
  leases.grantedAt[lease] = state.now;
  leases.ttlMs[lease] = ttlMs;
  if (metadata !== 0) leases.metadata[lease] = metadata;
  if (session !== NONE) appendToSession(state, lease, session);
  return lease;
}

/** `place` is the waiter's queue ticket, or 0 for an immediate grant. */
export function grantOrdinary(state: MachineState, lease: number, place: number): void {
  const { locks, leases } = state;
  const lock = leases.lock[lease] as number;
  assert(locks.holder[lock] === NONE, 'I1: a lock is granted only when it has no holder');
  locks.holder[lock] = lease;
  leases.deadlines.push(lease, leaseDeadline(state, lease));
  chargeClaim(state, leases, lease).leases += 1;
  leaseEvent(state, lease, lock, EventKind.Granted).place = place;
}

export function grantWithOptions(
  state: MachineState,
  lease: number,
  place: number,
  locks: readonly number[],
  given: LeaseOptions,
): void {
  const { leases } = state;
  const options = given.asksYield ? { ...given, asksYield: false } : given;
  claimLocks(state, lease, locks, optionsOrNull(options));
  leases.deadlines.push(lease, leaseDeadline(state, lease));
  chargeClaim(state, leases, lease).leases += locks.length;
  for (const lock of locks) {
    leaseEvent(state, lease, lock, EventKind.Granted, optionsOrNull(options)).place = place;
  }
}

/** Fills the outcome of an acquire that was granted. */
export function showGrant(state: MachineState, lease: number, outcome: Outcome): void {
  const { leases } = state;
  outcome.code = OutcomeCode.Ok;
  outcome.id0 = leases.id0[lease] as number;
  outcome.id1 = leases.id1[lease] as number;
  outcome.id2 = leases.id2[lease] as number;
  outcome.id3 = leases.id3[lease] as number;
  outcome.token = leases.token[lease] as number;
  outcome.revision = outcome.token;
  outcome.deadline = leaseDeadline(state, lease);
  outcome.ttlMs = leases.ttlMs[lease] as number;
  const flags = leases.flags[lease] as number;
  if (flags === 0) return;
  outcome.holdMsMax = leases.holdMsMax[lease] as number;
  outcome.isBestEffort = (flags & ClaimFlag.BestEffort) !== 0;
}

/** Emits an event, which becomes the lock's last revision. */
function leaseEvent(
  state: MachineState,
  lease: number,
  lock: number,
  kind: number,
  options: EventOptions | null = null,
): LockEvent {
  const { locks, leases } = state;
  const event = state.events.add();
  event.kind = kind;
  event.revision = state.nextRevision();
  event.token = leases.token[lease] as number;
  event.place = 0;
  event.cause = 0;
  event.principal = leases.principal[lease] as number;
  event.name = locks.name[lock] as number;
  event.options = options;
  assert(event.revision > (locks.lastRevision[lock] as number), 'I2: revisions of a lock rise');
  locks.lastRevision[lock] = event.revision;
  locks.digest.touch(lock);
  return event;
}

/** Puts a lease at the end of its session's list, which is in token order. */
export function appendToSession(state: MachineState, lease: number, session: number): void {
  const { leases, sessions } = state;
  const last = sessions.lastLease[session] as number;
  leases.previousInSession[lease] = last;
  leases.nextInSession[lease] = NONE;
  if (last === NONE) sessions.firstLease[session] = lease;
  else leases.nextInSession[last] = lease;
  sessions.lastLease[session] = lease;
}

export function removeFromSession(state: MachineState, lease: number): void {
  const { leases, sessions } = state;
  const session = leases.session[lease] as number;
  if (session === NONE) return;
  const previous = leases.previousInSession[lease] as number;
  const next = leases.nextInSession[lease] as number;
  if (previous === NONE) sessions.firstLease[session] = next;
  else leases.nextInSession[previous] = next;
  if (next === NONE) sessions.lastLease[session] = previous;
  else leases.previousInSession[next] = previous;
}

function rememberEnd(
  { leases, ended }: MachineState,
  lease: number,
  cause: number,
  at: number,
): void {
  ended.add(
    leases.id0[lease] as number,
    leases.id1[lease] as number,
    leases.id2[lease] as number,
    leases.id3[lease] as number,
    leases.principal[lease] as number,
    cause,
    at,
  );
}

function removeLease(state: MachineState, lease: number, names: number): void {
  const counts = refundClaim(state, state.leases, lease);
  assert(counts.leases >= names, 'a lease is counted for its principal');
  counts.leases -= names;
  state.leases.remove(lease);
}

/** Ends an ordinary lease, and adds nothing to locksToGrant. */
export function endOrdinary(state: MachineState, lease: number, cause: number): void {
  const { leases, locks } = state;
  const lock = leases.lock[lease] as number;
  assert(locks.holder[lock] === lease, 'I4: only the current lease of a lock can end');
  locks.holder[lock] = NONE;
  const event = leaseEvent(state, lease, lock, EventKind.Ended);
  event.cause = cause;
  if (cause !== LeaseEnd.Released) event.deadline = leaseDeadline(state, lease);
  rememberEnd(state, lease, cause, event.revision);
  removeFromSession(state, lease);
  removeLease(state, lease, 1);
}

/**
 * Ends a lease or a delay, and adds its locks to locksToGrant. `isUnfinished`: the holder gives the
 * lease up while its work may still be under way.
 */
export function endClaim(
  state: MachineState,
  lease: number,
  cause: number,
  isUnfinished = false,
): void {
  const { leases } = state;
  const locks = leases.locksOf(lease);
  const options = leases.optionsOf(lease);
  if (options === null) endOrdinary(state, lease, cause);
  else if (leases.isDelay(lease)) endDelay(state, lease, cause, locks, options);
  else {
    const until = delayEndOf(state, lease, cause, isUnfinished);
    endWithOptions(state, lease, cause, locks, options, until);
  }
  state.locksToGrant.push(...locks);
}

/** The cluster time until which the lease keeps its locks after it has ended. */
function delayEndOf(
  { leases, now }: MachineState,
  lease: number,
  cause: number,
  isUnfinished: boolean,
): number {
  if (cause === LeaseEnd.Forced) return 0;
  const { holdMsMin, lockDelayMs } = leases.optionsOf(lease) ?? DEFAULT_OPTIONS;
  const isGivenUp = cause === LeaseEnd.Released || cause === LeaseEnd.SessionClosed;
  const heldUntil = (leases.grantedAt[lease] as number) + holdMsMin;
  return Math.max(heldUntil, now + (isGivenUp && !isUnfinished ? 0 : lockDelayMs));
}

function endWithOptions(
  state: MachineState,
  lease: number,
  cause: number,
  locks: readonly number[],
  options: LeaseOptions,
  until: number,
): void {
  const { leases } = state;
  const revision = state.revision + 1;
  const deadline = leaseDeadline(state, lease);
  const isDelayed = until > state.now;
  const shown = isDelayed ? { ...options, unavailableUntil: until } : optionsOrNull(options);
  unclaimLocks(state, lease);
  for (const lock of locks) {
    // An older watcher takes Ended to mean that the lock has no holder.
    const kind = state.locks.holder[lock] === NONE ? EventKind.Ended : EventKind.ShareEnded;
    const event = leaseEvent(state, lease, lock, kind, shown);
    event.cause = cause;
    event.deadline = deadline;
  }
  rememberEnd(state, lease, cause, revision);
  removeFromSession(state, lease);
  if (!isDelayed) {
    removeLease(state, lease, locks.length);
    return;
  }
  leases.becomeDelay(lease, until, revision);
  claimLocks(state, lease, locks, { ...options, owner: null, holdMsMax: 0 });
  leases.deadlines.update(lease, until);
}

function endDelay(
  state: MachineState,
  delay: number,
  cause: number,
  locks: readonly number[],
  options: LeaseOptions,
): void {
  unclaimLocks(state, delay);
  for (const lock of locks)
    leaseEvent(state, delay, lock, EventKind.DelayEnded, options).cause = cause;
  removeLease(state, delay, locks.length);
}

/** Gives a lease the next revision as its token, and so moves it to the end of its lists. */
function reissue(state: MachineState, lease: number, mode: number, session: number): void {
  const { leases } = state;
  const locks = leases.locksOf(lease);
  const options = { ...(leases.optionsOf(lease) ?? DEFAULT_OPTIONS), mode };
  const shown = { ...options, previousToken: leases.token[lease] as number };
  leases.digest.touch(lease);
  leases.deadlines.remove(lease);
  unclaimLocks(state, lease);
  removeFromSession(state, lease);
  leases.token[lease] = state.revision + 1;
  leases.session[lease] = session;
  if (session !== NONE) appendToSession(state, lease, session);
  claimLocks(state, lease, locks, optionsOrNull(options));
  leases.deadlines.push(lease, leaseDeadline(state, lease));
  for (const lock of locks) leaseEvent(state, lease, lock, EventKind.Granted, shown);
}

/** The lease must be the only claim on its locks. */
export function upgrade(state: MachineState, lease: number): void {
  reissue(state, lease, Mode.Exclusive, state.leases.session[lease] as number);
}

/** Makes an exclusive lease shared, and adds its locks to locksToGrant. */
export function downgrade(state: MachineState, lease: number): void {
  const { leases } = state;
  const locks = leases.locksOf(lease);
  leases.digest.touch(lease);
  if (leases.flags[lease] === 0) {
    unclaimLocks(state, lease);
    claimLocks(state, lease, locks, DEFAULT_OPTIONS);
  }
  leases.mode[lease] = Mode.Shared;
  const options = leases.optionsOf(lease);
  for (const lock of locks) leaseEvent(state, lease, lock, EventKind.Downgraded, options);
  state.locksToGrant.push(...locks);
}

/** Moves a lease to another session, with a new id and token. */
export function moveLease(state: MachineState, lease: number, session: number): void {
  const { leases } = state;
  rememberEnd(state, lease, LeaseEnd.TakenOver, state.revision + 1);
  state.nextDraw();
  leases.digest.touch(lease);
  leases.changeId(lease, state.draw(DrawPurpose.Lease));
  reissue(state, lease, leases.mode[lease] as number, session);
}
