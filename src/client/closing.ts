/**
 * The order in which close() ends what a client has under way. Acquires go first, so that no
 * release grants one. Holders may then finish during the drain, and only after that are they told.
 *
 * The work that calls close() is waited for like any other. A signal handler that the work has
 * registered runs in the same async context, so the two cannot be told apart.
 */
import { Commands } from '../schema/commands.js';
import type { Locking } from './acquire/locking.js';
import { clientClosed } from './errors.js';
import { awaitWork, giveUp, until } from './lease/kept-leases.js';
import type { OwnedLease } from './lease/owned-lease.js';
import { renewOperation } from './lease/renew-operation.js';
import { ignore } from './mark-handled.js';
import type { ShardMapCache } from './shards/map-cache.js';
import type { Watches } from './shards/watches.js';

export class Closing {
  #close: Promise<void> | undefined;
  #releasesAll = false;
  /** The leases held when the close aborted their signals. A later `releaseAll` frees them. */
  #told: readonly OwnedLease[] = [];

  constructor(
    private readonly mapCache: ShardMapCache,
    private readonly locking: Locking,
    private readonly watches: Watches,
  ) {}

  /** A second call waits for the first. With `releasesAll` it frees the leases that were kept. */
  close(deadlineMs: number, releasesAll: boolean): Promise<void> {
    this.#releasesAll ||= releasesAll;
    if (this.#close !== undefined) {
      if (!releasesAll) return this.#close;
      const released = giveUp(this.#told, deadlineMs).catch(() => {
        this.mapCache.context.counters.releaseFailures += 1;
      });
      return Promise.all([this.#close, released]).then(ignore);
    }
    // Abort listeners run inside #end and must already find the client closed.
    this.#close = Promise.resolve();
    this.mapCache.isClosing = true;
    const end = (): Promise<void> => this.#end(deadlineMs);
    this.#close = this.mapCache.drainTimeoutMs > 0 ? this.#drain().then(end) : end();
    return this.#close;
  }

  #drain(): Promise<void> {
    const { context, opened } = this.mapCache;
    const isDrained = (): boolean => {
      // An acquire that has waited for room in its session may have been sent since the last look.
      for (const { leader } of opened) leader.failEach(Commands.Acquire.number);
      let held = this.locking.leasesAlone.size;
      for (const { sessions, releases } of opened) held += sessions.leaseCount + releases.underWay;
      return held === 0;
    };
    return until(context, isDrained, this.mapCache.drainTimeoutMs);
  }

  async #end(deadlineMs: number): Promise<void> {
    const { mapCache } = this;
    const { context, opened } = mapCache;
    const held = [
      ...this.locking.leasesAlone,
      ...opened.flatMap(({ sessions }) => sessions.leases),
    ];
    if (this.#releasesAll) void giveUp(held, deadlineMs);
    else this.#told = held;
    mapCache.stop();
    this.watches.close();
    for (const { audits, parking, leader } of opened) {
      audits.close();
      parking.close();
      leader.failAll();
    }
    const alone = this.#endLeasesAlone(deadlineMs);
    const closes = opened.flatMap(({ sessions }) => sessions.closeAll(deadlineMs));
    const cleanups = opened.map(({ cleanup }) => cleanup.close(deadlineMs));
    this.locking.stop();
    const results = await Promise.allSettled([...alone, ...closes, ...cleanups]);
    for (const result of results) {
      if (result.status === 'rejected') context.counters.releaseFailures += 1;
    }
    for (const shard of opened) {
      shard.leader.close();
      shard.context.close();
    }
    context.close();
  }

  /** Ends the leases that have no session. */
  #endLeasesAlone(deadlineMs: number): Promise<unknown>[] {
    const error = clientClosed('applied');
    const endings: Promise<unknown>[] = [];
    const leases = [...this.locking.leasesAlone];
    const atWork = leases.filter(({ isInUse }) => isInUse);
    // The repeat of a request id gives a second object for the same lease.
    const kept = new Set(atWork.map(({ key }) => key));
    for (const lease of leases) {
      if (kept.has(lease.key)) lease.abandon(error);
      else endings.push(lease.release(deadlineMs, error).promise);
    }
    return atWork.length === 0 ? endings : [...endings, this.#keep(atWork, deadlineMs)];
  }

  async #keep(leases: readonly OwnedLease[], deadlineMs: number): Promise<void> {
    const renewals = leases.map(({ ttlMs, leaseId, shard }) => {
      const spec = { deadlineMs: ttlMs, isLogged: true, isEssential: true, isOwnWork: true };
      const operation = renewOperation(leaseId, null, null);
      return { ttlMs, renew: () => shard.leader.call({ ...spec, operation }).result };
    });
    for (const { shard } of leases) shard.cleanup.beginCall();
    await awaitWork(this.mapCache.context, leases, renewals, deadlineMs);
    for (const { shard } of leases) shard.cleanup.endCall();
  }
}
