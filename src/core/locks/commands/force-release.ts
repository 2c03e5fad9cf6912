/**
 * Ends the named lease of a lock, or all its leases and delays, and hands over in the same entry.
 * The revision of the first end is the barrier token: above every earlier token, and below the
 * next.
 */

import { OutcomeCode } from '../../../schema/errors.js';
import { LeaseEnd } from '../../../schema/events.js';
import type { Command } from '../command.js';
import { endLease, expireLockIfDue, handOver } from '../grants/hand-over.js';
import { firstClaim, holderWithToken } from '../grants/holders.js';
import { endClaim } from '../grants/lease-rules.js';
import type { Job } from '../jobs.js';
import type { MachineState } from '../machine-state.js';
import type { Outcome } from '../outcome.js';
import { lastRevisionOf } from '../shards/routing.js';
import { NONE } from '../tables/table.js';
import { showHolder } from './busy.js';

export function forceRelease(state: MachineState, command: Command, outcome: Outcome): void {
  const { locks } = state;
  const lock = locks.find(command.bytes, command.nameOffset, command.nameBytes);
  if (lock !== NONE) expireLockIfDue(state, lock);
  const isNamed = command.token !== -1 || command.hasLease;
  const first = lock === NONE ? NONE : firstClaim(state, lock);
  const meant = isNamed && first !== NONE ? namedHolder(state, command, lock) : first;
  if (meant === NONE) {
    if (first !== NONE && !state.leases.isDelay(first)) showHolder(state, first, outcome);
    outcome.code = OutcomeCode.Conflict;
    const { bytes, nameOffset, nameBytes } = command;
    outcome.revision = lastRevisionOf(state, lock, bytes, nameOffset, nameBytes);
    return;
  }
  showHolder(state, meant, outcome);
  outcome.revision = state.revision + 1;
  if (isNamed) endLease(state, meant, LeaseEnd.Forced);
  else state.jobs.after(endAllClaims(state, lock));
}

/** The holder that matches the command's lease id and token, where given; else NONE. */
function namedHolder(state: MachineState, command: Command, lock: number): number {
  const { leases } = state;
  if (!command.hasLease) return holderWithToken(state, lock, command.token);
  const lease = leases.find(command.lease0, command.lease1, command.lease2, command.lease3);
  if (lease === NONE || !leases.locksOf(lease).includes(lock)) return NONE;
  return command.token === -1 || command.token === leases.token[lease] ? lease : NONE;
}

function* endAllClaims(state: MachineState, lock: number): Job {
  for (let claim = firstClaim(state, lock); claim !== NONE; claim = firstClaim(state, lock)) {
    endClaim(state, claim, LeaseEnd.Forced);
    yield;
  }
  handOver(state);
}
