/** The renew and release commands (I4). A lease of another principal is treated as unknown. */

import { assert } from '../../../collections/assert.js';
import { OutcomeCode } from '../../../schema/errors.js';
import { LeaseEnd } from '../../../schema/events.js';
import { FEATURE_LEVEL_PRIMITIVES } from '../../../schema/primitives.js';
import { ErrorReason } from '../../../schema/reasons.js';
import { ttlMessage, ttlRangeOf } from '../access/policy-rules.js';
import type { Command } from '../command.js';
import { answerKnown, refuseField } from '../dedup/requests.js';
import { storeResult } from '../dedup/storing.js';
import { leaseDeadline } from '../grants/deadlines.js';
import { endLease, endOverdueLease, expireLockIfDue } from '../grants/hand-over.js';
import type { MachineState } from '../machine-state.js';
import type { Outcome } from '../outcome.js';
import { chargeClaim, refundClaim } from '../tables/state-size.js';
import { NONE } from '../tables/table.js';
import { enterSession } from './sessions.js';

/** The live lease that the command names, or NONE. An overdue lease is expired first. */
export function findLive(state: MachineState, command: Command): number {
  const { leases } = state;
  const lease = leases.find(command.lease0, command.lease1, command.lease2, command.lease3);
  if (lease === NONE) return NONE;
  if (!state.access.mayUse(leases.principal[lease] as number, command.principal)) return NONE;
  if (leaseDeadline(state, lease) > state.now) return lease;
  endOverdueLease(state, lease);
  return NONE;
}

export function applyRenew(state: MachineState, command: Command, outcome: Outcome): void {
  const lease = findLive(state, command);
  if (lease === NONE) {
    answerEnded(state, command, outcome);
    return;
  }
  const { leases, now } = state;
  const ttlMs = command.ttlMs === -1 ? (leases.ttlMs[lease] as number) : command.ttlMs;
  if (command.ttlMs !== -1 && refuseTtl(state, lease, ttlMs, outcome)) return;
  const before = leaseDeadline(state, lease);
  leases.digest.touch(lease);
  leases.renewedAfter[lease] = now - (leases.grantedAt[lease] as number);
  if (command.ttlMs !== -1) {
    leases.ttlMs[lease] = ttlMs;
    leases.deadlineFloor[lease] = before;
  }
  if (command.metadataOffset !== -1) replaceMetadata(state, command, lease);
  const deadline = leaseDeadline(state, lease);
  assert(deadline >= before, 'a renewal never shortens a lease');
  leases.deadlines.update(lease, deadline);
  outcome.deadline = deadline;
  outcome.ttlMs = ttlMs;
  outcome.token = leases.token[lease] as number;
}

/** A policy binds only the leases that were granted after it. */
function refuseTtl(state: MachineState, lease: number, ttlMs: number, outcome: Outcome): boolean {
  const { leases, locks, store, access } = state;
  if (ttlMs === leases.ttlMs[lease] && state.featureLevel >= FEATURE_LEVEL_PRIMITIVES) return false;
  const policies = leases.locksOf(lease).map((lock) => {
    const name = locks.name[lock] as number;
    const policy = access.policyOf(store.pageOf(name), store.offsetOf(name), store.lengthOf(name));
    return policy && policy.revision < (leases.token[lease] as number) ? policy : undefined;
  });
  const range = ttlRangeOf(policies, state.settings);
  if (ttlMs >= range[0] && ttlMs <= range[1]) return false;
  refuseField(outcome, OutcomeCode.BadRequest, 'ttl_ms');
  if (policies.some(Boolean)) {
    outcome.message = ttlMessage(ttlMs, range);
    outcome.reason = ErrorReason.Policy;
  }
  return true;
}

function replaceMetadata(state: MachineState, command: Command, lease: number): void {
  const { leases, store } = state;
  if (command.metadataOrder !== -1) {
    // The holder has made a later change, which this late copy must not undo.
    if (command.metadataOrder < (leases.metadataOrder[lease] as number)) return;
    leases.metadataOrder[lease] = command.metadataOrder;
  }
  const old = leases.metadata[lease] as number;
  if (old !== 0) store.release(old);
  leases.metadata[lease] = state.keep(command.bytes, command.metadataOffset, command.metadataBytes);
  refundClaim(state, leases, lease);
  chargeClaim(state, leases, lease);
}

export function applyRelease(state: MachineState, command: Command, outcome: Outcome): void {
  enterSession(state, command);
  if (answerKnown(state, command, outcome, expireLockIfDue)) return;
  const lease = findLive(state, command);
  if (lease !== NONE && command.unused) dropMinimumHold(state, lease);
  if (lease === NONE) answerReleased(state, command, outcome);
  else outcome.revision = endLease(state, lease, LeaseEnd.Released, command.unfinished);
  storeResult(state, command, outcome);
}

function dropMinimumHold({ leases }: MachineState, lease: number): void {
  leases.digest.touch(lease);
  leases.holdMsMin[lease] = 0;
}

/** Releasing a released lease succeeds, whatever the request id (compare etcd#22082). */
function answerReleased(state: MachineState, command: Command, outcome: Outcome): void {
  answerEnded(state, command, outcome);
  if (outcome.cause !== LeaseEnd.Released) return;
  outcome.code = OutcomeCode.Ok;
  outcome.cause = LeaseEnd.Unknown;
  outcome.replay = true;
}

/** Answers STALE_LEASE, with the cause of the lease's end if that is still recorded. */
export function answerEnded(state: MachineState, command: Command, outcome: Outcome): void {
  const { ended } = state;
  const slot = ended.find(command.lease0, command.lease1, command.lease2, command.lease3);
  outcome.code = OutcomeCode.StaleLease;
  if (slot === NONE || !state.access.mayUse(ended.principalOf(slot), command.principal)) return;
  outcome.cause = ended.causeOf(slot);
  outcome.revision = ended.revisionOf(slot);
}
