/**
 * Limits the bytes of new work while a member's compaction lags. Batches first close later, which
 * slows callers that wait for their replies. Only what still exceeds the rate is refused.
 */
import { MS_PER_S, US_PER_MS } from '../../collections/units.js';
import {
  COMPACTION_LAG_MAX,
  LAG_REPORT_MS_MAX,
  LIGHT_TENANT_SHARE,
  THROTTLE_BYTES_PER_S_LEAST,
  THROTTLE_DEBT_MS_MAX,
} from '../limits.js';

const DEBT_US_MAX = THROTTLE_DEBT_MS_MAX * US_PER_MS;

export class Throttle {
  /** The greatest lag of any member, as in `Compaction.lag`. 0: nothing is limited. */
  lag = 0;
  /** True while the open batch has a renewal, which never waits. */
  hasRenewal = false;
  /** When the bytes admitted so far will have been earned at the allowed rate. */
  private earnedUs = 0;
  /** The same for each tenant, at its share of the rate. */
  private readonly tenantsEarnedUs = new Map<string, number>();
  /** Of the members that lag. */
  private readonly reports = new Map<number, { readonly lag: number; readonly atUs: number }>();

  onReport(nodeId: number, lag: number, nowUs: number): void {
    if (lag > 0) this.reports.set(nodeId, { lag: Math.min(lag, COMPACTION_LAG_MAX), atUs: nowUs });
    else this.reports.delete(nodeId);
  }

  /** A silent member receives no entries, so it slows nobody. */
  onTick(ownLag: number, nowUs: number): void {
    this.lag = ownLag;
    if (this.tenantsEarnedUs.size > 0) this.forgetTenants(nowUs);
    if (this.reports.size === 0) return;
    for (const [nodeId, { lag, atUs }] of this.reports) {
      if (nowUs - atUs > LAG_REPORT_MS_MAX * US_PER_MS) this.reports.delete(nodeId);
      else this.lag = Math.max(this.lag, lag);
    }
  }

  /** False if new work must be refused. A light tenant may go twice as far ahead of the rate. */
  admits(tenant: string | undefined, nowUs: number): boolean {
    const debtUs = this.earnedUs - nowUs;
    if (debtUs < DEBT_US_MAX) return true;
    if (tenant === undefined || debtUs >= 2 * DEBT_US_MAX) return false;
    return (this.tenantsEarnedUs.get(tenant) ?? 0) - nowUs < DEBT_US_MAX;
  }

  /** Accounts for new work that was admitted while `lag` is not 0. */
  charge(tenant: string | undefined, bytes: number, nowUs: number): void {
    const bytesPerS = THROTTLE_BYTES_PER_S_LEAST * 2 ** (COMPACTION_LAG_MAX - this.lag);
    const costUs = (bytes / bytesPerS) * MS_PER_S * US_PER_MS;
    this.earnedUs = Math.max(this.earnedUs, nowUs) + costUs;
    if (tenant === undefined) return;
    const fromUs = Math.max(this.tenantsEarnedUs.get(tenant) ?? 0, nowUs);
    // What a tenant used beyond its share counts against it for a second at most.
    const untilUs = Math.min(fromUs + costUs / LIGHT_TENANT_SHARE, nowUs + 2 * DEBT_US_MAX);
    this.tenantsEarnedUs.set(tenant, untilUs);
  }

  private forgetTenants(nowUs: number): void {
    for (const [tenant, atUs] of this.tenantsEarnedUs) {
      if (atUs <= nowUs) this.tenantsEarnedUs.delete(tenant);
    }
  }

  /** µs for which the open batch should wait; 0 or less for none. */
  waitUs(nowUs: number): number {
    return this.lag === 0 || this.hasRenewal ? 0 : this.earnedUs - nowUs;
  }
}
