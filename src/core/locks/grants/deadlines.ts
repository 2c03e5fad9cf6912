/** When a lease or a wait is dead, and why (docs/reference/semantics.md). Both take a primary. */
import { OutcomeCode } from '../../../schema/errors.js';
import { LeaseEnd } from '../../../schema/events.js';
import type { MachineState } from '../machine-state.js';
import { NONE } from '../tables/table.js';

/** The cluster time at which the lease expires, or the delay ends. */
export function leaseDeadline(state: MachineState, lease: number): number {
  const { leases } = state;
  const deadline = renewedDeadline(state, lease);
  const holdMsMax = leases.holdMsMax[lease] as number;
  if (holdMsMax === 0) return deadline;
  return Math.min(deadline, (leases.grantedAt[lease] as number) + holdMsMax);
}

function renewedDeadline(state: MachineState, lease: number): number {
  const leases = state.leases;
  const session = leases.session[lease] as number;
  const renewedAt = leases.renewedAt(lease);
  const ttlMs = leases.ttlMs[lease] as number;
  const floor = leases.deadlineFloor[lease] as number;
  if (session === NONE) return Math.max(floor, renewedAt + ttlMs);
  const sessions = state.sessions;
  const kept = Math.max(renewedAt, sessions.renewedAt[session] as number);
  return Math.min(sessions.deadline[session] as number, Math.max(floor, kept + ttlMs));
}

/** The LeaseEnd of a lease that is past its deadline. */
export function overdueCause({ leases, sessions, now }: MachineState, lease: number): number {
  const session = leases.session[lease] as number;
  if (session !== NONE && now >= (sessions.deadline[session] as number)) {
    return LeaseEnd.SessionExpired;
  }
  const holdMsMax = leases.holdMsMax[lease] as number;
  const isHeldOut = holdMsMax !== 0 && now >= (leases.grantedAt[lease] as number) + holdMsMax;
  return isHeldOut ? LeaseEnd.MaxHold : LeaseEnd.Expired;
}

/** The deadline of the wait's session, explicit or implicit. */
function waitSessionDeadline(state: MachineState, wait: number): number {
  const session = state.waits.session[wait] as number;
  if (session !== NONE) return state.sessions.deadline[session] as number;
  return state.waits.keptUntil[wait] as number;
}

/** The earlier of the wait's own deadline and its session's. */
export function waitDeadline(state: MachineState, wait: number): number {
  return Math.min(state.waits.until[wait] as number, waitSessionDeadline(state, wait));
}

/** The result code of an expired wait. */
export function deathOf(state: MachineState, wait: number): number {
  const until = state.waits.until[wait] as number;
  return until <= waitSessionDeadline(state, wait)
    ? OutcomeCode.WaitTimeout
    : OutcomeCode.SessionExpired;
}
