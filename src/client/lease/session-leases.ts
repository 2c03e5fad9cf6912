/**
 * The leases of one session, and their shortest TTL. That is found by counting leases per TTL:
 * programs use few distinct TTLs, so the table is small.
 */

import { assert } from '../../collections/assert.js';
import { LinkedList } from '../../collections/linked-list.js';
import type { OwnedLease } from './owned-lease.js';

export class SessionLeases {
  size = 0;
  /** Infinity when there is no lease. */
  shortestTtlMs = Number.POSITIVE_INFINITY;
  readonly #list = new LinkedList<OwnedLease>();
  readonly #countByTtl = new Map<number, number>();

  add(lease: OwnedLease): void {
    assert(lease.sessionLink === undefined, 'a lease is listed in one session, once');
    const { ttlMs } = lease;
    lease.sessionLink = this.#list.add(lease);
    lease.countedTtlMs = ttlMs;
    this.size += 1;
    this.#countByTtl.set(ttlMs, (this.#countByTtl.get(ttlMs) ?? 0) + 1);
    this.shortestTtlMs = Math.min(this.shortestTtlMs, ttlMs);
  }

  /** Returns false if the lease is not in the session. */
  delete(lease: OwnedLease): boolean {
    const { sessionLink, countedTtlMs } = lease;
    if (sessionLink === undefined) return false;
    sessionLink.remove();
    lease.sessionLink = undefined;
    this.size -= 1;
    const left = (this.#countByTtl.get(countedTtlMs) ?? 0) - 1;
    assert(left >= 0, 'every listed lease is counted under its TTL');
    if (left > 0) {
      this.#countByTtl.set(countedTtlMs, left);
    } else {
      this.#countByTtl.delete(countedTtlMs);
      if (countedTtlMs === this.shortestTtlMs) this.#findShortest();
    }
    return true;
  }

  /** Moves the first lease to the end and returns it, so that each has its turn. */
  rotate(): OwnedLease | undefined {
    const lease = this.#list.first?.value;
    if (lease === undefined) return undefined;
    lease.sessionLink?.remove();
    lease.sessionLink = this.#list.add(lease);
    return lease;
  }

  toArray(): OwnedLease[] {
    return this.#list.toArray();
  }

  #findShortest(): void {
    let leastMs = Number.POSITIVE_INFINITY;
    for (const ttlMs of this.#countByTtl.keys()) leastMs = Math.min(leastMs, ttlMs);
    this.shortestTtlMs = leastMs;
  }
}
