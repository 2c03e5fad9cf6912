/**
 * Reads `lease.state` at every instant at which a wrong answer is possible: when a caller receives
 * a lease, when the cluster ends one, and after every step while an ended lease is still believed.
 * Other leases are left alone, because reading the state makes the client check its clock.
 */
import type { Lease, SemaphoreLease } from '../../../src/client/lease/lease.js';
import type { ClusterLeases } from './cluster-leases.js';
import type { Report, Sample } from './history.js';
import type { SimProcess } from './process.js';

interface Handle {
  readonly process: SimProcess;
  readonly lease: Lease;
}

/** True for the states in which a program may go on with work that it has begun. */
export function isBelieved(state: string): boolean {
  return state === 'held' || state === 'jeopardy';
}

export class Sampler {
  private readonly handles = new Map<string, Set<Handle>>();
  /** Locks that the next sample covers. */
  private readonly due = new Set<string>();

  constructor(
    private readonly leases: ClusterLeases,
    private readonly samples: Sample[],
  ) {}

  /** A caller has received `lease`. */
  add(process: SimProcess, lease: Lease): void {
    for (const name of lease.names) {
      const handles = this.handles.get(name) ?? new Set();
      this.handles.set(name, handles.add({ process, lease }));
      this.due.add(name);
    }
  }

  /** Tokens of the leases that the callers of live processes believe in. */
  believedTokens(): Set<number> {
    const tokens = new Set<number>();
    for (const handles of this.handles.values()) {
      for (const { process, lease } of handles) {
        if (process.isKilled) continue;
        if (!process.isRunning || isBelieved(lease.state)) tokens.add(lease.token);
      }
    }
    return tokens;
  }

  /** Samples the locks that are due. True when that may have made a client act. */
  sample(atUs: number): boolean {
    this.leases.catchUp(({ lock, moreLocks = [] }) => {
      for (const name of [lock, ...moreLocks]) this.due.add(name);
    });
    let hasSeenLoss = false;
    for (const lock of this.due) {
      const reports = this.reportsOf(lock);
      if (reports.length > 0) this.samples.push({ atUs, lock, reports });
      hasSeenLoss ||= reports.some(({ state }) => state === 'lost');
    }
    return hasSeenLoss;
  }

  private reportsOf(lock: string): Report[] {
    const handles = this.handles.get(lock) ?? new Set();
    const reports: Report[] = [];
    let hasEndedLease = false;
    for (const handle of handles) {
      const { process, lease } = handle;
      if (process.isKilled) handles.delete(handle);
      if (process.isRunning) {
        const { token, state } = lease;
        const share = { permits: lease.permits, capacity: (lease as SemaphoreLease).capacity ?? 0 };
        reports.push({
          processId: process.id,
          token,
          state,
          ...(lease.mode !== 'exclusive' && { share }),
        });
        if (!isBelieved(state)) handles.delete(handle);
      }
      const endedUs = this.leases.byToken.get(lease.token)?.endedUs ?? 0;
      hasEndedLease ||= handles.has(handle) && Number.isFinite(endedUs);
    }
    if (!hasEndedLease) this.due.delete(lock);
    if (handles.size === 0) this.handles.delete(lock);
    return reports;
  }
}
