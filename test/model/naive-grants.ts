/** Grants, queues, the ends of leases, and the hand-over in the naive machine. */

import { CommandKind } from '../../src/schema/commands.js';
import { OutcomeCode } from '../../src/schema/errors.js';
import { EventKind, LeaseEnd } from '../../src/schema/events.js';
import { Mode } from '../../src/schema/primitives.js';
import { type ModelOptions, type ModelOutcome, outcomeOf } from './model-types.js';
import type { EventFields, NaiveMachine } from './naive-machine.js';
import {
  type Claim,
  type DelayRecord,
  isTimedOut,
  type LeaseRecord,
  type LockRecord,
  leaseDeadline,
  type RequestRecord,
  type SessionRecord,
  type WaitRecord,
  waitCarriedUntil,
  waitDeadline,
} from './naive-records.js';

/** What a lease is granted with. */
export type Asked = Claim & Pick<LeaseRecord, 'session' | 'ttlMs' | 'metadata'>;

const EXPIRIES: readonly number[] = [LeaseEnd.Expired, LeaseEnd.SessionExpired, LeaseEnd.MaxHold];

export function without<T>(items: T[], item: T): T[] {
  return items.filter((other) => other !== item);
}

/** When a free-form result that became final now is dead. */
export function freeResultDeadAt(machine: NaiveMachine, request: RequestRecord): number {
  return Math.max(machine.now + machine.settings.resultRetentionMs, request.notAfter);
}

/** Whether a request with these options may stand beside `others` on one lock. */
export function fits({ mode, permits = 0, capacity = 0 }: ModelOptions, others: Claim[]): boolean {
  if (mode === Mode.Shared) return others.every(({ options }) => options.mode === Mode.Shared);
  if (mode !== Mode.Semaphore) return others.length === 0;
  const taken = others.reduce((sum, { options }) => sum + (options.permits ?? 0), permits);
  return taken <= capacity && others.every(({ options }) => taken <= (options.capacity ?? 0));
}

/** The capacity that a lock with these holders and delays, and these waiters, shows. */
export function shownCapacity(takers: Claim[], waiters: Claim[]): number {
  const stated = (takers.length > 0 ? takers : waiters.slice(0, 1)).map(({ options }) => options);
  return stated.length === 0 ? 0 : Math.min(...stated.map(({ capacity = 0 }) => capacity));
}

/** Token, since, deadline, principal and metadata. A delay has no token, and nobody has nothing. */
export function holderFields(taker: LeaseRecord | DelayRecord | undefined): Partial<ModelOutcome> {
  if (taker === undefined) return {};
  return {
    token: 'until' in taker ? 0 : taker.token,
    deadline: 'until' in taker ? taker.until : leaseDeadline(taker),
    holderSince: taker.granted,
    holderPrincipal: taker.principal,
    blob: taker.metadata ?? '',
  };
}

/** The lock, which is created if need be, and is not idle. */
function useLock(machine: NaiveMachine, name: string): LockRecord {
  let lock = machine.findLock(name);
  if (lock === undefined) {
    lock = { name, lastRevision: machine.sharedFloor, isReserved: false };
    machine.locks.push(lock);
  }
  if (machine.idle.includes(lock)) machine.idle = without(machine.idle, lock);
  return lock;
}

const QUEUE_EVENTS: readonly number[] = [
  EventKind.Queued,
  EventKind.Left,
  EventKind.YieldRequested,
];

/** Emits an event for each name of a claim, and returns the first revision. */
export function emitAll(
  machine: NaiveMachine,
  kind: number,
  { names, principal, options }: Claim,
  fields: EventFields,
): number {
  const first = machine.revision + 1;
  for (const name of names) {
    const isStillHeld = kind === EventKind.Ended && machine.holdersOf(name).length > 0;
    const all = { ...fields, options: { ...options, ...fields.options } };
    machine.emit(isStillHeld ? EventKind.ShareEnded : kind, { name, principal }, all);
    const lock = useLock(machine, name);
    if (!QUEUE_EVENTS.includes(kind)) lock.lastRevision = machine.revision;
  }
  return first;
}

/** @param place of the waiter that gets the locks, 0 when nobody waited */
export function grant(machine: NaiveMachine, asked: Asked, place = 0): ModelOutcome {
  const { now } = machine;
  const { names, principal, session, ttlMs, metadata } = asked;
  const token = machine.revision + 1;
  const options = { ...asked.options, asksYield: false };
  const times = { granted: now, floor: 0, ownRenewal: now };
  const lease = { id: token, token, names, principal, session, ttlMs, metadata, options, ...times };
  machine.leases.push(lease);
  machine.issued.push(['lease', token]);
  emitAll(machine, EventKind.Granted, lease, { token, place });
  return outcomeOf({
    kind: CommandKind.Acquire,
    entryTime: now,
    subject: `lease ${token}`,
    token,
    revision: token,
    deadline: leaseDeadline(lease),
    ttlMs,
    holderSince: options.holdMsMax ?? 0,
    holderPrincipal: options.isBestEffort ? 1 : 0,
  });
}

/** Gives a lease the next token. */
export function regrant(machine: NaiveMachine, lease: LeaseRecord): void {
  const options = { previousToken: lease.token };
  lease.token = machine.revision + 1;
  emitAll(machine, EventKind.Granted, lease, { token: lease.token, options });
}

function remember(machine: NaiveMachine, lease: LeaseRecord, how: number, revision: number): void {
  machine.ended.push({ id: lease.id, principal: lease.principal, how, revision });
  machine.forgetEnded();
}

/** A take-over: the lease gets another id, token and session. */
export function moveLease(machine: NaiveMachine, lease: LeaseRecord, session: SessionRecord): void {
  const moved = { ...lease, id: machine.revision + 1, session, metadataOrder: 0 };
  machine.leases = [...without(machine.leases, lease), moved];
  machine.issued.push(['lease', moved.id]);
  regrant(machine, moved);
  remember(machine, lease, LeaseEnd.TakenOver, moved.token);
}

/** Puts a wait at the end of the queue of each of its names, and returns its place. */
export function enqueue(
  machine: NaiveMachine,
  asked: Asked & Pick<WaitRecord, 'waitMs' | 'request'>,
): number {
  const { now } = machine;
  const place = machine.revision + 1;
  machine.waits.push({
    ...asked,
    place,
    queued: now,
    lapse: now + machine.settings.implicitLapseMs,
  });
  emitAll(machine, EventKind.Queued, asked, { place });
  if (asked.options.asksYield) emitAll(machine, EventKind.YieldRequested, asked, { place });
  if (machine.isInGrace) for (const name of asked.names) useLock(machine, name).isReserved = true;
  return place;
}

/** Ends a lease and marks its locks. Returns the revision of the end. */
export function endLease(
  machine: NaiveMachine,
  lease: LeaseRecord,
  cause: number,
  isUnfinished = false,
): number {
  const { now } = machine;
  const { names, principal, options, token, granted, metadata } = lease;
  const lockDelayMs = EXPIRIES.includes(cause) || isUnfinished ? (options.lockDelayMs ?? 0) : 0;
  if (isUnfinished && lockDelayMs > 0)
    machine.note(`unfinished ${cause === LeaseEnd.Released ? 'release' : 'close'}`);
  const until = Math.max(granted + (options.holdMsMin ?? 0), now + lockDelayMs);
  const isDelayed = cause !== LeaseEnd.Forced && until > now;
  machine.leases = without(machine.leases, lease);
  if (isDelayed) {
    machine.note(`delay by ${until === now + lockDelayMs ? 'lock delay' : 'minimum hold'}`);
    const { owner: _, holdMsMax: __, ...kept } = options;
    machine.delays.push({ names, principal, options: kept, token, granted, until, metadata });
  }
  const fields = { token, cause, options: { unavailableUntil: isDelayed ? until : 0 } };
  const revision = emitAll(machine, EventKind.Ended, lease, fields);
  remember(machine, lease, cause, revision);
  machine.locksToGrant.push(...names);
  return revision;
}

export function endDelay(machine: NaiveMachine, delay: DelayRecord, cause: number): void {
  machine.delays = without(machine.delays, delay);
  emitAll(machine, EventKind.DelayEnded, delay, { token: delay.token, cause });
  machine.locksToGrant.push(...delay.names);
}

function finishWait(machine: NaiveMachine, wait: WaitRecord, outcome: ModelOutcome): void {
  machine.waits = without(machine.waits, wait);
  wait.request.state = 'final';
  wait.request.outcome = outcome;
  wait.request.deadAt = freeResultDeadAt(machine, wait.request);
  machine.completions.push({ place: wait.place, outcome });
  machine.locksToGrant.push(...wait.names);
}

/** The waiter leaves without a grant, and marks its locks. */
export function leave(machine: NaiveMachine, wait: WaitRecord, code: number): void {
  const revision = emitAll(machine, EventKind.Left, wait, { place: wait.place, cause: code });
  const kind = CommandKind.Acquire;
  finishWait(machine, wait, outcomeOf({ code, kind, entryTime: machine.now, revision }));
  for (const name of wait.names) {
    const lock = machine.findLock(name);
    if (!lock?.isReserved || machine.waitersOf(name).length > 0) continue;
    lock.isReserved = false;
    machine.idle.push(lock);
  }
}

export function leaveDead(machine: NaiveMachine, wait: WaitRecord): void {
  if (wait.queued + wait.waitMs === waitCarriedUntil(wait)) machine.note('wait ended on a tie');
  leave(machine, wait, isTimedOut(wait) ? OutcomeCode.WaitTimeout : OutcomeCode.SessionExpired);
}

/** It is first in all its queues and fits all its locks, none of which is reserved. */
export function isEligible(machine: NaiveMachine, wait: WaitRecord): boolean {
  return wait.names.every((name) => {
    if (machine.findLock(name)?.isReserved || machine.waitersOf(name)[0] !== wait) return false;
    return fits(wait.options, machine.takersOf(name));
  });
}

function takeMark(machine: NaiveMachine, name: string): void {
  const lock = machine.findLock(name);
  if (lock === undefined || lock.isReserved || machine.idle.includes(lock)) return;
  const takers = machine.takersOf(name);
  if (takers.some(({ options }) => !options.mode)) return;
  const [wait] = machine.waitersOf(name);
  if (wait === undefined) {
    if (takers.length === 0) machine.idle.push(lock);
  } else if (machine.now >= waitDeadline(wait)) {
    machine.note('hand-over passes a dead waiter');
    leaveDead(machine, wait);
  } else if (isEligible(machine, wait)) {
    if (machine.ruleFor(name) !== undefined) machine.note('hand-over of a disabled name');
    machine.note(
      wait.session === null ? 'hand-over to an implicit wait' : 'hand-over in a session',
    );
    if (takers.length > 0) machine.note(`hand-over beside others in mode ${wait.options.mode}`);
    if (wait.names.length > 1) machine.note('hand-over to a set');
    finishWait(machine, wait, grant(machine, wait, wait.place));
  }
}

/** Takes the marks first in, first out, until none is left. */
export function handOver(machine: NaiveMachine): void {
  for (
    let name = machine.locksToGrant.shift();
    name !== undefined;
    name = machine.locksToGrant.shift()
  ) {
    takeMark(machine, name);
  }
}
