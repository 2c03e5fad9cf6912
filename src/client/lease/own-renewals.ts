/** The renewals of a lease that has no session, or whose TTL in the cluster is in doubt. */
import { SUSPECT_MS_MIN } from '../bounds.js';
import type { ShardServices } from '../shard-services.js';
import type { Hold } from './hold.js';
import type { Renewable } from './renewal-loop.js';

interface Renewed {
  readonly hold: Hold;
  readonly reachMs: number;
  renewInBackground(): Promise<void>;
}

export class OwnRenewals implements Renewable {
  readonly #shard: ShardServices;
  readonly #ownedLease: Renewed;

  constructor(shard: ShardServices, ownedLease: Renewed) {
    this.#shard = shard;
    this.#ownedLease = ownedLease;
  }

  get shortestTtlMs(): number {
    return this.#ownedLease.reachMs;
  }

  renew(): Promise<void> {
    return this.#ownedLease.renewInBackground();
  }

  onFailed(): void {
    this.#ownedLease.hold.jeopardize();
  }

  onUnanswered(timeoutMs: number): void {
    this.#ownedLease.hold.jeopardize();
    this.#shard.leader.suspect(Math.max(timeoutMs, SUSPECT_MS_MIN));
  }
}
