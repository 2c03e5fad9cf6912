/** The public Lease: a handle to an owned lease. Reentrant acquires give several handles to one. */
import { REQUEST_DEADLINE_DEFAULT_MS } from '../../limits.js';
import { checkOptions } from '../arguments.js';
import { type CallOptions, checkDeadline, checkEndDeadline } from '../call-options.js';
import type { Counters } from '../counters.js';
import { ErrorCode, HoldfastError } from '../errors.js';
import { checked, markHandled } from '../mark-handled.js';
import { checkMetadata, checkTtl } from '../options.js';
import { LazyResult } from '../results.js';
import type { HoldState } from './hold.js';
import type { OwnedLease, RenewOptions } from './owned-lease.js';
import type { Released } from './releases.js';

export type { Released };

/**
 * A lease on a lock. Pass `token` to the guard of the resource with every write; watch `signal`.
 *
 * @example
 * await using lease = await client.acquire('reports/daily', { ttlMs: 30_000, waitMs: 5_000 });
 * await writeReport({ fencingToken: lease.token, signal: lease.signal });
 */
export class Lease implements AsyncDisposable {
  readonly #ownedLease: OwnedLease;
  readonly #counters: Counters;
  readonly #deadlineMs: number;
  #release: LazyResult<Released> | undefined;

  /** Programs call client.acquire. `deadlineMs` bounds a release that names none. */
  constructor(
    ownedLease: OwnedLease,
    counters: Counters,
    deadlineMs = REQUEST_DEADLINE_DEFAULT_MS,
  ) {
    this.#ownedLease = ownedLease;
    this.#counters = counters;
    this.#deadlineMs = deadlineMs;
    ownedLease.handles += 1;
  }

  /** Name of the lock. */
  get name(): string {
    return this.#ownedLease.name;
  }

  /** Fencing token: larger than that of every earlier grant. Below 2^53. */
  get token(): number {
    return this.#ownedLease.token;
  }

  /** Lease id, 32 hexadecimal digits. A secret: whoever has it may release the lease. */
  get leaseId(): string {
    return this.#ownedLease.key;
  }

  /** Revision of the grant. */
  get revision(): number {
    return this.#ownedLease.revision;
  }

  /** TTL that the cluster granted, ms. */
  get ttlMs(): number {
    return this.#ownedLease.ttlMs;
  }

  /** Deadline in cluster time, ms, as far as this process has heard. */
  get deadlineMs(): number {
    return this.#ownedLease.hold.deadlineMs;
  }

  /**
   * `held`: sure, until the safe deadline. `jeopardy`: start nothing new. `lost`: stop. `released`.
   * Reads the clock: never `held` past the safe deadline, however late timers fire.
   */
  get state(): HoldState {
    return this.#release === undefined ? this.#ownedLease.hold.state : 'released';
  }

  /**
   * Aborts at the safe deadline, or earlier when the cluster says that the lease has ended; the
   * reason is a HoldfastError. Does not abort on release(). Reads the clock when it is read.
   */
  get signal(): AbortSignal {
    return this.#ownedLease.hold.signal;
  }

  /** Milliseconds until the safe deadline; 0 when lost or released. */
  remainingMs(): number {
    return this.#release === undefined ? this.#ownedLease.hold.remainingMs() : 0;
  }

  /**
   * Resolves when the lease is held: at once, or after jeopardy. Rejects with the reason when it is
   * lost (LEASE_EXPIRED, STALE_LEASE, SESSION_EXPIRED) or released. Settles by the safe deadline.
   */
  ready(): Promise<void> {
    if (this.#release === undefined) return this.#ownedLease.hold.ready();
    const message = `lease of ${this.name} was released: it cannot become ready`;
    const error = new HoldfastError(ErrorCode.LeaseExpired, { message, outcome: 'none' });
    return markHandled(Promise.reject(error));
  }

  /**
   * Renews now, optionally with another TTL or metadata; not needed to keep the lease. A shorter
   * TTL never moves the deadline back. Rejects STALE_LEASE when it has ended, BAD_REQUEST `ttl_ms`,
   * UNKNOWN_OUTCOME or DEADLINE_PASSED; the lease is then in jeopardy or lost.
   */
  renew(options: RenewOptions = {}): Promise<void> {
    return markHandled(this.#renew(options));
  }

  /**
   * Gives the lock back; the next waiter is granted. Idempotent. Rejects STALE_LEASE or
   * LEASE_EXPIRED at once when the lease is over already, UNKNOWN_OUTCOME or DEADLINE_PASSED when
   * nobody answered; the release is then repeated in the background. `deadline`: ms, 1 … 60,000, as
   * a number or as `{ deadlineMs }`. After BAD_REQUEST the lease is still held.
   */
  release(deadline?: number | CallOptions): Promise<Released> {
    return checked(() => {
      const deadlineMs = checkEndDeadline('release', deadline, this.#deadlineMs);
      this.#release ??= this.#releaseOnce(deadlineMs);
      return this.#release.promise;
    });
  }

  /** release() for `await using`: a lease that is over already is counted, not thrown. */
  async [Symbol.asyncDispose](): Promise<void> {
    await this.dispose();
  }

  /** Releases and never rejects. Resolves with the failure that was counted, or undefined. */
  dispose(): Promise<HoldfastError | undefined> {
    return Lease.counted(this, this.release());
  }

  /** What dispose() makes of a release of `lease`; for the client only. */
  static async counted(
    lease: Lease,
    release: Promise<Released>,
  ): Promise<HoldfastError | undefined> {
    try {
      await release;
      return undefined;
    } catch (error) {
      if (!(error instanceof HoldfastError)) throw error;
      return lease.#count(error);
    }
  }

  /** dispose() with a callback; for the client only. */
  static disposeThen(lease: Lease, onDone: (failure?: HoldfastError) => void): void {
    lease.#release ??= lease.#releaseOnce(lease.#deadlineMs);
    lease.#release.whenSettled((failure) => onDone(failure && lease.#count(failure)));
  }

  #count(failure: HoldfastError): HoldfastError {
    if (isOver(failure)) this.#counters.staleDisposals += 1;
    else this.#counters.releaseFailures += 1;
    return failure;
  }

  async #renew(given: RenewOptions): Promise<void> {
    const options = checkOptions('renew', given, ['ttlMs', 'metadata', 'deadlineMs']);
    const ttlMs = checkTtl(options.ttlMs) ?? -1;
    const metadata = checkMetadata(options.metadata);
    const deadlineMs = checkDeadline(options.deadlineMs);
    if (this.#release !== undefined || !this.#ownedLease.hold.isLive) await this.#rejectOver();
    await this.#ownedLease.renewAsked(ttlMs, metadata, deadlineMs);
  }

  #releaseOnce(deadlineMs: number): LazyResult<Released> {
    this.#ownedLease.handles -= 1;
    if (this.#ownedLease.handles > 0) return new LazyResult<Released>().settle({ revision: 0 });
    return this.#ownedLease.release(deadlineMs);
  }

  async #rejectOver(): Promise<never> {
    const { error } = this.#ownedLease.hold;
    throw error ?? new HoldfastError(ErrorCode.StaleLease, { details: { leaseEnd: 'released' } });
  }
}

/** The lease had ended before its release: nothing is left to do. */
function isOver(error: HoldfastError): boolean {
  return (
    error.number === ErrorCode.StaleLease ||
    error.number === ErrorCode.LeaseExpired ||
    error.number === ErrorCode.SessionExpired
  );
}
