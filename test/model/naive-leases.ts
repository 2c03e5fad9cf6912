/** The commands that name a lease, in the naive machine: renew, release, upgrade and downgrade. */

import { CommandKind } from '../../src/schema/commands.js';
import { OutcomeCode } from '../../src/schema/errors.js';
import { EventKind, LeaseEnd } from '../../src/schema/events.js';
import { FEATURE_LEVEL_PRIMITIVES, Mode } from '../../src/schema/primitives.js';
import type { ModelCommand, ModelOutcome } from './model-types.js';
import { mayUse } from './naive-access.js';
import { expireLockIfDue, settleLease } from './naive-expiry.js';
import { emitAll, endLease, handOver, holderFields, regrant } from './naive-grants.js';
import type { NaiveMachine } from './naive-machine.js';
import { ttlRange } from './naive-policies.js';
import { type LeaseRecord, leaseDeadline } from './naive-records.js';

type Fields = Partial<ModelOutcome>;

/** STALE_LEASE with how the lease ended; a lease that the caller may not use is unknown. */
function stale(machine: NaiveMachine, command: ModelCommand): Fields {
  const ended = machine.ended.find(({ id, principal }) => {
    return id === command.lease && mayUse(machine, principal, command.principal);
  });
  const code = OutcomeCode.StaleLease;
  if (ended === undefined) return { code };
  return { code, cause: ended.how, revision: ended.revision };
}

/** The live lease that the command names, if it may use it; an overdue one is ended first. */
function findLease(machine: NaiveMachine, command: ModelCommand): LeaseRecord | undefined {
  const found = machine.leases.find(({ id, principal }) => {
    return id === command.lease && mayUse(machine, principal, command.principal);
  });
  return found === undefined || settleLease(machine, found) ? undefined : found;
}

export function renew(machine: NaiveMachine, command: ModelCommand): Fields {
  const { now } = machine;
  const { ttlMs, metadata } = command;
  const lease = findLease(machine, command);
  if (lease === undefined) return stale(machine, command);
  if (ttlMs !== undefined) {
    const { least, greatest } = ttlRange(machine, lease.names, lease.token);
    const isOwn = ttlMs === lease.ttlMs && machine.featureLevel >= FEATURE_LEVEL_PRIMITIVES;
    if (ttlMs < least || ttlMs > greatest) {
      if (!isOwn) return { code: OutcomeCode.BadRequest, blob: 'ttl_ms' };
      machine.note('its own TTL passes outside the range');
    }
    if (ttlMs !== lease.ttlMs) lease.floor = leaseDeadline(lease);
    if (lease.floor > now + ttlMs) machine.note('a shorter TTL kept the deadline');
    lease.ttlMs = ttlMs;
  }
  const { metadataOrder = lease.metadataOrder ?? 0 } = command;
  if (metadata !== undefined && metadataOrder < (lease.metadataOrder ?? 0)) {
    machine.note('late metadata is left out');
  } else if (metadata !== undefined) Object.assign(lease, { metadata, metadataOrder });
  lease.ownRenewal = now;
  return { deadline: leaseDeadline(lease), ttlMs: lease.ttlMs, token: lease.token };
}

export function release(machine: NaiveMachine, command: ModelCommand): Fields {
  const lease = findLease(machine, command);
  if (lease !== undefined) {
    if (command.unused) {
      const { holdMsMin, ...others } = lease.options;
      if (holdMsMin) machine.note('an unused lease had a minimum hold');
      lease.options = others;
    }
    const revision = endLease(machine, lease, LeaseEnd.Released, command.unfinished);
    handOver(machine);
    return { revision };
  }
  const refusal = stale(machine, command);
  if (refusal.cause !== LeaseEnd.Released) return refusal;
  return { revision: refusal.revision ?? 0, replay: true };
}

function upgrade(machine: NaiveMachine, lease: LeaseRecord): Fields {
  for (const name of lease.names) expireLockIfDue(machine, name);
  for (const [index, name] of lease.names.entries()) {
    const other = machine.takersOf(name).find((taker) => taker !== lease);
    if (other === undefined) continue;
    return { code: OutcomeCode.LockBusy, cause: index, ...holderFields(other) };
  }
  const isAwaited = lease.names.some((name) => machine.waitersOf(name).length > 0);
  machine.note(`upgraded ${isAwaited ? 'before waiters' : 'alone'}`);
  lease.options = { ...lease.options, mode: Mode.Exclusive };
  regrant(machine, lease);
  return { token: lease.token, revision: lease.token };
}

function downgrade(machine: NaiveMachine, lease: LeaseRecord): Fields {
  const { token } = lease;
  const held = machine.leases.length;
  lease.options = { ...lease.options, mode: Mode.Shared };
  const revision = emitAll(machine, EventKind.Downgraded, lease, { token });
  machine.locksToGrant.push(...lease.names);
  handOver(machine);
  if (machine.leases.length > held) machine.note('a downgrade let readers in');
  return { token, revision };
}

/** Upgrade and Downgrade. */
export function convert(machine: NaiveMachine, command: ModelCommand): Fields {
  const lease = findLease(machine, command);
  if (lease === undefined) return stale(machine, command);
  const { mode, capacity = 0 } = lease.options;
  if (mode === Mode.Semaphore) return { code: OutcomeCode.ModeMismatch, ttlMs: capacity };
  const isUpgrade = command.kind === CommandKind.Upgrade;
  if (isUpgrade === (mode === Mode.Exclusive)) {
    machine.note('a lease had that mode already');
    return { token: lease.token };
  }
  if ((command.token ?? lease.token) !== lease.token) {
    return { code: OutcomeCode.Conflict, ...holderFields(lease) };
  }
  return isUpgrade ? upgrade(machine, lease) : downgrade(machine, lease);
}
