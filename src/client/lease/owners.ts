/**
 * Passes the owner of an acquire along the async context, for deadlock detection.
 *
 * The cluster assumes that an owner releases nothing while it waits. Concurrent branches that
 * inherit one owner break that assumption, so an acquire sends an inherited owner only while all
 * that the owner has in the cluster was acquired by its own context or an enclosing one.
 *
 * For example, withOwner('job') runs withLock('a'), whose work starts two branches:
 * 1. The first calls withLock('b'). The owner has only 'a', which an enclosing scope keeps until
 *    this branch ends, so the acquire sends 'job'.
 * 2. The second calls withLock('b') too. The first branch will release 'b' without waiting for it,
 *    but the cluster would see 'job' wait for 'job' and answer DEADLOCK. So this acquire sends no
 *    owner and queues normally. In a real deadlock it would end with WAIT_TIMEOUT.
 */
import { AsyncLocalStorage } from 'node:async_hooks';

/** The work of one withOwner, or of one withLock that has an owner. */
export class OwnerScope {
  /** The claims of this scope that have not ended. */
  claims = 0;
  readonly #parent: OwnerScope | undefined;

  constructor(
    readonly owner: string | null,
    parent: OwnerScope | undefined,
  ) {
    // Work that schedules the next withLock would otherwise keep every earlier scope in memory.
    let kept = parent;
    while (kept?.claims === 0) kept = kept.#parent;
    this.#parent = kept;
  }

  isWithin(other: OwnerScope): boolean {
    return this === other || (this.#parent?.isWithin(other) ?? false);
  }
}

/** An acquire that was sent with an owner, while the cluster may have its wait or lease. */
export class OwnerClaim {
  /** The lease's names, while it is held. */
  held: readonly string[] | undefined;
  /** The acquire or lease, and each unanswered cancel or release. */
  #users = 0;

  /** `isLockedWork`: the lease lasts as long as the work of `scope`. */
  constructor(
    private readonly claimsByOwner: Map<string, Set<OwnerClaim>>,
    readonly owner: string,
    readonly scope: OwnerScope | undefined,
    readonly isLockedWork: boolean,
  ) {
    this.retain();
  }

  retain(): void {
    this.#users += 1;
    if (this.#users > 1) return;
    const { claimsByOwner, owner, scope } = this;
    claimsByOwner.set(owner, (claimsByOwner.get(owner) ?? new Set()).add(this));
    if (scope !== undefined) scope.claims += 1;
  }

  drop(): void {
    this.#users -= 1;
    if (this.#users > 0) return;
    const claims = this.claimsByOwner.get(this.owner);
    claims?.delete(this);
    if (claims?.size === 0) this.claimsByOwner.delete(this.owner);
    if (this.scope !== undefined) this.scope.claims -= 1;
  }

  /** True if an acquire of `names` in `scope` can be taken to keep this claim while it waits. */
  isKeptBy(scope: OwnerScope, names: readonly string[]): boolean {
    if (this.held === undefined) return false;
    if (this.scope !== undefined && !scope.isWithin(this.scope)) return false;
    // Branches share the context of their plain acquires, and may well compete for one lock.
    return this.isLockedWork || !this.held.some((name) => names.includes(name));
  }
}

interface Named {
  readonly name: string;
  readonly names?: readonly string[] | undefined;
}

export class Owners {
  /** Created on first use, because before Node 24 each enabled storage slows every promise. */
  #storage: AsyncLocalStorage<OwnerScope> | undefined;
  readonly #claims = new Map<string, Set<OwnerClaim>>();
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
    for (const claim of this.#claims.get(current.owner) ?? []) {
      if (!claim.isKeptBy(current, names)) return null;
    }
    return current.owner;
  }

  /**
   * The claim of an acquire that starts now; undefined if it sends no owner. `workScope` is that of
   * the work of its withLock.
   */
  claim(
    plan: Named,
    given: string | null | undefined,
    workScope: OwnerScope | undefined,
  ): OwnerClaim | undefined {
    const owner = this.ownerFor(plan, given);
    if (owner === null) return undefined;
    const current = this.#storage?.getStore();
    return new OwnerClaim(this.#claims, owner, workScope ?? current, workScope !== undefined);
  }

  close(): void {
    this.#isClosed = true;
    this.#storage?.disable();
  }
}
