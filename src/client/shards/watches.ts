/**
 * Opens each watch at the shards that own its names. A watch that has delivered nothing follows a
 * move. Any other fails with COMPACTED, or with `recovers` starts again from a snapshot (I9).
 */
import { REQUEST_DEADLINE_DEFAULT_MS } from '../../limits.js';
import { MAP_SURVEY_GAP_MS } from '../bounds.js';
import { clientClosed, ErrorCode, HoldfastError } from '../errors.js';
import { markHandled } from '../mark-handled.js';
import { type WatchItem, type WatchOptions, WatchStream } from '../streams/watch.js';
import { withinDeadline } from '../time/within-deadline.js';
import { mergeWatches, SnapshotRestarted } from './merged-watch.js';
import { movingBackoffMs } from './route.js';
import { needsOneShard, type Router } from './router.js';
import type { Shard } from './shard.js';

export type Target = readonly [name: string, prefix: null] | readonly [name: null, prefix: string];

/** The shards of a watch are not, or not certainly, the owners of its names. */
class Misplaced extends HoldfastError {
  constructor() {
    super(ErrorCode.Compacted, { message: 'names of this watch have moved between shards' });
  }
}

class RoutedWatch {
  hasDelivered = false;
  isClosed = false;
  #shards: Shard[] = [];
  #streams: WatchStream[] = [];
  #restarts = 0;

  constructor(
    private readonly router: Router,
    private readonly target: Target,
    private options: WatchOptions,
  ) {}

  /** Opens the streams. Throws CROSS_SHARD for `fromRevision` on a spread prefix. */
  open(): Pick<WatchStream, 'next'> {
    this.router.mapCache.checkOpen();
    this.#shards = this.#owners();
    const isSpread = this.#shards.length > 1;
    if (isSpread && this.options.fromRevision !== undefined) throw needsOneShard('fromRevision');
    this.#streams = this.#shards.map((shard) => this.#streamAt(shard, isSpread));
    if (!isSpread) return this.#streams[0] as WatchStream;
    const items = mergeWatches(this.#streams, () => this.#confirm());
    return { next: async () => (await items.next()).value };
  }

  close(error?: HoldfastError): void {
    this.isClosed = error === undefined;
    for (const stream of this.#streams) stream.close(error);
  }

  /** Resolves when the watch may be opened again after `error`, and rejects if it may not. */
  async recover(error: unknown): Promise<void> {
    const { mapCache, isPinned } = this.router;
    const { recovers = false, signal } = this.options;
    for (const stream of this.#streams) stream.close();
    if (this.isClosed) return;
    if (!(error instanceof HoldfastError)) throw error;
    const isRefused = error.code === 'CROSS_SHARD' || (error.code === 'WRONG_SHARD' && !isPinned);
    if (!isRefused && error.code !== 'COMPACTED') throw error;
    const isUnplaced = isRefused || error instanceof Misplaced || this.#shards.length > 1;
    if (!(error instanceof SnapshotRestarted) && (this.hasDelivered || !isUnplaced)) {
      if (!recovers) throw isRefused ? new Misplaced() : error;
      mapCache.context.counters.watchesCompacted += 1;
      this.options = { signal, recovers, snapshot: true };
      this.hasDelivered = false;
      this.#restarts = 0;
    }
    for (const shard of this.#shards) void mapCache.reload(shard);
    await mapCache.pause(movingBackoffMs(mapCache.context.clock, this.#restarts), signal);
    this.#restarts += 1;
  }

  #owners(): Shard[] {
    const [name, prefix] = this.target;
    return name === null ? this.router.ownersUnder(prefix) : [this.router.ownerOf(name)];
  }

  #streamAt(shard: Shard, isSpread: boolean): WatchStream {
    const { router, target, options } = this;
    const { mapCache } = router;
    const { dial, addresses } = shard.leader;
    const onSilence = (): HoldfastError | undefined => {
      mapCache.suspect(shard);
      return this.#owners().includes(shard) ? undefined : new Misplaced();
    };
    const isPartial = isSpread || (router.isPinned && mapCache.isSharded && target[0] === null);
    const nodes = { dial, addresses, isPartial, onSilence };
    const recovers = options.recovers === true && !isSpread;
    return new WatchStream(shard.context, nodes, target, { ...options, recovers });
  }

  async #confirm(): Promise<void> {
    const { router } = this;
    const timeLeft = router.timeLeft(REQUEST_DEADLINE_DEFAULT_MS);
    const confirming = router.confirmedOwners(this.target[1] ?? '', timeLeft);
    const owners = await withinDeadline(router.mapCache.context, confirming, {
      what: 'the read of the shard map',
      deadlineMs: timeLeft.ms,
      signal: this.options.signal ?? undefined,
      codeAtDeadline: () => ErrorCode.DeadlinePassed,
    }).catch((error: unknown) => {
      if (!(error instanceof HoldfastError)) throw error;
      throw error.retryable || error.code === 'DEADLINE_PASSED' ? new Misplaced() : error;
    });
    if (owners.some((shard) => !this.#shards.includes(shard))) throw new Misplaced();
    if (owners.some((shard) => router.mapCache.awaitsHashSlots(shard, this.target[1] ?? ''))) {
      void markHandled(this.#followUnfinishedMove());
    }
  }

  /**
   * Polls the map during a move. Hash slots that arrive end a stream. But a restore of their source
   * can take them back on the way, and no shard of this watch would notice that.
   */
  async #followUnfinishedMove(): Promise<void> {
    const { mapCache } = this.router;
    const streams = this.#streams;
    while (this.#streams === streams && !this.isClosed) {
      if (this.#owners().some((shard) => !this.#shards.includes(shard))) {
        for (const stream of streams) stream.close(new Misplaced());
        return;
      }
      for (const shard of mapCache.live) void mapCache.reload(shard);
      await mapCache.pause(MAP_SURVEY_GAP_MS / 2);
    }
  }
}

/** The watches of one client. Closing the client ends them. */
export class Watches {
  readonly #open = new Set<RoutedWatch>();

  /** The first next() opens the connections. */
  async *watch(
    router: Router,
    target: Target,
    options: WatchOptions,
  ): AsyncGenerator<WatchItem, void, undefined> {
    router.mapCache.checkOpen();
    if (options.signal?.aborted === true) return;
    const watch = new RoutedWatch(router, target, options);
    const stop = router.mapCache.context.aborts.watch(options.signal, () => watch.close());
    this.#open.add(watch);
    try {
      while (!watch.isClosed) {
        const items = watch.open();
        try {
          for (;;) {
            const item = await items.next();
            if (item === undefined || watch.isClosed) return;
            watch.hasDelivered = true;
            yield item;
          }
        } catch (error) {
          await watch.recover(error);
        }
      }
    } finally {
      stop();
      watch.close();
      this.#open.delete(watch);
    }
  }

  close(): void {
    for (const watch of this.#open) if (!watch.isClosed) watch.close(clientClosed('none'));
  }
}
