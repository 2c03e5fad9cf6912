/** Checks what clients report about their leases against each other and against the log. */
import { Verdict } from '../../checkers/verdict.js';
import type { ClusterLease, Forecast, LeaseCensus, Sample } from '../history.js';

export type Leases = ReadonlyMap<number, ClusterLease>;

export function inMs(atUs: number): string {
  return `${(atUs / 1_000).toFixed(1)} ms`;
}

/** A holder learns of a forced release only when it next asks (docs/guide/client.md). */
function isForcedBy(atUs: number, lease: ClusterLease | undefined): boolean {
  return lease?.isForced === true && lease.endedUs <= atUs;
}

/**
 * Callers that report `held` for one lock at one instant are readers, or within the capacity of a
 * semaphore, except after an operator's force.
 */
export function checkOneHolder(samples: readonly Sample[], leases: Leases): Verdict {
  const verdict = new Verdict('one holder');
  for (const { atUs, lock, reports } of samples) {
    // Reentrant handles are one holder: they have the same process and token.
    const holders = new Map(
      reports
        .filter(({ state, token }) => state === 'held' && !isForcedBy(atUs, leases.get(token)))
        .map(({ processId, token, share }) => [`client ${processId} with token ${token}`, share]),
    );
    const shares = [...holders.values()];
    const permits = shares.reduce((sum, share) => sum + (share?.permits ?? 0), 0);
    const areShared = shares.every((share) => share && permits <= share.capacity);
    verdict.demand(holders.size <= 1 || areShared, () => {
      return `at ${inMs(atUs)} ${lock} is held by ${[...holders.keys()].join(' and ')}`;
    });
  }
  return verdict;
}

/**
 * A lease that is reported `held` or `jeopardy` is alive in the cluster, or was ended by force at
 * most `forcedUsMax` before.
 */
export function checkHeldIsAlive(
  samples: readonly Sample[],
  leases: Leases,
  forcedUsMax: number,
): Verdict {
  const verdict = new Verdict('held is alive');
  const failed = new Set<number>();
  for (const { atUs, lock, reports } of samples) {
    for (const { processId, token, state } of reports) {
      if (failed.has(token)) continue;
      const lease = leases.get(token);
      const isOfLock =
        lease !== undefined && [lease.lock, ...(lease.moreLocks ?? [])].includes(lock);
      const isAlive = isOfLock && lease.endedUs > atUs;
      const isOver = state === 'lost' || state === 'released';
      const isUntold = isForcedBy(atUs, lease) && !isForcedBy(atUs - forcedUsMax, lease);
      const holds = isOver || isAlive || isUntold;
      if (!holds) failed.add(token);
      verdict.demand(holds, () => {
        const truth = isOfLock ? `ended at ${inMs(lease.endedUs)}` : 'was not granted';
        const report = `client ${processId} reports ${state} for ${lock} token ${token}`;
        return `at ${inMs(atUs)} ${report}, which ${truth}`;
      });
    }
  }
  return verdict;
}

/** `remainingMs()` ends before the lease could expire, even if no renewal ever succeeded again. */
export function checkSafeDeadlines(forecasts: readonly Forecast[]): Verdict {
  const verdict = new Verdict('safe deadline');
  for (const { atUs, processId, token, believedUntilUs, earliestExpiryUs } of forecasts) {
    verdict.demand(believedUntilUs <= earliestExpiryUs, () => {
      const belief = `client ${processId} is sure of token ${token} until ${inMs(believedUntilUs)}`;
      return `at ${inMs(atUs)} ${belief}, but it can expire at ${inMs(earliestExpiryUs)}`;
    });
  }
  return verdict;
}

/** True when `lease` was alive at the census although its client should have given it back. */
export function isOrphan(lease: ClusterLease, census: LeaseCensus): boolean {
  const isAlive = lease.grantedUs <= census.fromUs && lease.endedUs > census.atUs;
  return isAlive && !census.held.has(lease.token) && !census.leftToExpire.has(lease.tag);
}

/** No lease stays alive that no caller holds. */
export function checkOrphans(censuses: readonly LeaseCensus[], leases: Leases): Verdict {
  const verdict = new Verdict('orphans');
  if (censuses.length === 0) return verdict;
  for (const lease of leases.values()) {
    const census = censuses.find((each) => isOrphan(lease, each));
    verdict.demand(census === undefined, () => {
      const { lock, token, tag } = lease;
      return `at ${inMs(census?.atUs ?? 0)} no caller holds ${lock} token ${token} of ${tag}`;
    });
  }
  return verdict;
}
