/**
 * Keeps one tenant from occupying every place for waiting reads. The reads of each tenant are
 * counted only while most places are taken, and then once a turn.
 */

import type { Account } from '../connections/account.js';
import type { Connection } from '../connections/connection.js';
import { isBeyondShare } from './share.js';

export class ReadShares {
  private readonly counts = new Map<Account, number>();
  private countedUs = -1;

  constructor(
    private readonly capacity: number,
    private readonly waiting: () => Iterable<{ readonly connection: Connection }>,
  ) {}

  /**
   * Counts one more read of `connection`, beside the `total` that wait. Returns null, or the
   * account that has its share already. `turnUs` identifies the last turn.
   */
  tryTake(connection: Connection, total: number, turnUs: number): Account | null {
    if (!isBeyondShare(total, total, this.capacity)) return null;
    const account = connection.accounts.find(({ hasShare }) => hasShare);
    if (account === undefined) return null;
    if (turnUs !== this.countedUs) this.recount(turnUs);
    const own = this.counts.get(account) ?? 0;
    if (isBeyondShare(own, total, this.capacity)) return account;
    this.counts.set(account, own + 1);
    return null;
  }

  private recount(turnUs: number): void {
    this.countedUs = turnUs;
    this.counts.clear();
    for (const { connection } of this.waiting()) {
      for (const account of connection.accounts) {
        this.counts.set(account, (this.counts.get(account) ?? 0) + 1);
      }
    }
  }
}
