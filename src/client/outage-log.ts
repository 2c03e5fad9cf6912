/** Warns of the outage that the waits and streams of one shard are outlasting. */
import { OUTAGE_QUIET_MS, WARNING_GAP_MS } from './bounds.js';
import type { HoldfastError } from './errors.js';
import type { Clock } from './time/clock.js';
import type { Warn } from './warnings.js';

/** The errors of a call that has spent its deadline on an outage. */
export const OUTAGES: readonly string[] = ['DEADLINE_PASSED', 'NO_QUORUM', 'SHARD_MOVING'];

export interface Cause {
  /** Causes of one kind differ only in details, such as the address. */
  readonly kind: string;
  readonly message: string;
}

export class OutageLog {
  /** Why the latest search for the leader has failed. Undefined once one has succeeded. */
  leaderless: Cause | undefined;
  /** By kind, so that causes that alternate are not each news. */
  readonly #warnedAtMs = new Map<string, number>();

  constructor(
    private readonly clock: Pick<Clock, 'nowMs'>,
    private readonly warn: Warn | undefined,
  ) {}

  /** Reports a failed attempt of something that has been failing since `sinceMs`. */
  report({ kind, message }: Cause, sinceMs: number): void {
    const nowMs = this.clock.nowMs();
    if (nowMs - sinceMs < OUTAGE_QUIET_MS) return;
    for (const [earlier, atMs] of this.#warnedAtMs) {
      if (nowMs - atMs >= WARNING_GAP_MS) this.#warnedAtMs.delete(earlier);
    }
    if (this.#warnedAtMs.has(kind)) return;
    this.#warnedAtMs.set(kind, nowMs);
    this.warn?.(`waiting for the cluster: ${message}`, 'HOLDFAST_OUTAGE');
  }

  /** Reports the error of a call that is made again. */
  reportRetry({ code, message }: HoldfastError): void {
    if (!OUTAGES.includes(code) && code !== 'UNKNOWN_OUTCOME') return;
    this.report(this.leaderless ?? { kind: code, message }, Number.NEGATIVE_INFINITY);
  }
}
