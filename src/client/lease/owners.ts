/**
 * Passes the owner of an acquire along the async context, for deadlock detection.
 *
 * The cluster assumes that an owner releases nothing while it waits. Concurrent branches that
 * inherit one owner break that assumption, so an acquire sends an inherited owner only while all
 * that the owner has in the cluster was acquired by its own context or an enclosing one.
 */
import { AsyncLocalStorage } from 'node:async_hooks';

/** The work of one withOwner, or of one withLock that has an owner. */
export class OwnerScope {
  /** The entries of this scope that have not ended. */
  entries = 0;
  readonly #parent: OwnerScope | undefined;

  constructor(
    readonly owner: string | null,
    parent: OwnerScope | undefined,
  ) {
    // Work that schedules the next withLock would otherwise keep every earlier scope in memory.
    let kept = parent;
    while (kept?.entries === 0) kept = kept.#parent;
    this.#parent = kept;
  }

  isWithin(other: OwnerScope): boolean {
    return this === other || (this.#parent?.isWithin(other) ?? false);
  }
}

/** An acquire that was sent with an owner, while the cluster may have its wait or lease. */
export class OwnerEntry {
  /** The lease's names, while it is held. */
  held: readonly string[] | undefined;
  /** The acquire or lease, and each unanswered cancel or release. */
  #users = 0;

  /** `isLockedWork`: the lease lasts as long as the work of `scope`. */
  constructor(
    private readonly entriesByOwner: Map<string, Set<OwnerEntry>>,
    readonly owner: string,
    readonly scope: OwnerScope | undefined,
    readonly isLockedWork: boolean,
  ) {
    this.retain();
  }

  retain(): void {
    this.#users += 1;
    if (this.#users > 1) return;
    const { entriesByOwner, owner, scope } = this;
    entriesByOwner.set(owner, (entriesByOwner.get(owner) ?? new Set()).add(this));
    if (scope !== undefined) scope.entries += 1;
  }

  drop(): void {
    this.#users -= 1;
    if (this.#users > 0) return;
    const entries = this.entriesByOwner.get(this.owner);
    entries?.delete(this);
    if (entries?.size === 0) this.entriesByOwner.delete(this.owner);
    if (this.scope !== undefined) this.scope.entries -= 1;
  }

  /** True if an acquire of `names` in `scope` can be taken to keep this entry while it waits. */
  isKeptBy(scope: OwnerScope, names: readonly string[]): boolean {
    if (this.held === undefined) return false;
    if (this.scope !== undefined && !scope.isWithin(this.scope)) return false;
    // Branches share the context of acquires outside withLock, and may well compete for one lock.
    return this.isLockedWork || !this.held.some((name) => names.includes(name));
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
  readonly #entries = new Map<string, Set<OwnerEntry>>();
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
    const names = plan.names ?? [plan.name];
    for (const entry of this.#entries.get(current.owner) ?? []) {
      if (!entry.isKeptBy(current, names)) return null;
    }
    return current.owner;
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
    return new OwnerEntry(this.#entries, owner, workScope ?? current, workScope !== undefined);
  }

  close(): void {
    this.#isClosed = true;
    this.#storage?.disable();
  }
}
