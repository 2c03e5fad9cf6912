/** Describes who holds a lock, in a refusal or a forced release. */
import { OutcomeCode } from '../../../schema/errors.js';
import { leaseDeadline } from '../grants/deadlines.js';
import type { MachineState } from '../machine-state.js';
import type { Outcome } from '../outcome.js';
import { NONE } from '../tables/table.js';

/**
 * LOCK_BUSY for the name at `nameIndex`. It reports the lease or delay `claim` or, without one, the
 * time at which a restore's grace ends.
 */
export function refuseBusy(
  state: MachineState,
  claim: number,
  nameIndex: number,
  outcome: Outcome,
): void {
  outcome.code = OutcomeCode.LockBusy;
  outcome.nameIndex = nameIndex;
  if (claim === NONE) outcome.deadline = state.now < state.grantsFrom ? state.grantsFrom : 0;
  else showHolder(state, claim, outcome);
}

/** The lease id is withheld, because it permits a release. A delay has the token 0. */
export function showHolder(state: MachineState, claim: number, outcome: Outcome): void {
  const { leases, store } = state;
  outcome.token = leases.isDelay(claim) ? 0 : (leases.token[claim] as number);
  outcome.deadline = leaseDeadline(state, claim);
  outcome.holderSince = leases.grantedAt[claim] as number;
  outcome.holderPrincipal = leases.principal[claim] as number;
  const metadata = leases.metadata[claim] as number;
  if (metadata !== 0) outcome.blob = store.copyOf(metadata);
}
