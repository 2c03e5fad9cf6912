/** What each principal has in the tables. It is derived from them, and is in no snapshot. */

/** A stored result counts once, and once more for every 256 bytes of metadata that it holds. */
export const RESULT_UNIT_SHIFT = 8;

/**
 * The memory of one row of each table, with its indexes and without its strings. These are
 * estimates for admission, and decide no outcome.
 */
export const ROW_BYTES = {
  lock: 100,
  claim: 160,
  session: 220,
  result: 200,
  freeResult: 48,
  owner: 60,
} as const;

export class PrincipalCounts {
  /** The memory of its leases and waits, with their locks, names and metadata. */
  claimBytes = 0;
  leases = 0;
  waits = 0;
  sessions = 0;
  /** Stored results, in the units above: of free-form ids, and of sessions' sequences. */
  freeResults = 0;
  sessionResults = 0;
  /** The memory of the results of free-form ids. */
  freeResultBytes = 0;
}

export class Usage {
  /** The stored results of all principals. */
  freeResults = 0;
  sessionResults = 0;
  freeResultBytes = 0;
  private readonly principals = new Map<number, PrincipalCounts>();
  /** Caches the last principal, since consecutive requests usually share one. */
  private lastPrincipal = -1;
  private lastCounts = new PrincipalCounts();

  of(principal: number): PrincipalCounts {
    if (principal === this.lastPrincipal) return this.lastCounts;
    let counts = this.principals.get(principal);
    if (counts === undefined) {
      counts = new PrincipalCounts();
      this.principals.set(principal, counts);
    }
    this.lastPrincipal = principal;
    this.lastCounts = counts;
    return counts;
  }

  /** Forgets the principals that have nothing. Yields after each principal. */
  *prune(): Generator<void, void, void> {
    for (const [principal, counts] of this.principals) {
      if (Object.values(counts).every((count) => count === 0)) {
        this.principals.delete(principal);
        this.lastPrincipal = -1;
      }
      yield;
    }
  }

  /** The amounts are negative for results that are removed. */
  addFreeResults(principal: number, units: number, bytes: number): void {
    const counts = this.of(principal);
    counts.freeResults += units;
    counts.freeResultBytes += bytes;
    this.freeResults += units;
    this.freeResultBytes += bytes;
  }

  addSessionResults(principal: number, units: number): void {
    this.of(principal).sessionResults += units;
    this.sessionResults += units;
  }
}
