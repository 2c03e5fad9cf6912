/** The public Lease: a handle to an owned lease. Reentrant acquires give several handles to one. */

import { REQUEST_DEADLINE_DEFAULT_MS } from '../../limits.js';
import { placedId } from '../../schema/shards/placed-id.js';
import { checkOptions } from '../arguments.js';
import { brand } from '../brand.js';
import {
  CALL_OPTIONS,
  type CallOptions,
  checkDeadline,
  checkRelease,
  type ReleaseOptions,
} from '../call-options.js';
import type { Counters } from '../counters.js';
import { badRequest, ErrorCode, HoldfastError } from '../errors.js';
import { showInLogs } from '../inspect.js';
import { checked, markHandled } from '../mark-handled.js';
import { checkMetadata, checkTtl } from '../options.js';
import { relativeName } from '../relative-names.js';
import type { LockMode } from '../row-views.js';
import { TimeLeft } from '../time/time-left.js';
import type { Handle } from './handle.js';
import type { HoldState } from './hold.js';
import type { OwnedLease, RenewOptions } from './owned-lease.js';
import { Release, type Released } from './releases.js';

export type { Released };

/** What one handle was asked for. A reentrant acquire may ask for less than its lease has. */
export interface Asked {
  readonly name: string;
  /** Undefined: only `name`. */
  readonly names: readonly string[] | undefined;
}

/**
 * A lease on a lock or set. Pass `token` to the resource's guard with every write; watch `signal`.
 *
 * @example
 * await using lease = await client.acquire('reports/daily', { ttlMs: 30_000, waitMs: 5_000 });
 * await writeReport({ fencingToken: lease.token, signal: lease.signal });
 */
export class Lease implements AsyncDisposable {
  readonly #handle: Handle;
  readonly #ownedLease: OwnedLease;
  readonly #counters: Counters;
  readonly #deadlineMs: number;
  readonly #name: string;
  readonly #prefix: string;
  #names: readonly string[] | undefined;
  #release: Release | undefined;
  /** Set by the release. The lease itself may live on, for its other handles. */
  #finalState: HoldState | undefined;

  /** Programs call client.acquire. `deadlineMs` bounds a release that names none. */
  constructor(
    handle: Handle,
    counters: Counters,
    deadlineMs = REQUEST_DEADLINE_DEFAULT_MS,
    asked: Asked = handle.ownedLease,
    prefix = '',
  ) {
    this.#prefix = prefix;
    this.#handle = handle;
    this.#ownedLease = handle.ownedLease;
    this.#counters = counters;
    this.#deadlineMs = deadlineMs;
    this.#name = asked.name;
    this.#names = asked.names;
  }

  /** The full name of the lock; of a set, its first name. */
  get name(): string {
    return this.#name;
  }

  /** The names of a set in the given order, or only `name`. */
  get names(): readonly string[] {
    this.#names ??= [this.#name];
    return Object.freeze(this.#names);
  }

  /** `name` without the prefix of the namespace that returned this lease. */
  get relativeName(): string {
    return relativeName(this.#prefix, this.#name);
  }

  /** `names` without that prefix. */
  get relativeNames(): readonly string[] {
    return this.names.map((name) => relativeName(this.#prefix, name));
  }

  /** `shared` from the call of downgrade() on, and `exclusive` once upgrade() has succeeded. */
  get mode(): LockMode {
    return this.#ownedLease.mode;
  }

  /** The permits that it has of a semaphore; 0 in the other modes. */
  get permits(): number {
    return this.#ownedLease.keptOptions.permits;
  }

  /** The lock's policy at the grant. Guards refuse a `best-effort` lease. */
  get fencing(): 'required' | 'best-effort' {
    return this.#ownedLease.isBestEffort ? 'best-effort' : 'required';
  }

  /** Fencing token: larger than that of every earlier grant, below 2^53. An upgrade replaces it. */
  get token(): number {
    this.#handle.onRead?.();
    return this.#ownedLease.token;
  }

  /**
   * Lease id: 32 hexadecimal digits, and two more in a shard other than `main`. A secret: whoever
   * has it may release the lease.
   */
  get leaseId(): string {
    return placedId(this.#ownedLease.key, this.#ownedLease.shard.number);
  }

  /** The name of the shard that granted it; `main` in a cluster without shards. */
  get shard(): string {
    return this.#ownedLease.shard.name;
  }

  /** Revision of the grant. */
  get revision(): number {
    return this.#ownedLease.revision;
  }

  /** TTL that the cluster granted, ms. */
  get ttlMs(): number {
    return this.#ownedLease.ttlMs;
  }

  /** The maximum hold of the acquire or the policy, ms; 0 for none. */
  get holdMsMax(): number {
    return this.#ownedLease.holdMsMax;
  }

  /** The cluster time that `deadlineMs` never passes; 0 without a maximum hold. */
  get holdUntilMs(): number {
    return this.#ownedLease.holdUntilMs;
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
    return this.#finalState ?? this.#ownedLease.hold.state;
  }

  /**
   * Aborts at the safe deadline, or earlier when the cluster says that the lease has ended; the
   * reason is a HoldfastError. Does not abort on release(). Reads the clock when it is read.
   */
  get signal(): AbortSignal {
    this.#handle.onRead?.();
    return this.#ownedLease.hold.signal;
  }

  /** For a log: why renewals are failing, such as a TLS error. '' if nothing is known. */
  get renewalFault(): string {
    return this.#ownedLease.hold.renewalFault;
  }

  /**
   * Aborts when a waiter with `askYield` is queued for one of the lease's locks. The lease stays
   * held: giving way is up to the holder. The first read starts a watch, which ends with the lease.
   *
   * Without the verb `watch`, or for more than 1,024 locks, the client polls every second instead.
   */
  get yieldSignal(): AbortSignal {
    return this.#ownedLease.yieldSignal;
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
   * LIMIT `memory` for longer metadata, UNKNOWN_OUTCOME or DEADLINE_PASSED; the lease is then in
   * jeopardy or lost.
   */
  renew(options: RenewOptions = {}): Promise<void> {
    return markHandled(this.#renew(options));
  }

  /**
   * Makes the lease of the only reader exclusive, and resolves with its new token. It never waits:
   * it rejects LOCK_BUSY beside another reader, or when a concurrent reentrant call has upgraded
   * first. Also rejects MODE_MISMATCH for a semaphore, and as renew does. After UNKNOWN_OUTCOME the
   * lease counts as shared; upgrade or downgrade it again.
   */
  upgrade(options: CallOptions = {}): Promise<number> {
    return markHandled(this.#upgrade(options));
  }

  /**
   * Makes the lease shared and keeps its token; no writer gets in between. The lease counts as
   * shared from this call on, whatever the outcome, except after BAD_REQUEST or MODE_MISMATCH.
   *
   * It is refused while another reentrant handle relies on the exclusive mode, and for a lease that
   * was acquired exclusively under your own `requestId`. If another process converts the lease by
   * its id, this handle notices that only at its own next upgrade or downgrade.
   */
  downgrade(options: CallOptions = {}): Promise<void> {
    return markHandled(this.#downgrade(options));
  }

  /**
   * Gives the lock back; the next waiter is granted. Idempotent. Rejects STALE_LEASE or
   * LEASE_EXPIRED at once when the lease is over already, UNKNOWN_OUTCOME or DEADLINE_PASSED when
   * nobody answered; the release is then repeated in the background. `deadline`: ms, 1 … 60,000, as
   * a number or as `{ deadlineMs }`. With `{ unfinished: true }` the lock delay follows. After
   * BAD_REQUEST the lease is still held.
   */
  release(deadline?: number | ReleaseOptions): Promise<Released> {
    return checked(() => {
      const { deadlineMs, unfinished } = checkRelease(deadline, this.#deadlineMs);
      if (unfinished && this.#release === undefined) this.#ownedLease.markUnfinished();
      this.#release ??= this.#releaseOnce(deadlineMs);
      return this.#release.promise;
    });
  }

  /**
   * Renews a `detachable` lease and leaves it to another process. Resolves with the ticket for
   * `client.resume`, which is a secret. The lease then counts as released here, but keeps its lock
   * for one TTL. Rejects as renew does, and then passes nothing on.
   *
   * Resume and release a ticket that you cannot hand over. See "Passing a lock on" in Patterns.
   *
   * It is refused while a reentrant call shares the lease, or an upgrade or downgrade is not
   * settled.
   */
  detach(options: CallOptions = {}): Promise<string> {
    return markHandled(this.#detach(options));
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

  /** @internal */
  static markUnused(lease: Lease): void {
    lease.#ownedLease.isUnused = true;
  }

  /** dispose() with a callback; for the client only. */
  static disposeThen(
    lease: Lease,
    onDone: (failure: HoldfastError | undefined, wasDoneElsewhere: boolean) => void,
  ): void {
    lease.#release ??= lease.#releaseOnce(lease.#deadlineMs);
    const release = lease.#release;
    release.whenSettled((failure) => {
      onDone(failure && lease.#count(failure), release.wasDoneElsewhere);
    });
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
    if (this.#release !== undefined || !this.#ownedLease.hold.isLive) throw this.#overError();
    await this.#ownedLease.renewAsked(ttlMs, metadata, deadlineMs);
  }

  async #detach(given: CallOptions): Promise<string> {
    const deadlineMs = checkDeadline(checkOptions('detach', given, CALL_OPTIONS).deadlineMs);
    const { ownSession, hold, shard } = this.#ownedLease;
    if (ownSession === undefined) {
      throw badRequest('detachable', `detach: acquire ${this.name} with { detachable: true }`);
    }
    const check = (): void => {
      if (this.#release !== undefined || !hold.isLive) throw this.#overError();
      if (!this.#ownedLease.conversions.isSettled) {
        throw badRequest('mode', `detach: an upgrade or downgrade of ${this.name} is not settled`);
      }
      if (this.#handle.isAlone) return;
      throw badRequest('reentrant', `detach: a reentrant call shares the lease of ${this.name}`);
    };
    const timeLeft = new TimeLeft(shard.context.clock, deadlineMs);
    check();
    // Only the lease's own renewal reports a forced release.
    await Promise.all([ownSession.renew(deadlineMs), this.#ownedLease.renew(-1, null, deadlineMs)]);
    check();
    const ticket = ownSession.leave(timeLeft);
    this.#release = this.#releaseOnce(deadlineMs);
    return ticket;
  }

  async #upgrade(options: CallOptions): Promise<number> {
    const deadlineMs = this.#checkConversion('upgrade', options);
    const handle = this.#handle;
    const check = (): void => {
      if (handle.isReleased) throw this.#overError();
      handle.checkUpgrade();
    };
    const onExclusive = (): void => handle.startWriting();
    handle.upgrades += 1;
    try {
      return await this.#ownedLease.conversions.upgrade(deadlineMs, { check, onExclusive });
    } finally {
      handle.upgrades -= 1;
    }
  }

  async #downgrade(options: CallOptions): Promise<void> {
    const deadlineMs = this.#checkConversion('downgrade', options);
    const { isReplayable, keptOptions } = this.#ownedLease;
    if (this.#handle.hasOtherWriter) {
      throw badRequest('mode', `downgrade: a reentrant call still holds ${this.name} exclusively`);
    }
    if (isReplayable && keptOptions.mode === 'exclusive') {
      const why = 'a retry with its requestId would take it for exclusive';
      throw badRequest('request', `downgrade: the lease of ${this.name} stays as it is, or ${why}`);
    }
    this.#handle.stopWriting();
    await this.#ownedLease.conversions.downgrade(deadlineMs);
  }

  /** Returns the deadline in ms. */
  #checkConversion(call: string, given: CallOptions): number {
    const deadlineMs = checkDeadline(checkOptions(call, given, CALL_OPTIONS).deadlineMs);
    const { mode, capacity } = this.#ownedLease.keptOptions;
    if (mode === 'semaphore') {
      const message = `${call}: ${this.name} is a semaphore, which has no other mode`;
      throw new HoldfastError(ErrorCode.ModeMismatch, { message, details: { capacity } });
    }
    if (this.#release !== undefined || !this.#ownedLease.hold.isLive) throw this.#overError();
    return deadlineMs;
  }

  #releaseOnce(deadlineMs: number): Release {
    const { hold } = this.#ownedLease;
    const last = this.#ownedLease.releaseHandle(this.#handle, deadlineMs);
    this.#finalState = hold.state === 'lost' ? 'lost' : 'released';
    return (
      last ??
      new Release().settle(this.#finalState === 'lost' ? this.#overError() : { revision: 0 })
    );
  }

  #overError(): HoldfastError {
    const { error } = this.#ownedLease.hold;
    return error ?? new HoldfastError(ErrorCode.StaleLease, { details: { leaseEnd: 'released' } });
  }
}
brand(Lease, 'Lease');
showInLogs(Lease, ['name', 'token', 'mode', 'state', 'ttlMs']);
// Work from Redlock expects a signal in place of the lease, and would never see a loss. The types
// leave this out, so that the compiler leads to `lease.signal`.
Object.defineProperty(Lease.prototype, 'aborted', {
  get(this: Lease): boolean {
    return this.signal.aborted;
  },
});

/** Permits of a semaphore. Its token only identifies the holder, so guards do not take it. */
export class SemaphoreLease extends Lease {
  readonly #capacity: number;

  /** Programs call client.acquire. */
  constructor(
    handle: Handle,
    counters: Counters,
    deadlineMs?: number,
    asked?: Asked,
    prefix?: string,
  ) {
    super(handle, counters, deadlineMs, asked, prefix);
    this.#capacity = handle.ownedLease.keptOptions.capacity;
  }

  /** The permits that the semaphore has. */
  get capacity(): number {
    return this.#capacity;
  }
}
brand(SemaphoreLease, 'SemaphoreLease');

/** The lease had ended before its release: nothing is left to do. */
function isOver(error: HoldfastError): boolean {
  return (
    error.number === ErrorCode.StaleLease ||
    error.number === ErrorCode.LeaseExpired ||
    error.number === ErrorCode.SessionExpired
  );
}
