/** Lazy expiry, the ends of sessions, and the sweep in the naive machine. */

import { OutcomeCode } from '../../src/schema/errors.js';
import { LeaseEnd } from '../../src/schema/events.js';
import { endDelay, endLease, handOver, leave, leaveDead, without } from './naive-grants.js';
import type { NaiveMachine } from './naive-machine.js';
import {
  holdEnd,
  type LeaseRecord,
  type LockRecord,
  leaseDeadline,
  type SessionRecord,
  waitDeadline,
} from './naive-records.js';

function expireLease(machine: NaiveMachine, lease: LeaseRecord): void {
  const { now } = machine;
  const isSessionDead = lease.session !== null && now >= lease.session.deadline;
  const own = now >= holdEnd(lease) ? LeaseEnd.MaxHold : LeaseEnd.Expired;
  endLease(machine, lease, isSessionDead ? LeaseEnd.SessionExpired : own);
}

/** Ends the lease if it is overdue, and says whether it was. */
export function settleLease(machine: NaiveMachine, lease: LeaseRecord): boolean {
  if (machine.now < leaseDeadline(lease)) return false;
  machine.note('settled lease');
  expireLease(machine, lease);
  handOver(machine);
  return true;
}

function releaseReserved(machine: NaiveMachine, lock: LockRecord): void {
  lock.isReserved = false;
  machine.locksToGrant.push(lock.name);
}

export function expireLockIfDue(machine: NaiveMachine, name: string): void {
  const { now } = machine;
  for (const holder of machine.holdersOf(name).filter((one) => now >= leaseDeadline(one))) {
    machine.note('settled holder');
    expireLease(machine, holder);
  }
  for (const delay of machine.delaysOf(name).filter(({ until }) => now >= until)) {
    machine.note('settled delay');
    endDelay(machine, delay, LeaseEnd.Expired);
  }
  for (const wait of machine.waitersOf(name).filter((one) => now >= waitDeadline(one))) {
    machine.note('settled waiter');
    leaveDead(machine, wait);
  }
  const lock = machine.findLock(name);
  if (lock?.isReserved && !machine.isInGrace) {
    machine.note('settled reserved');
    releaseReserved(machine, lock);
  }
  handOver(machine);
}

/** All waits of a session leave by place, the live ones with `code`, before one hand-over. */
export function endWaitsOf(
  machine: NaiveMachine,
  session: SessionRecord,
  code: number,
  path: string,
): void {
  for (const wait of machine.waitsOfSession(session)) {
    const isDead = machine.now >= waitDeadline(wait);
    machine.note(`${path} a ${isDead ? 'dead ' : ''}wait`);
    if (isDead) leaveDead(machine, wait);
    else leave(machine, wait, code);
  }
  handOver(machine);
}

export function endSession(
  machine: NaiveMachine,
  session: SessionRecord,
  state: 'expired' | 'closed',
): void {
  session.state = state;
  session.deadAt = machine.now + machine.settings.resultRetentionMs;
}

export function expireSessionIfDue(machine: NaiveMachine, session: SessionRecord): void {
  if (session.state !== 'live' || machine.now < session.deadline) return;
  endWaitsOf(machine, session, OutcomeCode.SessionExpired, 'settled session with');
  for (const lease of machine.leasesOfSession(session)) {
    machine.note('settled session with a lease');
    settleLease(machine, lease);
  }
  machine.note('settled session');
  endSession(machine, session, 'expired');
}

/** A live session that its client closes or an operator ends. What was dead ended by itself. */
export function endSessionEarly(
  machine: NaiveMachine,
  session: SessionRecord,
  how: 'closed' | 'expelled',
  isUnfinished = false,
): void {
  const isClosed = how === 'closed';
  const code = isClosed ? OutcomeCode.Cancelled : OutcomeCode.SessionExpired;
  endWaitsOf(machine, session, code, `${how} over`);
  for (const lease of machine.leasesOfSession(session)) {
    const isDead = settleLease(machine, lease);
    machine.note(`${how} over a ${isDead ? 'dead ' : ''}lease`);
    const cause = isClosed ? LeaseEnd.SessionClosed : LeaseEnd.Forced;
    if (!isDead) endLease(machine, lease, cause, isUnfinished);
    handOver(machine);
  }
  endSession(machine, session, isClosed ? 'closed' : 'expired');
}

function deleteIdleLocks(machine: NaiveMachine): void {
  const excess = Math.max(0, machine.idle.length - machine.settings.idleLocksMax);
  for (const lock of machine.idle.splice(0, excess)) {
    machine.note('idle lock deleted');
    machine.locks = without(machine.locks, lock);
    machine.sharedFloor = Math.max(machine.sharedFloor, lock.lastRevision);
  }
}

/** Frees the first of what is `overdue` and hands over, as often as one sweep may. */
function sweepEach<T>(
  machine: NaiveMachine,
  what: string,
  overdue: () => T[],
  free: (item: T) => void,
): void {
  for (let count = 0; count <= machine.settings.expiriesPerEntryMax; count += 1) {
    const [first] = overdue();
    if (first === undefined) return;
    const isOver = count === machine.settings.expiriesPerEntryMax;
    machine.note(isOver ? `sweep of ${what} bounded` : `swept ${what}`);
    if (!isOver) free(first);
    handOver(machine);
  }
}

/** In the order of their first waiters, and of the names of a set. */
function reservedLocks(machine: NaiveMachine): LockRecord[] {
  if (machine.isInGrace || !machine.locks.some(({ isReserved }) => isReserved)) return [];
  const locks = machine.waits.flatMap(({ names }) => names.map((name) => machine.findLock(name)));
  return locks.filter((lock): lock is LockRecord => lock?.isReserved === true);
}

function overdueSessions(machine: NaiveMachine): SessionRecord[] {
  const overdue = machine.sessions
    .filter((session) => session.state === 'live' && machine.now >= session.deadline)
    .sort((a, b) => a.deadline - b.deadline || a.number - b.number);
  const stop = overdue.findIndex((session) => {
    return machine.leasesOfSession(session).length + machine.waitsOfSession(session).length > 0;
  });
  if (stop === -1) return overdue;
  machine.note('sweep of sessions stopped at one that still has something');
  return overdue.slice(0, stop);
}

function sweepResults(machine: NaiveMachine): void {
  const { now, free, settings } = machine;
  const results = [...free]
    .filter(([, record]) => now >= record.deadAt)
    .sort(([, a], [, b]) => a.deadAt - b.deadAt);
  const left = () => results.filter(([key]) => free.has(key));
  sweepEach(machine, 'result', left, ([key]) => free.delete(key));
  const ended = machine.sessions
    .filter((session) => session.state !== 'live' && now >= session.deadAt)
    .sort((a, b) => a.deadAt - b.deadAt || a.number - b.number);
  let freed = 0;
  for (const session of ended) {
    const isOver = freed >= settings.expiriesPerEntryMax;
    machine.note(isOver ? 'sweep of ended session bounded' : 'swept ended session');
    if (isOver) break;
    // A session goes whole, and counts for each result that goes with it.
    freed += 1 + session.table.size;
    machine.sessions = without(machine.sessions, session);
  }
}

/** The part of an entry before its commands. */
export function sweep(machine: NaiveMachine): void {
  const { now } = machine;
  deleteIdleLocks(machine);
  const takers = () =>
    [...machine.leases, ...machine.delays]
      .map((taker) => ({ taker, end: 'until' in taker ? taker.until : leaseDeadline(taker) }))
      .filter(({ end }) => now >= end)
      .sort((a, b) => a.end - b.end || a.taker.token - b.taker.token);
  sweepEach(machine, 'lease', takers, ({ taker }) => {
    if ('until' in taker) endDelay(machine, taker, LeaseEnd.Expired);
    else expireLease(machine, taker);
  });
  const waits = () =>
    machine.waits
      .filter((wait) => now >= waitDeadline(wait))
      .sort((a, b) => waitDeadline(a) - waitDeadline(b) || a.place - b.place);
  sweepEach(machine, 'wait', waits, (wait) => leaveDead(machine, wait));
  const reserved = () => reservedLocks(machine);
  sweepEach(machine, 'reserved lock', reserved, (lock) => releaseReserved(machine, lock));
  const sessions = () => overdueSessions(machine);
  sweepEach(machine, 'session', sessions, (session) => endSession(machine, session, 'expired'));
  sweepResults(machine);
}
