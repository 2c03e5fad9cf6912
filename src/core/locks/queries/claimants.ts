/** Finds the principals and sessions behind holders and waiters, so that they can be named. */
import { holderWithToken } from '../grants/holders.js';
import type { MachineState } from '../machine-state.js';
import type { ClaimTable } from '../tables/claim-table.js';
import { NONE } from '../tables/table.js';
import { copyBytes } from './lock-state.js';

export interface Claimant {
  readonly principal: number;
  /** The slot of its session, or NONE. */
  readonly session: number;
  readonly sessionMetadata: Uint8Array | null;
  readonly metadata: Uint8Array | null;
}

export interface Blocker extends Claimant {
  readonly name: Uint8Array;
  readonly token: number;
}

export class Claimants {
  constructor(private readonly state: MachineState) {}

  /** The holder of a lock that has this token. */
  holder(name: Uint8Array, token: number): Claimant | null {
    const { state } = this;
    const lock = state.locks.find(name, 0, name.length);
    const lease = lock === NONE ? NONE : holderWithToken(state, lock, token);
    return lease === NONE ? null : readClaimant(this.state, state.leases, lease);
  }

  waiter(place: number): Claimant | null {
    const wait = this.state.waits.findPlace(place);
    return wait === NONE ? null : readClaimant(this.state, this.state.waits, wait);
  }

  /** The oldest holder of the first of these locks that has one. It is safe within an entry. */
  blocker(lockSlots: readonly number[]): Blocker | null {
    const { locks, leases, store } = this.state;
    const lock = lockSlots.find((each) => locks.isLive(each) && locks.holder[each] !== NONE);
    if (lock === undefined) return null;
    const lease = leases.primaryOf(locks.holder[lock] as number);
    const name = store.copyOf(locks.name[lock] as number);
    return {
      ...readClaimant(this.state, leases, lease),
      name,
      token: leases.token[lease] as number,
    };
  }
}

export function readClaimant(state: MachineState, claims: ClaimTable, row: number): Claimant {
  const session = claims.session[row] as number;
  return {
    principal: claims.principal[row] as number,
    session,
    sessionMetadata:
      session === NONE ? null : copyBytes(state, state.sessions.metadata[session] as number),
    metadata: copyBytes(state, claims.metadata[row] as number),
  };
}
