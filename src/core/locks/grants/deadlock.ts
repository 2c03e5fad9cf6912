/**
 * Decides whether a new wait would close a cycle of owners (test/model/README.md). It
 * follows the chain of holders, which settles most cases, and leaves the rest to dependents.ts.
 */
import { linkAt } from '../../../collections/slot-list.js';
import { Mode } from '../../../schema/primitives.js';
import type { LeaseOptions } from '../../../schema/rows/lease-options.js';
import type { MachineState } from '../machine-state.js';
import { NONE } from '../tables/table.js';
import { leaseDeadline, waitDeadline } from './deadlines.js';
import { DEADLOCK_VISITS_MAX, Dependents, type Step } from './dependents.js';
import { holdersOf } from './holders.js';

/** Replicated behaviour (I11): the most bytes of a cycle's description. */
const CYCLE_BYTES_MAX = 2_048;
/** Skipping 2^4 locks counts as the work of one visit. */
const SKIPS_PER_VISIT_BITS = 4;
const TAB = 9;
const LINE_FEED = 10;

/** A step on the way from the new wait, with the mode that its owner wants. */
interface Link extends Step {
  readonly mode: number;
  readonly before: Link | null;
  /** False if a link up to here may be granted without the holder that was followed. */
  readonly isCertain: boolean;
}

class Chain {
  visits = 0;
  /** False once "no cycle" could be wrong. */
  isConclusive = true;
  private readonly links: Link[] = [];
  private readonly seen = new Set<number>();

  constructor(
    private readonly state: MachineState,
    private readonly caller: number,
  ) {}

  /** A cycle in which each owner waits for a lock that the next one holds, or null. */
  search(locks: readonly number[], mode: number): Step[] | null {
    const { state, caller, links } = this;
    // A wait of the caller may be ahead in any queue.
    this.isConclusive = state.owners.firstWait[caller] === 0;
    for (const lock of locks)
      links.push({ owner: caller, lock, mode, before: null, isCertain: true });
    for (const link of links) {
      if (this.followHolders(link)) return stepsTo(link);
      if (this.visits >= DEADLOCK_VISITS_MAX) break;
    }
    this.isConclusive &&= this.visits < DEADLOCK_VISITS_MAX;
    return null;
  }

  /** Returns true if the link certainly waits for the caller. */
  private followHolders(link: Link): boolean {
    const { state } = this;
    const { leases, locks } = state;
    // Otherwise the waiters ahead depend only on the same holders.
    if (locks.hasBranches[link.lock] !== 0) this.isConclusive = false;
    for (const lease of holdersOf(state, link.lock)) {
      this.visits += 1;
      if (this.visits >= DEADLOCK_VISITS_MAX) break;
      const owner = leases.ownerOf(lease);
      if (owner === NONE || leaseDeadline(state, lease) <= state.now) continue;
      const excludes = link.mode === Mode.Exclusive || leases.mode[lease] === Mode.Exclusive;
      const isCertain = link.isCertain && excludes;
      if (owner !== this.caller) this.followWaits(owner, link, isCertain);
      else if (isCertain) return true;
      else this.isConclusive = false;
    }
    return false;
  }

  private followWaits(owner: number, before: Link, isCertain: boolean): void {
    const { state } = this;
    const { waits } = state;
    let wait = linkAt(state.owners.firstWait, owner);
    if (wait === NONE || this.seen.has(owner)) return;
    this.seen.add(owner);
    for (; wait !== NONE; wait = linkAt(waits.nextOfOwner, wait)) {
      const mode = waits.mode[wait] as number;
      const locks = waits.locksOf(wait);
      this.visits += locks.length;
      if (this.visits >= DEADLOCK_VISITS_MAX) return;
      if (waitDeadline(state, wait) <= state.now) continue;
      for (const lock of locks) this.links.push({ owner, lock, mode, before, isCertain });
    }
  }
}

function stepsTo(last: Link): Step[] {
  const steps: Step[] = [];
  for (let link: Link | null = last; link !== null; link = link.before) steps.push(link);
  return steps.reverse();
}

/** The cycle that a wait on `locks` would close, beginning with its own step; null for none. */
export function findCycle(
  state: MachineState,
  principal: number,
  locks: readonly number[],
  options: LeaseOptions,
): Step[] | null {
  const caller = options.owner === null ? NONE : state.owners.find(principal, options.owner);
  if (caller === NONE) return null;
  const chain = new Chain(state, caller);
  let cycle = chain.search(locks, options.mode);
  let { visits } = chain;
  if (cycle === null && !chain.isConclusive) {
    const dependents = new Dependents(state, caller, locks, options);
    cycle = dependents.search();
    if (cycle === null && dependents.hasSparedPermits) cycle = dependents.searchPermits();
    visits += dependents.visits - dependents.skipped + (dependents.skipped >> SKIPS_PER_VISIT_BITS);
  }
  // Bounded, so not a job, but a slice must not do many long searches.
  state.jobs.stepsLeft -= visits >> 2;
  state.jobs.visits += visits;
  return cycle;
}

/** A line of owner, tab and lock for each step. The caller may not read another principal's. */
export function describeCycle(
  { owners, locks, store }: MachineState,
  principal: number,
  cycle: readonly Step[],
): Uint8Array {
  const bytes: number[] = [];
  for (const { owner, lock } of cycle) {
    const isOwn = owners.principal[owner] === principal;
    const name = isOwn ? store.copyOf(locks.name[lock] as number) : [];
    const line = [...(isOwn ? owners.nameOf(owner) : []), TAB, ...name, LINE_FEED];
    if (bytes.length + line.length > CYCLE_BYTES_MAX) break;
    bytes.push(...line);
  }
  return Uint8Array.from(bytes);
}
