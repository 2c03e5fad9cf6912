/** The usage and the quota of one principal, tenant or source address. */
import type { QuotaRecord } from '../../core/locks/access/records.js';
import { PrincipalCounts, type Usage } from '../../core/locks/tables/usage.js';
import { InFlight } from './in-flight.js';

export const NO_QUOTA: QuotaRecord = {};

export class Account {
  quota = NO_QUOTA;
  /**
   * True when the account may use only a share of the resources that all tenants have in common.
   */
  hasShare = false;
  /** The account counts its connections, the client sockets among them, and their watches. */
  users = 0;
  sockets = 0;
  watches = 0;
  readonly inFlight = new InFlight();
  /** The key of the bucket for requests of high priority. */
  readonly priorityKey: string;
  private principals: readonly number[] = [];
  private sum: PrincipalCounts | null = null;
  private summedAt = -1;

  /** @param key `scope:subject` */
  constructor(readonly key: string) {
    this.priorityKey = `!${key}`;
  }

  configure(quota: QuotaRecord, principals: readonly number[], hasShare: boolean): void {
    this.quota = quota;
    this.principals = principals;
    this.hasShare = hasShare;
    this.summedAt = -1;
  }

  has(principal: number): boolean {
    return this.principals.includes(principal);
  }

  /**
   * Returns what the account's principals have in the applied state. A sum is reused within one
   * applied index.
   */
  counts(usage: Usage, appliedIndex: number): PrincipalCounts {
    const { principals } = this;
    if (principals.length === 1) return usage.of(principals[0] as number);
    if (this.sum !== null && this.summedAt === appliedIndex) return this.sum;
    const sum = new PrincipalCounts();
    for (const principal of principals) {
      const counts = usage.of(principal);
      sum.claimBytes += counts.claimBytes;
      sum.leases += counts.leases;
      sum.waits += counts.waits;
      sum.sessions += counts.sessions;
      sum.freeResults += counts.freeResults;
      sum.freeResultBytes += counts.freeResultBytes;
      sum.sessionResults += counts.sessionResults;
    }
    this.sum = sum;
    this.summedAt = appliedIndex;
    return sum;
  }
}
