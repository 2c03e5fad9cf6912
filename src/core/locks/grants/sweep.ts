/**
 * Expiry: a bounded number of records end at the start of every entry, driven only by the entry's
 * timestamp (I8). The timer wheels hold lower bounds of deadlines; a record that comes due early is
 * rescheduled and does not count against the bound.
 */

import { assert } from '../../../collections/assert.js';
import { endSession, forgetSession } from '../commands/sessions.js';
import type { Job } from '../jobs.js';
import type { MachineState } from '../machine-state.js';
import { SessionState } from '../tables/session-table.js';
import { NONE } from '../tables/table.js';
import { leaseDeadline, waitDeadline } from './deadlines.js';
import { endOverdueLease, handOver, releaseReserved } from './hand-over.js';
import { leaveOverdue } from './queue-rules.js';

/** Slots that a timer wheel sorts in one step. */
const WHEEL_VISITS = 16;

/** Part of a job. Returns true if nothing of its kind is left overdue. */
type Sweep = Generator<void, boolean, void>;

/** Deletes idle locks beyond the setting, oldest first; their last revisions raise idleFloor. */
function* forgetIdleLocks(state: MachineState): Job {
  const { locks, settings } = state;
  while (locks.idleCount > settings.idleLocksMax) {
    const lock = locks.oldestIdle;
    assert(locks.holder[lock] === NONE, 'I1: a lock that is held is not deleted');
    assert(locks.waiters[lock] === 0, 'I7: a lock with waiters is not deleted');
    state.idleFloor = Math.max(state.idleFloor, locks.lastRevision[lock] as number);
    locks.remove(lock);
    yield;
  }
}

/** Expires up to expiriesPerEntryMax records of each kind, and sets state.isDrained. */
export function beginSweep(state: MachineState): void {
  // Most entries have nothing to sweep, and save the allocation of the job.
  if (isQuiet(state)) state.isDrained = true;
  else state.jobs.after(sweep(state));
}

function isQuiet(state: MachineState): boolean {
  const { locks, leases, waits, sessions, freeResults, now } = state;
  return (
    locks.idleCount <= state.settings.idleLocksMax &&
    state.grantsFrom === 0 &&
    leases.deadlines.isQuiet(now) &&
    waits.deadlines.isQuiet(now) &&
    sessions.deadlines.isQuiet(now) &&
    sessions.retentions.isQuiet(now) &&
    freeResults.retentions.isQuiet(now)
  );
}

function* sweep(state: MachineState): Job {
  const { leases, waits, sessions, freeResults, now } = state;
  yield* forgetIdleLocks(state);
  while (!leases.deadlines.advance(now, WHEEL_VISITS)) yield;
  const areLeasesDrained = yield* sweepLeases(state);
  while (!waits.deadlines.advance(now, WHEEL_VISITS)) yield;
  const areWaitsDrained = yield* sweepWaits(state);
  const isGraceOver = yield* sweepReserved(state);
  while (!sessions.deadlines.advance(now, WHEEL_VISITS)) yield;
  const areSessionsDrained = yield* sweepSessions(state);
  state.isDrained = areLeasesDrained && areWaitsDrained && isGraceOver && areSessionsDrained;
  while (!freeResults.retentions.advance(now, WHEEL_VISITS)) yield;
  yield* sweepResults(state);
  while (!sessions.retentions.advance(now, WHEEL_VISITS)) yield;
  yield* sweepEndedSessions(state);
}

function* sweepLeases(state: MachineState): Sweep {
  const { now } = state;
  const { deadlines } = state.leases;
  let freed = 0;
  for (let lease = deadlines.due(now); lease !== NONE; lease = deadlines.due(now)) {
    const deadline = leaseDeadline(state, lease);
    if (deadline > deadlines.deadlineOf(lease)) {
      deadlines.update(lease, deadline);
      yield;
      continue;
    }
    if (freed === state.settings.expiriesPerEntryMax) return false;
    endOverdueLease(state, lease);
    yield;
    freed += 1;
  }
  return true;
}

function* sweepWaits(state: MachineState): Sweep {
  const { now } = state;
  const { deadlines } = state.waits;
  let freed = 0;
  for (let wait = deadlines.due(now); wait !== NONE; wait = deadlines.due(now)) {
    const deadline = waitDeadline(state, wait);
    if (deadline > deadlines.deadlineOf(wait)) {
      deadlines.update(wait, deadline);
      yield;
      continue;
    }
    if (freed === state.settings.expiriesPerEntryMax) return false;
    leaveOverdue(state, wait);
    handOver(state);
    yield;
    freed += 1;
  }
  return true;
}

/** Hands over the reserved locks once the restore grace has ended. */
function* sweepReserved(state: MachineState): Sweep {
  const { reserved, settings } = state;
  if (state.grantsFrom === 0 || state.now < state.grantsFrom) return true;
  for (let freed = 0; reserved.count > 0; freed += 1) {
    if (freed === settings.expiriesPerEntryMax) return false;
    releaseReserved(state, reserved.top());
    yield;
  }
  state.grantsFrom = 0;
  return true;
}

function* sweepSessions(state: MachineState): Sweep {
  const { sessions, now } = state;
  const { deadlines } = sessions;
  let freed = 0;
  for (let session = deadlines.due(now); session !== NONE; session = deadlines.due(now)) {
    const isEmpty = sessions.firstLease[session] === NONE && sessions.firstWait[session] === NONE;
    if (!isEmpty || freed === state.settings.expiriesPerEntryMax) return false;
    endSession(state, session, SessionState.Expired);
    yield;
    freed += 1;
  }
  return true;
}

function* sweepResults(state: MachineState): Job {
  const { freeResults, settings, now } = state;
  for (let freed = 0; freed < settings.expiriesPerEntryMax; freed += 1) {
    const result = freeResults.retentions.due(now);
    if (result === NONE) return;
    freeResults.remove(result);
    yield;
  }
}

function* sweepEndedSessions(state: MachineState): Job {
  const { sessions, settings, now } = state;
  let freed = 0;
  while (freed < settings.expiriesPerEntryMax) {
    const session = sessions.retentions.due(now);
    if (session === NONE) return;
    freed += 1 + (sessions.results[session] as number);
    yield* forgetSession(state, session);
    yield;
  }
}
