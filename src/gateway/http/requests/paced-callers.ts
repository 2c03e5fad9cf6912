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

/** Callers are numbered from this share of the bound on, before the leader starts to count. */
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
   * Counts a request that stores a result, and returns its caller's number; 0 while results are far
   * from their bound. A program may use many connections and nodes, so it is known by address and
   * User-Agent. Its busy connections count as one caller, and its quiet ones as another.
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

/** The User-Agent of a hop. It identifies the caller, whose address the other shard cannot see. */
export function hopAgentOf({ peer, userAgent }: RequestHead): string {
  return `holdfast-hop/${hashOf([peer.address, userAgent].join())}`;
}

function hashOf(text: string): number {
  return createHash('sha256').update(text).digest().readUIntBE(0, NUMBER_BYTES);
}
