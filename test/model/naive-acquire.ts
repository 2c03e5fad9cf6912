/** The checks of an acquire, in order, in the naive machine (test/model/README.md). */

import { WAIT_UNLIMITED_MS } from '../../src/limits.js';
import { OutcomeCode } from '../../src/schema/errors.js';
import {
  FEATURE_LEVEL_PRIMITIVES,
  FEATURE_LEVEL_UNLIMITED_WAITS,
  Mode,
} from '../../src/schema/primitives.js';
import type { ModelCommand, ModelOptions, ModelOutcome } from './model-types.js';
import { isDeadlock } from './naive-deadlock.js';
import { expireLockIfDue } from './naive-expiry.js';
import { type Asked, enqueue, fits, grant, holderFields, shownCapacity } from './naive-grants.js';
import { isRevoked } from './naive-identity.js';
import type { NaiveMachine } from './naive-machine.js';
import { leastLimit, policyOf, ttlRange } from './naive-policies.js';
import type { DisabledRule, RequestRecord } from './naive-records.js';
import { findSession } from './naive-requests.js';

type Fields = Partial<ModelOutcome>;
type Names = readonly string[];

const CAPACITY_MAX = 1_000_000;
const NONE = Number.POSITIVE_INFINITY;

/** The first field that is true. */
function firstOf(faults: Record<string, boolean | undefined>): string | undefined {
  return Object.keys(faults).find((field) => faults[field]);
}

function unsupportedField(command: ModelCommand): string | undefined {
  return firstOf({
    mode: (command.mode ?? Mode.Exclusive) !== Mode.Exclusive,
    permits: command.permits !== undefined,
    capacity: command.capacity !== undefined,
    owner: command.owner !== undefined,
    lock_delay_ms: command.lockDelayMs !== undefined,
    hold_ms_max: command.holdMsMax !== undefined,
  });
}

function modeFault(command: ModelCommand, names: Names): string | undefined {
  const { mode = Mode.Exclusive, capacity = 0, permits = 1 } = command;
  if (mode !== Mode.Semaphore) {
    return firstOf({
      mode: mode > Mode.Semaphore,
      permits: command.permits !== undefined,
      capacity: command.capacity !== undefined,
      more_names: new Set(names).size < names.length,
    });
  }
  return firstOf({
    capacity: capacity < 1 || capacity > CAPACITY_MAX,
    permits: permits < 1 || permits > capacity,
    more_names: names.length > 1,
  });
}

function ttlOf(machine: NaiveMachine, command: ModelCommand, names: Names): number {
  const { least, greatest } = ttlRange(machine, names);
  const ofPolicies = leastLimit(machine, names, 'ttlMsDefault');
  const byDefault = ofPolicies === NONE ? machine.settings.leaseTtlMsDefault : ofPolicies;
  return command.ttlMs ?? Math.min(greatest, Math.max(least, byDefault));
}

function holdMsMaxOf(machine: NaiveMachine, command: ModelCommand, names: Names): number {
  return Math.min(command.holdMsMax ?? NONE, leastLimit(machine, names, 'holdMsMax'));
}

function isUnlimited(machine: NaiveMachine, { waitMs }: ModelCommand): boolean {
  return waitMs === WAIT_UNLIMITED_MS && machine.featureLevel >= FEATURE_LEVEL_UNLIMITED_WAITS;
}

/** The first field that is refused, which the parameters, settings and policies decide. */
function faultOf(machine: NaiveMachine, command: ModelCommand, names: Names): string | undefined {
  const { waitMsGreatest, leaseTtlMsGreatest } = machine.settings;
  const { waitMs = 0, lockDelayMs = 0, holdMsMax = 1, holdMsMin = 0 } = command;
  const { least, greatest } = ttlRange(machine, names);
  const [ttlMs, hold] = [ttlOf(machine, command, names), holdMsMaxOf(machine, command, names)];
  const isEarly = machine.featureLevel < FEATURE_LEVEL_PRIMITIVES;
  return (
    (isEarly ? unsupportedField(command) : modeFault(command, names)) ??
    firstOf({
      ttl_ms: ttlMs < least || ttlMs > greatest,
      wait_ms: waitMs > waitMsGreatest && !isUnlimited(machine, command),
      expected_revision: command.expectedRevision !== undefined && waitMs > 0,
      ask_yield: command.askYield && waitMs === 0,
      lock_delay_ms: lockDelayMs > leaseTtlMsGreatest,
      hold_ms_max: holdMsMax < 1 || holdMsMax >= 2 ** 32,
      hold_ms_min: holdMsMin > leaseTtlMsGreatest,
    }) ??
    firstOf({
      lock_delay_ms: lockDelayMs > leastLimit(machine, names, 'lockDelayMsMax'),
      hold_ms_min: holdMsMin > Math.min(leastLimit(machine, names, 'holdMsMinMax'), hold),
      accepts_hold_max: hold !== NONE && !command.acceptsHoldMax,
    })
  );
}

function optionsOf(machine: NaiveMachine, command: ModelCommand, names: Names): ModelOptions {
  const { mode = Mode.Exclusive, owner, capacity = 0, lockDelayMs = 0, holdMsMin = 0 } = command;
  const hold = holdMsMaxOf(machine, command, names);
  return {
    ...{ mode, capacity, lockDelayMs, holdMsMin, setSize: names.length },
    ...(owner === undefined ? {} : { owner }),
    permits: mode === Mode.Semaphore ? (command.permits ?? 1) : 0,
    holdMsMax: hold === NONE ? 0 : hold,
    asksYield: command.askYield ?? false,
    isBestEffort: names.some((name) => policyOf(machine, name)?.fencing === 'best-effort'),
  };
}

/** Which kind of rule covers a name, and whether one covers it that is not the one told. */
function noteRule(machine: NaiveMachine, name: string, rule: DisabledRule): void {
  const prefix = rule.name === '' ? 'the empty prefix' : 'a prefix';
  machine.note(`covered by ${rule.isPrefix ? prefix : 'its name'}`);
  const covering = machine.rules.filter(
    (other) => other.name === name || (other.isPrefix && name.startsWith(other.name)),
  );
  if (covering.length > 1) machine.note('covered by several rules');
}

/** Steps 5 and 6. */
function refusal(machine: NaiveMachine, asked: Asked, expected = NONE): Fields | undefined {
  const { names, principal, options } = asked;
  const owned = [...machine.leases, ...machine.delays, ...machine.waits]
    .filter((claim) => claim.principal === principal)
    .flatMap((claim) => claim.names);
  if (owned.length + names.length > machine.settings.leasesPerPrincipalMax) {
    return { code: OutcomeCode.Limit, blob: 'leases' };
  }
  for (const name of names) {
    const rule = machine.ruleFor(name);
    if (rule === undefined) continue;
    noteRule(machine, name, rule);
    return { code: OutcomeCode.Disabled, revision: rule.revision };
  }
  for (const name of names) expireLockIfDue(machine, name);
  for (const name of names) {
    const revision = machine.lastRevisionOf(name);
    const isDeleted = machine.findLock(name) === undefined && revision > 0;
    if (expected !== NONE && isDeleted) machine.note('expected revision against F');
    if (revision > expected) return { code: OutcomeCode.Conflict, revision };
  }
  for (const [cause, name] of names.entries()) {
    const [takers, waiters] = [machine.takersOf(name), machine.waitersOf(name)];
    const capacity = shownCapacity(takers, waiters);
    if (takers.length + waiters.length === 0 || capacity === options.capacity) continue;
    if (!capacity || !options.capacity || machine.featureLevel < 13) {
      return { code: OutcomeCode.ModeMismatch, ttlMs: capacity, cause };
    }
    machine.note('a semaphore with two capacities');
  }
  return undefined;
}

function busy(machine: NaiveMachine, names: Names, index: number): Fields {
  const [taker] = machine.takersOf(names[index] ?? '');
  if (index > 0) machine.note('busy at a later name of a set');
  if (taker === undefined && !machine.isInGrace) machine.note('busy for a waiter alone');
  if (taker !== undefined && 'until' in taker) machine.note('busy for a delay');
  const deadline = machine.isInGrace ? machine.grantsFrom : 0;
  return { code: OutcomeCode.LockBusy, cause: index, deadline, ...holderFields(taker) };
}

export function acquire(
  machine: NaiveMachine,
  command: ModelCommand,
  request: RequestRecord,
): Fields {
  const { principal, metadata } = command;
  const names = [command.name ?? '', ...(command.moreNames ?? [])];
  const session = command.session === undefined ? null : findSession(machine, command);
  if (session !== null && session?.state !== 'live') return { code: OutcomeCode.SessionExpired };
  const field = faultOf(machine, command, names);
  if (field !== undefined) return { code: OutcomeCode.BadRequest, blob: field };
  const [ttlMs, options] = [ttlOf(machine, command, names), optionsOf(machine, command, names)];
  const asked = { names, principal, session, ttlMs, metadata, options };
  const refused = refusal(machine, asked, command.expectedRevision);
  if (refused !== undefined) return refused;
  const queues = names.map((name) => machine.waitersOf(name).length);
  const index = names.findIndex((name, at) => {
    return queues[at] !== 0 || !fits(options, machine.takersOf(name));
  });
  if (index === -1 && !machine.isInGrace) return grant(machine, asked);
  const askedMs = isUnlimited(machine, command) ? 2 ** 48 : (command.waitMs ?? 0);
  const waitMs = Math.min(askedMs, leastLimit(machine, names, 'waitMsMax'));
  if (waitMs < askedMs) machine.note('a policy cut the wait');
  if (waitMs === 0) return busy(machine, names, Math.max(0, index));
  if (isRevoked(machine, asked)) return { code: OutcomeCode.Forbidden };
  const isFull = names.some((name, at) => {
    const most = leastLimit(machine, [name], 'waitersMax');
    if ((queues[at] ?? 0) >= most) machine.note('a policy bounded the queue');
    return (queues[at] ?? 0) >= Math.min(machine.settings.waitersPerLockMax, most);
  });
  if (isFull) return { code: OutcomeCode.Limit, blob: 'waiters' };
  if (isDeadlock(machine, asked)) {
    machine.note(`deadlock of ${names.length > 1 ? 'a set' : 'one lock'} in mode ${options.mode}`);
    return { code: OutcomeCode.Deadlock };
  }
  const revision = enqueue(machine, { ...asked, waitMs, request });
  return { code: OutcomeCode.Queued, revision, ahead: Math.max(...queues) };
}
