/**
 * Numbers the HTTP callers that store results without a session. They share the gateway's
 * connection, so the leader needs these numbers to slow the busy ones and not the others. Only the
 * leader can judge that, because no gateway sees all callers.
 */
import { createHash } from 'node:crypto';
import { US_PER_MS } from '../../../collections/units.js';
import type { Origin } from '../../../replica/base/origin.js';
import { BusyCallers } from '../../../replica/quotas/busy-callers.js';
import type { RequestHead } from './request-head.js';

/** The leader begins to count later than this, also within a tenant's share. */
const COUNTED_FROM = 1 / 3;
const NUMBER_BYTES = 6;

export interface ResultsReplica {
  /** `filled` is a fraction of the bound on free-form results. */
  readonly storedResults: { readonly filled: number; readonly retentionMs: number };
}

export class PacedCallers {
  /** An engine has one `peer` for each connection. */
  private sockets: BusyCallers<Origin> | null = null;
  private untilMs = 0;

  constructor(private readonly replica: ResultsReplica) {}

  /**
   * Counts a request that stores a result, and returns its caller's number, or 0 far from the
   * bound. A program may spread its requests over many connections and nodes, so it is known by its
   * address and agent. Its busy connections are one caller, and its quiet ones another.
   */
  numberOf({ peer, userAgent }: RequestHead, routeId: string): number {
    const { filled, retentionMs } = this.replica.storedResults;
    const nowMs = performance.now();
    if (filled >= COUNTED_FROM) this.untilMs = nowMs + retentionMs;
    if (nowMs >= this.untilMs) {
      this.sockets = null;
      return 0;
    }
    this.sockets ??= new BusyCallers();
    const isBusy = this.sockets.count(peer, nowMs * US_PER_MS, (retentionMs * US_PER_MS) / 2);
    return 1 + hashOf([isBusy, routeId, peer.address, userAgent].join());
  }
}

/** The agent of a hop to another shard. It stands for the caller, whose address that cannot see. */
export function hopAgentOf({ peer, userAgent }: RequestHead): string {
  return `holdfast-hop/${hashOf([peer.address, userAgent].join())}`;
}

function hashOf(text: string): number {
  return createHash('sha256').update(text).digest().readUIntBE(0, NUMBER_BYTES);
}
