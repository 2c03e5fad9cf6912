/**
 * Releases the leases whose work returns after the client was closed. A closed client has no
 * connection, so this opens one for as long as such releases are under way.
 */
import { CLOSE_DEADLINE_DEFAULT_MS } from '../bounds.js';
import type { LeaseRef, Release } from '../lease/releases.js';
import type { ShardServices } from '../shard-services.js';

export class LateReleases {
  #shard: ShardServices | undefined;
  #count = 0;

  constructor(private readonly open: () => ShardServices) {}

  /** It settles within `deadlineMs`. After 2 s without an answer, the lease is left to expire. */
  release(lease: LeaseRef, deadlineMs: number): Release {
    this.#shard ??= this.open();
    const shard = this.#shard;
    const limitMs = Math.min(deadlineMs, CLOSE_DEADLINE_DEFAULT_MS);
    const release = shard.releases.release(lease, limitMs);
    const end = (): Promise<void> => this.#end(shard, CLOSE_DEADLINE_DEFAULT_MS - limitMs);
    this.#count += 1;
    void release.promise.then(end, end);
    return release;
  }

  async #end({ cleanup, leader, context }: ShardServices, leftMs: number): Promise<void> {
    this.#count -= 1;
    if (this.#count > 0) return;
    this.#shard = undefined;
    await cleanup.close(leftMs);
    leader.close();
    context.close();
  }
}
