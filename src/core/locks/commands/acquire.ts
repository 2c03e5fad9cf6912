/** The acquire command: grants its locks, queues the request or rejects it (I1, I7). */

import { byteText } from '../../../collections/byte-text.js';
import { ErrorCode, OutcomeCode } from '../../../schema/errors.js';
import { RequestKind } from '../../../schema/flat-fields.js';
import { DEFAULT_OPTIONS } from '../../../schema/rows/lease-options.js';
import type { Command } from '../command.js';
import { answerKnown, refuseField } from '../dedup/requests.js';
import { storePending, storeResult } from '../dedup/storing.js';
import { capacityOf, mayJoin } from '../grants/capacities.js';
import { describeCycle, findCycle } from '../grants/deadlock.js';
import { expireLockIfDue } from '../grants/hand-over.js';
import { firstClaim, fits } from '../grants/holders.js';
import { createLease, grantOrdinary, grantWithOptions, showGrant } from '../grants/lease-rules.js';
import { createWait, enqueue } from '../grants/queue-rules.js';
import { reserveLock } from '../grants/reserved-locks.js';
import { mayStillLock } from '../grants/revoked-names.js';
import type { MachineState } from '../machine-state.js';
import type { Outcome } from '../outcome.js';
import { lastRevisionOf, redirectsCommand, spansShards } from '../shards/routing.js';
import { NONE } from '../tables/table.js';
import { readAcquire } from './acquire-request.js';
import { refuseBusy } from './busy.js';
import { enterSession, isSessionLive } from './sessions.js';

export function applyAcquire(state: MachineState, command: Command, outcome: Outcome): void {
  if (command.requestKind === RequestKind.None) {
    refuseField(outcome, OutcomeCode.BadRequest, 'request');
    return;
  }
  enterSession(state, command);
  if (answerKnown(state, command, outcome, expireLockIfDue)) return;
  if (redirectsCommand(state, command, outcome)) {
    // Store the redirect for a sequence, so that a late copy has no effect here. Store none for a
    // free-form id: the client reuses it at the owner, and may be sent back here with it.
    if (command.requestKind === RequestKind.Sequence) storeResult(state, command, outcome);
    return;
  }
  const wait = decide(state, command, outcome);
  if (wait !== NONE) storePending(state, command, wait);
  else if (!mayBeResent(outcome)) storeResult(state, command, outcome);
}

/** True if `accepts_hold_max` is missing. The client adds it, and retries under the same id. */
function mayBeResent({ code, blob }: Outcome): boolean {
  return code === OutcomeCode.BadRequest && byteText(blob, 0, blob.length) === 'accepts_hold_max';
}

/** Carries the acquire out. Returns the wait's slot when it was queued, else NONE. */
function decide(state: MachineState, command: Command, outcome: Outcome): number {
  if (command.hasSession && !isSessionLive(state)) {
    outcome.code = OutcomeCode.SessionExpired;
    return NONE;
  }
  if (state.shards.isSharded && spansShards(state, command)) {
    outcome.code = ErrorCode.CrossShard;
    return NONE;
  }
  if (!readAcquire(state, command, outcome) || !findLocks(state, command, outcome)) return NONE;
  const busyAt = firstBusy(state, command.nameCount);
  if (busyAt < 0 && state.now >= state.grantsFrom) {
    grantNow(state, command, outcome);
    return NONE;
  }
  if (state.acquire.waitMs > 0) {
    return mayQueue(state, command, outcome) ? queue(state, command, outcome) : NONE;
  }
  const lock = state.acquire.locks[Math.max(0, busyAt)] as number;
  refuseBusy(state, lock === NONE ? NONE : firstClaim(state, lock), Math.max(0, busyAt), outcome);
  return NONE;
}

/** Fills state.acquire.locks, with NONE for a name without a record. False after a refusal. */
function findLocks(state: MachineState, command: Command, outcome: Outcome): boolean {
  const { bytes, nameCount } = command;
  const counts = state.countsOf(command.principal);
  // A resumed command passes this check again, because lazy expiry only lowers the counts.
  if (counts.leases + counts.waits + nameCount > state.settings.leasesPerPrincipalMax) {
    refuseField(outcome, OutcomeCode.Limit, 'leases');
    return false;
  }
  const { locks } = state.acquire;
  for (let at = 0; at < nameCount; at += 1) {
    const offset = command.nameOffsetAt(at);
    const length = command.nameBytesAt(at);
    const rule = state.disabled.covering(bytes, offset, length);
    if (rule !== undefined) {
      outcome.code = OutcomeCode.Disabled;
      outcome.revision = rule.revision;
      return false;
    }
    locks[at] = state.locks.find(bytes, offset, length);
  }
  for (let at = 0; at < nameCount; at += 1) {
    if (locks[at] !== NONE) expireLockIfDue(state, locks[at] as number);
  }
  if (command.expectedRevision !== -1 && refuseChanged(state, command, outcome)) return false;
  return !refuseMismatch(state, nameCount, outcome);
}

function refuseChanged(state: MachineState, command: Command, outcome: Outcome): boolean {
  for (const [at, lock] of state.acquire.locks.subarray(0, command.nameCount).entries()) {
    const [offset, length] = [command.nameOffsetAt(at), command.nameBytesAt(at)];
    const since = lastRevisionOf(state, lock, command.bytes, offset, length);
    if (since <= command.expectedRevision) continue;
    outcome.code = OutcomeCode.Conflict;
    outcome.revision = since;
    return true;
  }
  return false;
}

function refuseMismatch(state: MachineState, count: number, outcome: Outcome): boolean {
  const { acquire, locks } = state;
  const { capacity } = acquire.options ?? DEFAULT_OPTIONS;
  for (let at = 0; at < count; at += 1) {
    const lock = acquire.locks[at] as number;
    if (lock === NONE || locks.isIdleAt(lock) || mayJoin(state, lock, capacity)) continue;
    outcome.code = OutcomeCode.ModeMismatch;
    outcome.capacity = capacityOf(state, lock);
    outcome.nameIndex = at;
    return true;
  }
  return false;
}

/** The position of the first name that has waiters or no room; -1 for none. */
function firstBusy(state: MachineState, count: number): number {
  const { acquire, locks } = state;
  const { mode, permits, capacity } = acquire.options ?? DEFAULT_OPTIONS;
  for (let at = 0; at < count; at += 1) {
    const lock = acquire.locks[at] as number;
    if (lock === NONE || locks.isIdleAt(lock)) continue;
    if (locks.waiters[lock] !== 0 || !fits(state, lock, mode, permits, capacity)) return at;
  }
  return -1;
}

/** Returns the slot of a name's lock, after creating its record or taking it off the idle list. */
function takeLock(state: MachineState, command: Command, at: number): number {
  const { locks } = state;
  const known = state.acquire.locks[at] as number;
  if (known !== NONE) {
    locks.leaveIdle(known);
    return known;
  }
  const lock = locks.create(command.bytes, command.nameOffsetAt(at), command.nameBytesAt(at));
  locks.lastRevision[lock] = state.idleFloor;
  return lock;
}

function takeLocks(state: MachineState, command: Command): number[] {
  const locks: number[] = [];
  for (let at = 0; at < command.nameCount; at += 1) locks.push(takeLock(state, command, at));
  return locks;
}

function grantNow(state: MachineState, command: Command, outcome: Outcome): void {
  const { options, ttlMs } = state.acquire;
  const locks = options === null ? null : takeLocks(state, command);
  const lock = locks === null ? takeLock(state, command, 0) : (locks[0] as number);
  const metadata = state.keep(command.bytes, command.metadataOffset, command.metadataBytes);
  const session = command.hasSession ? state.currentSession : NONE;
  const lease = createLease(state, lock, session, command.principal, ttlMs, metadata);
  if (options === null || locks === null) grantOrdinary(state, lease, 0);
  else grantWithOptions(state, lease, 0, locks, options);
  showGrant(state, lease, outcome);
}

function mayQueue(state: MachineState, command: Command, outcome: Outcome): boolean {
  const { acquire, access, settings } = state;
  const { principal, nameCount } = command;
  if (!mayStillLock(state, command)) {
    outcome.code = OutcomeCode.Forbidden;
    return false;
  }
  for (let at = 0; at < nameCount; at += 1) {
    const lock = acquire.locks[at] as number;
    const policy = access.policyOf(
      command.bytes,
      command.nameOffsetAt(at),
      command.nameBytesAt(at),
    );
    const waitersMax = Math.min(settings.waitersPerLockMax, policy?.waitersMax ?? Infinity);
    if ((lock === NONE ? 0 : (state.locks.waiters[lock] as number)) < waitersMax) continue;
    refuseField(outcome, OutcomeCode.Limit, 'waiters');
    return false;
  }
  if (!acquire.options?.owner) return true;
  const known = [...acquire.locks.subarray(0, nameCount)].filter((lock) => lock !== NONE);
  const cycle = findCycle(state, principal, known, acquire.options);
  if (cycle === null) return true;
  outcome.code = OutcomeCode.Deadlock;
  outcome.blob = describeCycle(state, principal, cycle);
  outcome.cycleLength = cycle.length;
  return false;
}

function queue(state: MachineState, command: Command, outcome: Outcome): number {
  const { ttlMs, waitMs, options } = state.acquire;
  const locks = takeLocks(state, command);
  const metadata = state.keep(command.bytes, command.metadataOffset, command.metadataBytes);
  const session = command.hasSession ? state.currentSession : NONE;
  const wait = createWait(state, session, command.principal, ttlMs, waitMs, metadata);
  outcome.code = OutcomeCode.Queued;
  outcome.revision = state.waits.place[wait] as number;
  for (const lock of locks)
    outcome.ahead = Math.max(outcome.ahead, state.locks.waiters[lock] as number);
  enqueue(state, wait, locks, options);
  if (state.now >= state.grantsFrom) return wait;
  for (const lock of locks) if (!state.reserved.has(lock)) reserveLock(state, lock);
  return wait;
}
