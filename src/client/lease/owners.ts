/**
 * Passes the owner of an acquire along the async context, for deadlock detection.
 *
 * The cluster assumes that an owner releases nothing while it waits. Concurrent branches that
 * inherit one owner break that assumption, so an acquire sends an inherited owner only while all
 * that the owner has in the cluster was acquired by its own context or an enclosing one.
 */
import { AsyncLocalStorage } from 'node:async_hooks';
import { assert } from '../../collections/assert.js';

/** The work of one withOwner, or of one withLock that has an owner. */
export class OwnerScope {
  /** The entries of this scope that have not ended. */
  entries = 0;
  readonly parent: OwnerScope | undefined;

  constructor(
    readonly owner: string | null,
    parent: OwnerScope | undefined,
  ) {
    // Work that schedules the next withLock would otherwise keep every earlier scope in memory.
    let kept = parent;
    while (kept?.entries === 0) kept = kept.parent;
    this.parent = kept;
  }
}

/** Counts the entries of one owner, so that an acquire need not look at each. */
class OwnerCounts {
  entries = 0;
  /** The entries whose lease is held; at most `entries`. */
  held = 0;
  /** The names of the held entries that are not those of a withLock. */
  readonly #names = new Map<string, number>();
  /** The keys of `#names` whose count is 0; at most half of them. */
  #unusedNames = 0;
  readonly #scopes = new Map<OwnerScope, number>();
  /** A cache for areKeptBy: a scope that equals or lies within every key of `#scopes`. */
  #inner: OwnerScope | undefined;

  /** Zero counts are purged in batches: deleting and adding one key repeatedly slows a Map. */
  countName(name: string, sign: 1 | -1): void {
    const names = this.#names;
    const before = names.get(name);
    const count = (before ?? 0) + sign;
    names.set(name, count);
    this.#unusedNames += Number(count === 0) - Number(before === 0);
    if (2 * this.#unusedNames <= names.size) return;
    for (const [each, uses] of names) if (uses === 0) names.delete(each);
    this.#unusedNames = 0;
  }

  countScope(scope: OwnerScope, sign: 1 | -1): void {
    const count = (this.#scopes.get(scope) ?? 0) + sign;
    if (count === 0) this.#scopes.delete(scope);
    else this.#scopes.set(scope, count);
    if (count === 0 && scope === this.#inner) this.#inner = scope.parent;
    if (count === 1 && sign > 0 && scope !== this.#inner) {
      this.#inner = this.#scopes.size === 1 || this.#isInner(scope.parent) ? scope : undefined;
    }
  }

  /** True if an acquire of `names` in `scope` can be taken to keep every entry while it waits. */
  areKeptBy(scope: OwnerScope, names: readonly string[]): boolean {
    if (this.held < this.entries) return false;
    // If the owner has one of `names` from outside withLock, a sibling branch may be its holder.
    if (names.some((name) => this.#names.get(name))) return false;
    let left = this.#scopes.size;
    let around: OwnerScope | undefined = scope;
    for (; left > 0 && !this.#isInner(around); around = around.parent) {
      if (around === undefined) return false;
      if (this.#scopes.has(around)) left -= 1;
    }
    // Cache a scope that later acquires will pass. One without entries is skipped as a parent.
    this.#inner = scope.entries > 0 ? scope : scope.parent;
    return true;
  }

  #isInner(scope: OwnerScope | undefined): boolean {
    return scope !== undefined && scope === this.#inner;
  }
}

/** An acquire that was sent with an owner, while the cluster may have its wait or lease. */
export class OwnerEntry {
  #held: readonly string[] | undefined;
  /** The acquire or lease, and each unanswered cancel or release. */
  #users = 0;

  /** `isLockedWork`: the lease lasts as long as the work of `scope`. */
  constructor(
    private readonly countsByOwner: Map<string, OwnerCounts>,
    readonly owner: string,
    readonly scope: OwnerScope | undefined,
    readonly isLockedWork: boolean,
  ) {
    this.retain();
  }

  /** The lease's names, while it is held. The lease is one of the users meanwhile. */
  set held(names: readonly string[] | undefined) {
    const counts = this.countsByOwner.get(this.owner);
    assert(counts !== undefined && this.#users > 0, 'a held entry is counted');
    this.#countHeld(counts, -1);
    this.#held = names;
    this.#countHeld(counts, 1);
  }

  retain(): void {
    this.#users += 1;
    if (this.#users === 1) this.#count(1);
  }

  drop(): void {
    this.#users -= 1;
    if (this.#users === 0) this.#count(-1);
  }

  #count(sign: 1 | -1): void {
    const { countsByOwner, owner, scope } = this;
    const counts = countsByOwner.get(owner) ?? new OwnerCounts();
    counts.entries += sign;
    if (counts.entries === 0) countsByOwner.delete(owner);
    else countsByOwner.set(owner, counts);
    if (scope === undefined) return;
    scope.entries += sign;
    counts.countScope(scope, sign);
  }

  #countHeld(counts: OwnerCounts, sign: 1 | -1): void {
    if (this.#held === undefined) return;
    counts.held += sign;
    if (!this.isLockedWork) for (const name of this.#held) counts.countName(name, sign);
  }
}

interface Named {
  readonly name: string;
  readonly names?: readonly string[] | undefined;
}

/**
 * An example: withOwner('job') runs withLock('a'), whose work starts two branches:
 * 1. The first calls withLock('b'). The owner has only 'a', which an enclosing scope keeps until
 *    this branch ends, so the acquire sends 'job'.
 * 2. The second calls withLock('b') too. The first branch will release 'b' without waiting for it,
 *    but the cluster would see 'job' wait for 'job' and answer DEADLOCK. So this acquire sends no
 *    owner and queues normally. In a real deadlock it would end with WAIT_TIMEOUT.
 */
export class Owners {
  /** Created on first use, because before Node 24 each enabled storage slows every promise. */
  #storage: AsyncLocalStorage<OwnerScope> | undefined;
  readonly #counts = new Map<string, OwnerCounts>();
  #isClosed = false;

  /** The scope of work under `owner`. Undefined `owner` inherits, and null ends the inheritance. */
  scopeFor(owner: string | null | undefined): OwnerScope | undefined {
    const current = this.#storage?.getStore();
    if (current === undefined && owner == null) return undefined;
    return new OwnerScope(owner === undefined ? (current?.owner ?? null) : owner, current);
  }

  run<Result>(scope: OwnerScope | undefined, work: () => Result): Result {
    if (scope === undefined || this.#isClosed) return work();
    this.#storage ??= new AsyncLocalStorage();
    return this.#storage.run(scope, work);
  }

  /** The owner that an acquire sends if it starts now. Undefined `given` inherits, if it may. */
  ownerFor(plan: Named, given: string | null | undefined): string | null {
    if (given !== undefined) return given;
    const current = this.#storage?.getStore();
    if (current?.owner == null) return null;
    const counts = this.#counts.get(current.owner);
    return counts?.areKeptBy(current, plan.names ?? [plan.name]) === false ? null : current.owner;
  }

  /**
   * The entry of an acquire that starts now; undefined if it sends no owner. `workScope` is that of
   * the work of its withLock.
   */
  enter(
    plan: Named,
    given: string | null | undefined,
    workScope: OwnerScope | undefined,
  ): OwnerEntry | undefined {
    const owner = this.ownerFor(plan, given);
    if (owner === null) return undefined;
    const current = this.#storage?.getStore();
    return new OwnerEntry(this.#counts, owner, workScope ?? current, workScope !== undefined);
  }

  close(): void {
    this.#isClosed = true;
    this.#storage?.disable();
  }
}
