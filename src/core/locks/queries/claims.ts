/** Lists all holders, waiters and delays of locks, also overdue ones that no entry has ended. */
import type { IdWords } from '../../../schema/rows/define.js';
import type { LeaseOptions } from '../../../schema/rows/lease-options.js';
import { SpanKind } from '../../../schema/rows/span-rows.js';
import { leaseDeadline } from '../grants/deadlines.js';
import { delaysOf, holdersOf } from '../grants/holders.js';
import type { MachineState } from '../machine-state.js';
import type { ClaimTable } from '../tables/claim-table.js';
import { NONE } from '../tables/table.js';
import { type Claimant, readClaimant } from './claimants.js';
import { startsWith } from './lock-state.js';

export interface Claim extends Claimant {
  readonly kind: SpanKind;
  readonly name: Uint8Array;
  /** The token of a lease or a delay, or the place of a wait. */
  readonly number: number;
  /** The revision of the event with which the claim began on this lock. */
  readonly revision: number;
  /** The start in cluster time; too early after an upgrade or take-over, or for a minimum hold. */
  readonly since: number;
  readonly options: LeaseOptions | null;
}

export class Claims {
  constructor(private readonly state: MachineState) {}

  *of(name: Uint8Array): Generator<Claim, void> {
    const lock = this.state.locks.find(name, 0, name.length);
    if (lock !== NONE) yield* this.ofLock(lock);
  }

  /** Yields the claims under a prefix. The state must not change during the iteration. */
  *under(prefix: Uint8Array): Generator<Claim, void> {
    const { state } = this;
    const { order } = state.locks;
    order.seek(prefix, 0, prefix.length, false);
    let lock = order.nextSlot();
    for (; lock !== NONE && startsWith(state, lock, prefix); lock = order.nextSlot()) {
      if (!state.locks.isIdleAt(lock)) yield* this.ofLock(lock);
    }
  }

  /** The id of the session in a slot; null for NONE. */
  sessionIdOf(slot: number): IdWords | null {
    if (slot === NONE) return null;
    const { id0, id1, id2, id3 } = this.state.sessions;
    return [id0[slot] as number, id1[slot] as number, id2[slot] as number, id3[slot] as number];
  }

  private *ofLock(lock: number): Generator<Claim, void> {
    const { state } = this;
    const { locks, leases, waits } = state;
    const name = state.store.copyOf(locks.name[lock] as number);
    // The events of a set have consecutive revisions, in the order of its locks.
    const read = (table: ClaimTable, row: number, first: number) => {
      const revision = first + table.locksOf(row).indexOf(lock);
      return { ...readClaimant(state, table, row), name, revision, options: table.optionsOf(row) };
    };
    for (const lease of holdersOf(state, lock)) {
      const [number, since] = [leases.token[lease] as number, leases.grantedAt[lease] as number];
      yield { ...read(leases, lease, number), kind: SpanKind.Hold, number, since };
    }
    for (const delay of delaysOf(state, lock)) {
      const claim = read(leases, delay, leases.endedRevision[delay] as number);
      const lockDelayMs = claim.options?.lockDelayMs || Number.POSITIVE_INFINITY;
      const granted = leases.grantedAt[delay] as number;
      const since = Math.max(granted, leaseDeadline(state, delay) - lockDelayMs);
      yield { ...claim, kind: SpanKind.Delay, number: leases.token[delay] as number, since };
    }
    for (let row = locks.firstWait(lock); row !== NONE; row = waits.nextInQueue[row] as number) {
      const wait = waits.primaryOf(row);
      const [number, since] = [waits.place[wait] as number, waits.queuedAt[wait] as number];
      yield { ...read(waits, wait, number), kind: SpanKind.Wait, number, since };
    }
  }
}
