/**
 * The exact deadlock search. It assumes that the caller releases nothing, and spreads that to the
 * waits and owners that are blocked in consequence, until the caller's new wait is one of them.
 * Holders of permits can block a wait together although none does alone; searchPermits finds that.
 */
import { linkAt } from '../../../collections/slot-list.js';
import { CAPACITY_MAX } from '../../../limits.js';
import { Mode } from '../../../schema/primitives.js';
import type { LeaseOptions } from '../../../schema/rows/lease-options.js';
import type { MachineState } from '../machine-state.js';
import type { ClaimTable } from '../tables/claim-table.js';
import { NONE } from '../tables/table.js';
import { leaseDeadline, waitDeadline } from './deadlines.js';

/** Replicated behaviour (I11): the leases and waits after which a search gives up. */
export const DEADLOCK_VISITS_MAX = 16_384;

/** An owner that waits for a lock; both are slots. */
export interface Step {
  readonly owner: number;
  readonly lock: number;
}

/** A blocked owner, and the one that blocks it. The caller has none. */
interface Blocked extends Step {
  readonly by: Blocked | null;
}

type Share = Pick<LeaseOptions, 'mode' | 'permits' | 'capacity'>;

/** The share of a lock that blocked owners hold or will be granted. `by` is one such owner. */
interface Taken extends Share {
  readonly by: Blocked;
}

function shareOf(claims: ClaimTable, claim: number): Share {
  const [mode, permits] = [claims.mode[claim] as number, claims.permits[claim] as number];
  return { mode, permits, capacity: claims.capacity[claim] as number };
}

function adding(taken: Taken | undefined, { mode, permits, capacity }: Share, by: Blocked): Taken {
  if (taken === undefined) return { mode, permits, capacity, by };
  if (taken.mode === Mode.Exclusive) return taken;
  const least = Math.min(capacity, taken.capacity);
  return { mode, permits: permits + taken.permits, capacity: least, by };
}

/**
 * An example: A and B each hold 2 of 4 permits. A waits for one more, and now B asks for one more.
 * 1. search() blocks B, the caller. B's 2 permits leave room for either wait, so it finds no cycle.
 * 2. searchPermits() starts from the worst case, in which no holder returns a permit. That blocks
 *    A's wait, and so A. The blocked owners, A and B, are the keepers of the next round.
 * 3. That round counts only the keepers' permits. They have all 4, so it blocks the same owners.
 *    The result is stable, and B gets DEADLOCK.
 * If there were 6 permits, and C held the other 2 without waiting, C would not be a keeper. Both
 * waits would then fit in step 3, and B would be queued.
 */
export class Dependents {
  visits = 0;
  /** Visits of held locks that nobody waits for. They count towards the bound, but are cheap. */
  skipped = 0;
  /** True if a wait for permits fitted beside those of blocked owners. */
  hasSparedPermits = false;
  /** The owners whose permits count as never returned: all if 'endless', only blocked if null. */
  private keepers: Dependents | 'endless' | null = null;
  /** The keepers' permits of the lock that is examined, as far as its queue has been visited. */
  private keptPermits = 0;
  /** The least capacity that was stated with any of `keptPermits`. */
  private keptCapacity = 0;
  private readonly owners = new Map<number, Blocked>();
  /** Each blocked set, with the owner to blame in its other queues. */
  private readonly sets = new Map<number, Blocked>();
  private readonly held = new Map<number, Taken>();
  /** Locks to examine. A lock that is added again during the iteration is visited again. */
  private readonly changed = new Set<number>();

  constructor(
    private readonly state: MachineState,
    private readonly caller: number,
    private readonly wanted: readonly number[],
    private readonly options: LeaseOptions,
  ) {}

  /** As findCycle. */
  search(): Step[] | null {
    let last: Blocked | null = null;
    this.blockOwner({ owner: this.caller, lock: NONE, by: null });
    for (const lock of this.changed) {
      this.changed.delete(lock);
      const by = this.examine(lock);
      if (by !== null) last = { owner: this.caller, lock, by };
      // search() stops at the first cycle, but a round of searchPermits needs all blocked owners.
      if ((last !== null && this.keepers === null) || this.visits >= DEADLOCK_VISITS_MAX) break;
    }
    const steps: Step[] = [];
    for (let step = last; step?.by; step = step.by) steps.push(step);
    return last === null ? null : steps;
  }

  /**
   * Goes on after search() has found nothing. The first round blocks every wait for permits of
   * which a blocked owner has some. Each later round counts the permits of the owners that the
   * round before blocked, until those stay the same.
   */
  searchPermits(): Step[] | null {
    for (let keepers: Dependents | 'endless' = 'endless'; ; ) {
      const round = new Dependents(this.state, this.caller, this.wanted, this.options);
      round.keepers = keepers;
      round.visits = this.visits;
      const cycle = round.search();
      this.visits = round.visits;
      this.skipped += round.skipped;
      if (cycle === null || this.visits >= DEADLOCK_VISITS_MAX) return null;
      if (keepers !== 'endless' && keepers.owners.size === round.owners.size) return cycle;
      keepers = round;
    }
  }

  private blockOwner(blocked: Blocked): void {
    const { state } = this;
    const { owners, leases, waits, now } = state;
    this.owners.set(blocked.owner, blocked);
    let lease = linkAt(owners.firstLease, blocked.owner);
    for (; lease !== NONE && this.mayVisit(); lease = linkAt(leases.nextOfOwner, lease)) {
      if (leaseDeadline(state, lease) > now) this.hold(lease, blocked);
    }
    let wait = linkAt(owners.firstWait, blocked.owner);
    // An owner's only wait is the blocked one, so it will be granted nothing more.
    if (blocked.by !== null && wait === linkAt(owners.lastWait, blocked.owner)) return;
    for (; wait !== NONE && this.mayVisit(); wait = linkAt(waits.nextOfOwner, wait)) {
      this.touch(waits.locksOf(wait));
    }
  }

  /** Notes the locks of a blocked owner's lease. One that nobody waits for can block nobody. */
  private hold(lease: number, blocked: Blocked): void {
    const { leases, locks } = this.state;
    for (let row = lease; row !== NONE; row = leases.nextRowOf(row)) {
      const lock = leases.lock[row] as number;
      if (row !== lease) this.visits += 1;
      // I11: if the caller's own leases reach the bound, exactly their first lock is examined.
      if (locks.waiters[lock] === 0 && this.held.size > 0 && !this.wanted.includes(lock)) {
        this.skipped += 1;
        continue;
      }
      this.held.set(lock, adding(this.held.get(lock), shareOf(leases, lease), blocked));
      this.changed.add(lock);
    }
  }

  private mayVisit(): boolean {
    this.visits += 1;
    return this.visits <= DEADLOCK_VISITS_MAX;
  }

  private touch(locks: readonly number[]): void {
    this.visits += locks.length - 1;
    for (const lock of locks) this.changed.add(lock);
  }

  private blockerOf(taken: Taken | undefined, { mode, permits, capacity }: Share): Blocked | null {
    if (taken === undefined) return null;
    if (mode !== Mode.Semaphore) {
      return mode === Mode.Shared && taken.mode === Mode.Shared ? null : taken.by;
    }
    const kept = Math.max(taken.permits, this.keptPermits);
    if (kept + permits > Math.min(capacity, taken.capacity, this.keptCapacity)) return taken.by;
    this.hasSparedPermits = true;
    return null;
  }

  /** Blocks the lock's waiters. Returns the owner that blocks the new wait here, if one does. */
  private examine(lock: number): Blocked | null {
    const { state, options, keepers } = this;
    const { waits } = state;
    const isWanted = this.wanted.includes(lock);
    let taken = this.held.get(lock);
    let blocker: Blocked | null = null;
    const endless = keepers === 'endless';
    const kept = endless ? undefined : keepers?.held.get(lock);
    this.keptPermits = endless ? Infinity : (kept?.permits ?? 0);
    this.keptCapacity = kept?.capacity ?? CAPACITY_MAX;
    for (let row = state.locks.firstWait(lock); ; row = waits.nextInQueue[row] as number) {
      const own = isWanted && (blocker ?? this.blockerOf(taken, options));
      if ((own && keepers === null) || row === NONE || !this.mayVisit()) return own || null;
      const wait = waits.primaryOf(row);
      if (waitDeadline(state, wait) <= state.now) continue;
      const share = shareOf(waits, wait);
      blocker ??= this.sets.get(wait) ?? this.blockerOf(taken, share);
      const owner = this.owners.get(waits.ownerOf(wait));
      if (!endless && keepers?.owners.has(waits.ownerOf(wait))) {
        this.keptPermits += share.permits;
        this.keptCapacity = Math.min(this.keptCapacity, share.capacity);
      }
      if (blocker !== null) this.blockWait(wait, lock, blocker);
      else if (owner !== undefined) taken = adding(taken, share, owner);
    }
  }

  private blockWait(wait: number, lock: number, by: Blocked): void {
    const { waits } = this.state;
    const owner = waits.ownerOf(wait);
    if (owner !== NONE && !this.owners.has(owner)) this.blockOwner({ owner, lock, by });
    if (!waits.isSet(wait) || this.sets.has(wait)) return;
    this.sets.set(wait, this.owners.get(owner) ?? by);
    this.touch(waits.locksOf(wait).filter((other) => other !== lock));
  }
}
