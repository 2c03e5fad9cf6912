/**
 * Finds the HTTP connections that store most of the results without a session. The leader sees one
 * caller for each upstream, so they get their own, and it slows them and not the others.
 */
import { US_PER_MS } from '../../collections/units.js';
import type { Origin } from '../../replica/base/origin.js';
import { BusyCallers } from '../../replica/quotas/busy-callers.js';

/** The leader begins to count later than this, also within a tenant's share. */
const COUNTED_FROM = 1 / 3;

export interface ResultsReplica {
  /** `filled` is a fraction of the bound on free-form results. */
  readonly storedResults: { readonly filled: number; readonly retentionMs: number };
}

export class BusySockets {
  private callers: BusyCallers<Origin | string> | null = null;
  private untilMs = 0;

  constructor(private readonly replica: ResultsReplica) {}

  /**
   * Counts a request that stores a result. An engine has one `peer` for each connection. A caller
   * may open one for each request, so a first request also counts for its address and route.
   */
  isBusy(peer: Origin, routeId: string): boolean {
    const { filled, retentionMs } = this.replica.storedResults;
    const nowMs = performance.now();
    if (filled >= COUNTED_FROM) this.untilMs = nowMs + retentionMs;
    this.callers = nowMs < this.untilMs ? (this.callers ?? new BusyCallers()) : null;
    const { callers } = this;
    if (callers === null) return false;
    const [nowUs, halfLifeUs] = [nowMs * US_PER_MS, (retentionMs * US_PER_MS) / 2];
    const isFirst = !callers.has(peer);
    if (callers.count(peer, nowUs, halfLifeUs)) return true;
    return isFirst && callers.count(`${routeId} ${peer.address}`, nowUs, halfLifeUs);
  }
}
