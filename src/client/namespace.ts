/** The calls that take, read and watch locks. A Client is the namespace of all names. */
import { Locking, type Work } from './acquire/locking.js';
import { checkOptions, checkSignal } from './arguments.js';
import { brand } from './brand.js';
import type { CallOptions } from './call-options.js';
import type { InOrderOptions } from './lease/in-order.js';
import type { Lease, SemaphoreLease } from './lease/lease.js';
import type { LeaseSet } from './lease/lease-set.js';
import type { LockView } from './lock-view.js';
import { checked, markHandled } from './mark-handled.js';
import { type AcquireOptions, checkName, checkPrefix, type SemaphoreOptions } from './options.js';
import { type GetOptions, type ListOptions, Reads, type TokenCheck } from './reads.js';
import { fullName, relativeItems, relativeLock, relativeLocks } from './relative-names.js';
import type { LockSummary } from './row-views.js';
import type { Router } from './shards/router.js';
import type { Target, Watches } from './shards/watches.js';
import {
  type Leadership,
  type LeaderView,
  observe,
  readUntilAnswered,
} from './streams/election.js';
import { checkWatch, type WatchItem, type WatchOptions } from './streams/watch.js';

/**
 * The locks under a prefix. Arguments, reads and events have relative names. `lease.name`, errors
 * and the cluster have the full ones. It ends with its client, and it is not access control.
 *
 * No environment variable sets a prefix, because a process that lacked it would take other locks.
 *
 * @example
 * const staging = client.namespace('staging/');
 * await staging.withLock('reports/daily', (lease) => writeReport(lease.token));
 */
export class Namespace {
  readonly #prefix: string;
  readonly #router: Router;
  readonly #locking: Locking;
  readonly #reads: Reads;
  readonly #watches: Watches;

  /** Programs call client.namespace. */
  constructor(router: Router, locking: Locking, watches: Watches, prefix = '') {
    this.#prefix = prefix;
    this.#router = router;
    this.#locking = locking;
    this.#reads = new Reads(router);
    this.#watches = watches;
  }

  /** What is put before every name. It is empty for a client. */
  get prefix(): string {
    return this.#prefix;
  }

  /** A view that puts `prefix` before every name, as it is. Throws BAD_REQUEST `prefix`. */
  namespace(prefix: string): Namespace {
    const full = checkPrefix(this.#prefix + checkPrefix(prefix));
    const locking = new Locking(this.#router, this.#locking, full);
    return new Namespace(this.#router, locking, this.#watches, full);
  }

  /**
   * Acquires a lock, waiting up to `waitMs` (default 10,000) in the order of the queue.
   * The lease is kept alive until it is released or lost.
   * Rejects LOCK_BUSY (waitMs 0; `details.holder`), WAIT_TIMEOUT, CANCELLED, CONFLICT, DISABLED
   * (`details.revision`), DEADLOCK (`details.cycle`), MODE_MISMATCH (`details.capacity`), LIMIT,
   * BAD_REQUEST, SESSION_EXPIRED, OVERLOADED, NO_QUORUM, UNKNOWN_OUTCOME or DEADLINE_PASSED.
   *
   * @example
   * await using lease = await client.acquire('shards/7', { ttlMs: 10_000, waitMs: 60_000 });
   */
  acquire(name: string, options: SemaphoreOptions): Promise<SemaphoreLease>;
  /** Acquires a lock, waiting up to `waitMs` (default 10,000). It is kept alive until released. */
  acquire(name: string, options?: AcquireOptions): Promise<Lease>;
  acquire(name: string, options: AcquireOptions = {}): Promise<Lease> {
    return this.#locking.acquire(name, options);
  }

  /**
   * Acquires up to 64 locks at once, all or none: one lease with one token. A repeated name counts
   * once. Rejects as acquire does; LOCK_BUSY has the busy lock in `details.name`.
   *
   * The names must be in one shard, and have at most 30,000 bytes in all. A set cannot be a
   * semaphore.
   *
   * @example
   * await using both = await client.acquireAll(['accounts/7', 'accounts/3']);
   */
  acquireAll(names: readonly string[], options: AcquireOptions = {}): Promise<Lease> {
    return this.#locking.acquire(names, options, true);
  }

  /**
   * Tries once. Resolves with null if the lock is held or has waiters; otherwise behaves as
   * acquire.
   */
  tryAcquire(name: string, options: SemaphoreOptions): Promise<SemaphoreLease | null>;
  /** Tries once. Resolves with null if the lock is busy. */
  tryAcquire(name: string, options?: AcquireOptions): Promise<Lease | null>;
  tryAcquire(name: string, options: AcquireOptions = {}): Promise<Lease | null> {
    return markHandled(this.#locking.tryAcquire(name, options));
  }

  /**
   * Runs `work` under a lock and gives the lock back, whatever happens. An error of the work is
   * thrown as it is; a failed release is added to its `suppressed` and counted. When the lease was
   * lost before the work ended, rejects LEASE_EXPIRED (or why it was lost) with the work's result
   * in `details.value`, also if only the release finds that out. When the release is not answered,
   * the result stands, and the release is repeated in the background and counted. Rejects before
   * the work as acquire does. Rejects BAD_REQUEST `work` if the result is a generator, a stream or
   * an observable, which would run after the release.
   *
   * @example
   * const rows = await client.withLock('tables/users', (lease) => migrate(lease.token));
   */
  withLock<Result>(name: string, work: Work<Result>): Promise<Result>;
  withLock<Result>(
    name: string,
    options: SemaphoreOptions,
    work: Work<Result, SemaphoreLease>,
  ): Promise<Result>;
  withLock<Result>(
    name: string,
    options: AcquireOptions | undefined,
    work: Work<Result>,
  ): Promise<Result>;
  withLock<Result>(
    name: string,
    options: AcquireOptions | Work<Result> | undefined,
    work?: Work<Result, SemaphoreLease>,
  ): Promise<Result> {
    if (typeof options === 'function' && work === undefined) {
      return this.#locking.withLock(name, undefined, options);
    }
    return this.#locking.withLock(name, options as AcquireOptions, work as Work<Result>);
  }

  /** Runs `work` under a set of locks: withLock, for what acquireAll acquires. */
  withLocks<Result>(names: readonly string[], work: Work<Result>): Promise<Result>;
  withLocks<Result>(
    names: readonly string[],
    options: AcquireOptions | undefined,
    work: Work<Result>,
  ): Promise<Result>;
  withLocks<Result>(
    names: readonly string[],
    options: AcquireOptions | Work<Result> | undefined,
    work?: Work<Result>,
  ): Promise<Result> {
    if (typeof options === 'function' && work === undefined) {
      return this.#locking.withLock(names, undefined, options, true);
    }
    return this.#locking.withLock(names, options as AcquireOptions, work as Work<Result>, true);
  }

  /**
   * Runs `work`, whose acquires inherit `owner`. A cycle of owners is refused with DEADLOCK.
   * Give each concurrent task an owner of its own. Rejects BAD_REQUEST `owner`.
   *
   * @example
   * await client.withOwner(`order-${id}`, () => fulfil(id));
   */
  withOwner<Result>(owner: string, work: () => Result | Promise<Result>): Promise<Result> {
    return markHandled(this.#locking.withOwner(owner, work));
  }

  /**
   * Acquires several locks one after the other, in the order of the names' bytes, so that no two
   * callers wait for each other in a circle. `deadlineMs` (1 … 3,600,000, default 10,000) bounds it
   * all. When one cannot be had or is lost meanwhile, the others are given back and its error is
   * thrown.
   *
   * Each lock has its own lease and token. The locks that it gives back were not used, so neither
   * their minimum hold nor their lock delay applies. It rejects DEADLOCK only if the cycle runs
   * through other locks of its owner.
   *
   * @example
   * await using both = await client.acquireInOrder(['accounts/7', 'accounts/3'], {});
   */
  acquireInOrder(names: readonly string[], options: InOrderOptions = {}): Promise<LeaseSet> {
    return markHandled(this.#locking.acquireInOrder(names, options));
  }

  /**
   * Takes over the lease that `lease.detach()` has left, with a new token. A ticket works once.
   * Rejects STALE_TICKET if it was used or its lease has ended, and BAD_REQUEST if it is malformed.
   * A wrong secret gives FORBIDDEN. After UNKNOWN_OUTCOME it may be used up, and its lease then
   * expires.
   *
   * A stale ticket does not mean that the work is done. See "Passing a lock on" in Patterns.
   */
  resume(ticket: string, options: CallOptions = {}): Promise<Lease> {
    return markHandled(this.#locking.resume(ticket, options));
  }

  /** Reads one lock: holders, queue, revision. Linearizable unless `stale`. */
  get(name: string, options: GetOptions = {}): Promise<LockView> {
    const prefix = this.#prefix;
    return checked(() => {
      const read = this.#reads.get(fullName(prefix, name), options);
      return markHandled(prefix === '' ? read : read.then((lock) => relativeLock(prefix, lock)));
    });
  }

  /**
   * Lists the locks under `prefix` that are held, delayed or waited for, in byte order.
   * Each page is linearizable by itself. `deadlineMs` bounds each page.
   *
   * @example
   * for await (const lock of client.list('shards/')) console.log(lock.name, lock.holder?.token);
   */
  list(prefix = '', options: ListOptions = {}): AsyncIterable<LockSummary> {
    if (this.#prefix === '') return this.#reads.list(prefix, options);
    return relativeLocks(this.#prefix, () => this.#reads.list(prefix, options, this.#prefix));
  }

  /** Whether `token` is that of a present holder of the lock. Linearizable. */
  check(name: string, token: number, options: CallOptions = {}): Promise<TokenCheck> {
    return checked(() =>
      markHandled(this.#reads.check(fullName(this.#prefix, name), token, options)),
    );
  }

  /**
   * Follows one lock: every event once, in order, over lost connections and changes of leader.
   * Throws COMPACTED when what comes next is no longer kept, unless `recovers`; BAD_REQUEST.
   *
   * It has a connection of its own, and throws LIMIT `connections` if no node has room for that. To
   * resume in another process, pass the `revision` of a `progress` item plus 1 as `fromRevision`.
   *
   * @example
   * for await (const item of client.watch('reports/daily')) console.log(item.type);
   */
  watch(name: string, options: WatchOptions = {}): AsyncIterable<WatchItem> {
    const full = checkName(fullName(this.#prefix, name));
    return this.#watch([full, null], checkWatch('watch', options));
  }

  /**
   * Follows every lock whose name starts with `prefix`; see watch().
   *
   * Over several shards, the snapshot is complete at the first `progress` item. While one shard is
   * down, the watch delivers the events of the others, but no `progress` items.
   *
   * @example
   * for await (const item of client.watchPrefix('shards/', { snapshot: true, recovers: true })) {
   *   if (item.type === 'granted') console.log(item.name, item.token);
   * }
   */
  watchPrefix(prefix: string, options: WatchOptions = {}): AsyncIterable<WatchItem> {
    const full = checkPrefix(this.#prefix + checkPrefix(prefix));
    return this.#watch([null, full], checkWatch('watchPrefix', options));
  }

  /**
   * Stands for election and resolves when it is won: an acquire of the lock `name`, with a value
   * that observers see. Rejects as acquire does.
   *
   * @example
   * await using leadership = await client.elect('primary', '10.0.0.7:5432', { waitMs: 60_000 });
   */
  elect(name: string, value: string, options: AcquireOptions = {}): Promise<Leadership> {
    return markHandled(this.#locking.elect(name, value, options));
  }

  /**
   * Who leads an election, now and at every change, the times without a leader included.
   *
   * @example
   * for await (const view of client.observe('primary')) console.log(view);
   */
  observe(name: string, options: Pick<WatchOptions, 'signal'> = {}): AsyncIterable<LeaderView> {
    const signal = checkSignal(checkOptions('observe', options, ['signal']).signal);
    const items = this.watch(name, { signal, snapshot: true, recovers: true });
    const get = (): Promise<LockView> => this.get(name);
    const router = this.#router;
    return observe(items, () =>
      readUntilAnswered(router.mapCache.context, get, signal, (error) =>
        router.ownerOf(fullName(this.#prefix, name)).context.outages.reportRetry(error),
      ),
    );
  }

  #watch(target: Target, options: WatchOptions): AsyncIterable<WatchItem> {
    const items = this.#watches.watch(this.#router, target, options);
    return this.#prefix === '' ? items : relativeItems(this.#prefix, items);
  }
}
brand(Namespace, 'Namespace');
