/** Counts, for each name, the leases and acquires with a short TTL in the client's own sessions. */

import type { OwnedLease } from '../lease/owned-lease.js';
import type { AcquirePlan } from '../options.js';
import type { Resolver } from '../results.js';

type Names = Pick<AcquirePlan, 'name' | 'names'>;

export class LocalAcquires {
  readonly #counts = new Map<string, number>();

  /** Returns true if one of the names was counted already. */
  add({ name, names }: Names): boolean {
    if (names === undefined) return this.#change(name, 1) > 1;
    return names.filter((each) => this.#change(each, 1) > 1).length > 0;
  }

  /** Call once for each add(). */
  drop({ name, names }: Names): void {
    if (names === undefined) this.#change(name, -1);
    else for (const each of names) this.#change(each, -1);
  }

  #change(name: string, by: number): number {
    const count = (this.#counts.get(name) ?? 0) + by;
    if (count === 0) this.#counts.delete(name);
    else this.#counts.set(name, count);
    return count;
  }
}

/** Passes the result of an acquire on, and counts it until its failure or the lease's end. */
export class LocalAcquire implements Resolver<OwnedLease> {
  constructor(
    private readonly acquires: LocalAcquires,
    private readonly names: Names,
    private readonly result: Resolver<OwnedLease>,
  ) {}

  resolve(ownedLease: OwnedLease): void {
    const { acquires, names } = this;
    if (ownedLease.hold.hasEnded) acquires.drop(names);
    else ownedLease.onEnd(() => acquires.drop(names));
    this.result.resolve(ownedLease);
  }

  reject(error: unknown): void {
    this.acquires.drop(this.names);
    this.result.reject(error);
  }
}
