/**
 * Read-only views of the naive machine: lookups, and its logical state as text. Like the digest,
 * the text covers records and counters, but no stamp or table order.
 */

import { Mode } from '../../src/schema/primitives.js';
import {
  compactOptions,
  type ModelCommand,
  type ModelLookup,
  type ModelUse,
  outcomeOf,
} from './model-types.js';
import { mayUse } from './naive-access.js';
import { shownCapacity } from './naive-grants.js';
import type { NaiveMachine } from './naive-machine.js';
import {
  accessText,
  leaseDeadline,
  type RequestRecord,
  type SessionRecord,
  waitDeadline,
} from './naive-records.js';
import { keyOfFree } from './naive-requests.js';

/** Below this feature level no digest tells of a session's mark. */
const MARK_LEVEL = 3;

function sessionState(session: SessionRecord, featureLevel: number): unknown {
  const table = [...session.table].sort(([a], [b]) => a - b);
  return { ...session, table, mark: featureLevel < MARK_LEVEL ? 0 : session.mark };
}

/** Every logical record and counter as one text; equal texts are equal states. */
export function snapshotOf(machine: NaiveMachine): string {
  const { settings, revision, sharedFloor, sessionsOpened, ended, featureLevel } = machine;
  const byName = [...machine.locks].sort((a, b) => (a.name < b.name ? -1 : 1));
  const leases = machine.leases
    .map((lease) => ({ ...lease, session: lease.session?.number }))
    .sort((a, b) => a.token - b.token);
  const waits = machine.waits
    .map((wait) => ({ ...wait, session: wait.session?.number, request: undefined }))
    .sort((a, b) => a.place - b.place);
  const sessions = [...machine.sessions]
    .sort((a, b) => a.number - b.number)
    .map((session) => sessionState(session, featureLevel));
  const free = [...machine.free].sort(([a], [b]) => (a < b ? -1 : 1));
  const rules = [...machine.rules].sort((a, b) => a.revision - b.revision);
  const counters = { settings, revision, sharedFloor, sessionsOpened, featureLevel };
  const access = accessText(machine.access);
  const records = [byName, leases, machine.delays, waits, sessions, free, ended];
  return JSON.stringify([counters, records, rules, machine.policies, access]);
}

/** What a read of `name` shows of its primitives. Only its lists omit what is dead. */
export function useOf(machine: NaiveMachine, name: string): ModelUse {
  const { now } = machine;
  const [takers, waiters] = [machine.takersOf(name), machine.waitersOf(name)];
  const holders = machine.holdersOf(name).filter((lease) => leaseDeadline(lease) > now);
  const alive = waiters.filter((wait) => waitDeadline(wait) > now);
  const capacity = shownCapacity(takers, waiters);
  const isYieldRequested = waiters.some(({ options }) => options.asksYield);
  const isPlain = !isYieldRequested && takers.every(({ options }) => !compactOptions(options));
  return {
    holders: holders.map((lease) => [
      lease.token,
      leaseDeadline(lease),
      compactOptions(lease.options),
    ]),
    waiters: alive.map(({ place, options }) => [place, compactOptions(options)]),
    mode: capacity > 0 ? Mode.Semaphore : (takers[0]?.options.mode ?? Mode.Exclusive),
    capacity,
    holderCount: isPlain ? holders.length : machine.holdersOf(name).length,
    permitsTaken: takers.reduce((sum, { options }) => sum + (options.permits ?? 0), 0),
    unavailableUntil: machine.delaysOf(name)[0]?.until ?? 0,
    isYieldRequested,
  };
}

function lookUpRecord(record: RequestRecord): ModelLookup {
  if (record.state === 'acknowledged') return { state: 'forgotten', outcome: outcomeOf({}) };
  const state = record.state === 'pending' ? 'queued' : 'done';
  return { state, outcome: { ...record.outcome, ahead: 0, replay: true } };
}

/** What a lookup of the request id of `command` says at the last stamp. Ends nothing overdue. */
export function lookUp(machine: NaiveMachine, command: ModelCommand): ModelLookup {
  const { request, principal } = command;
  const unknown: ModelLookup = { state: 'unknown', outcome: outcomeOf({}) };
  if (request.kind === 'none') return unknown;
  if (request.kind === 'free') {
    const record = machine.free.get(keyOfFree(principal, request.id));
    return record === undefined || machine.now >= record.deadAt ? unknown : lookUpRecord(record);
  }
  const session = machine.sessions.find(({ number }) => number === command.session);
  if (session === undefined || !mayUse(machine, session.principal, principal)) return unknown;
  if (session.state !== 'live' && machine.now >= session.deadAt) return unknown;
  const record = session.table.get(request.sequence);
  if (record !== undefined) return lookUpRecord(record);
  return request.sequence <= session.floor
    ? { state: 'forgotten', outcome: outcomeOf({}) }
    : unknown;
}
