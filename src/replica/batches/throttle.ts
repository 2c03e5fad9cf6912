/**
 * Limits the bytes of new work while a member's compaction lags. Batches first close later, which
 * slows callers that wait for their replies. Only what still exceeds the rate is refused.
 */
import { MS_PER_S, US_PER_MS } from '../../collections/units.js';
import {
  COMPACTION_LAG_MAX,
  LAG_REPORT_MS_MAX,
  THROTTLE_BYTES_PER_S_LEAST,
  THROTTLE_DEBT_MS_MAX,
} from '../limits.js';

export class Throttle {
  /** The greatest lag of any member, as in `Compaction.lag`. 0: nothing is limited. */
  lag = 0;
  /** True while the open batch has a renewal, which never waits. */
  hasRenewal = false;
  /** When the bytes admitted so far will have been earned at the allowed rate. */
  private earnedUs = 0;
  /** Of the members that lag. */
  private readonly reports = new Map<number, { readonly lag: number; readonly atUs: number }>();

  onReport(nodeId: number, lag: number, nowUs: number): void {
    if (lag > 0) this.reports.set(nodeId, { lag: Math.min(lag, COMPACTION_LAG_MAX), atUs: nowUs });
    else this.reports.delete(nodeId);
  }

  /** A silent member receives no entries, so it slows nobody. */
  onTick(ownLag: number, nowUs: number): void {
    this.lag = ownLag;
    if (this.reports.size === 0) return;
    for (const [nodeId, { lag, atUs }] of this.reports) {
      if (nowUs - atUs > LAG_REPORT_MS_MAX * US_PER_MS) this.reports.delete(nodeId);
      else this.lag = Math.max(this.lag, lag);
    }
  }

  /** Accounts for new work while `lag` is not 0. Returns false if it must be refused. */
  tryAdmit(bytes: number, nowUs: number): boolean {
    if (this.earnedUs - nowUs >= THROTTLE_DEBT_MS_MAX * US_PER_MS) return false;
    const bytesPerS = THROTTLE_BYTES_PER_S_LEAST * 2 ** (COMPACTION_LAG_MAX - this.lag);
    this.earnedUs = Math.max(this.earnedUs, nowUs) + (bytes / bytesPerS) * MS_PER_S * US_PER_MS;
    return true;
  }

  /** µs for which the open batch should wait; 0 or less for none. */
  waitUs(nowUs: number): number {
    return this.lag === 0 || this.hasRenewal ? 0 : this.earnedUs - nowUs;
  }
}
