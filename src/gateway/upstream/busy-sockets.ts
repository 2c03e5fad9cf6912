/**
 * Finds the HTTP connections that store most of the results without a session. The leader sees one
 * caller for each upstream, so they get their own, and it slows them and not the others.
 */
import { US_PER_MS } from '../../collections/units.js';
import type { Origin } from '../../replica/base/origin.js';
import { BusyCallers } from '../../replica/quotas/busy-callers.js';
import type { RequestHead } from '../http/request-head.js';

/** The leader begins to count later than this, also within a tenant's share. */
const COUNTED_FROM = 1 / 3;
const AGENT_LENGTH_MAX = 64;

export interface ResultsReplica {
  /** `filled` is a fraction of the bound on free-form results. */
  readonly storedResults: { readonly filled: number; readonly retentionMs: number };
}

export class BusySockets {
  private counts: { sockets: BusyCallers<Origin>; programs: BusyCallers<string> } | null = null;
  private untilMs = 0;

  constructor(private readonly replica: ResultsReplica) {}

  /**
   * Counts a request that stores a result. An engine has one `peer` for each connection. A program
   * may spread its requests over many, so those of quiet connections also count together.
   */
  isBusy({ peer, userAgent }: RequestHead, routeId: string): boolean {
    const { filled, retentionMs } = this.replica.storedResults;
    const nowMs = performance.now();
    if (filled >= COUNTED_FROM) this.untilMs = nowMs + retentionMs;
    if (nowMs >= this.untilMs) {
      this.counts = null;
      return false;
    }
    this.counts ??= { sockets: new BusyCallers(), programs: new BusyCallers() };
    const [nowUs, halfLifeUs] = [nowMs * US_PER_MS, (retentionMs * US_PER_MS) / 2];
    const isBusy = this.counts.sockets.count(peer, nowUs, halfLifeUs);
    const program = [isBusy, routeId, peer.address, userAgent.slice(0, AGENT_LENGTH_MAX)].join();
    return this.counts.programs.count(program, nowUs, halfLifeUs) || isBusy;
  }
}
