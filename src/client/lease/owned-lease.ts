/**
 * A lease that this client owns: its hold, renewals, release and count of handles. It is renewed by
 * its session, or by its own loop if it has none. If it ends without a confirmed release, a
 * background release is queued, so that its session does not keep it alive.
 */

import type { Link } from '../../collections/linked-list.js';
import { Commands } from '../../schema/commands.js';
import { operationOf } from '../../wire/client/encode.js';
import type { Reply } from '../../wire/client/reply-decoder.js';
import type { PackValue } from '../../wire/msgpack/writer.js';
import { SUSPECT_MS_MIN } from '../bounds.js';
import { isOver } from '../connection/cleanup-queue.js';
import { type Grant, hexOf, resultOf } from '../connection/reply.js';
import type { ClientDependencies } from '../dependencies.js';
import { ErrorCode, HoldfastError, isBadRequest } from '../errors.js';
import { LazyResult } from '../results.js';
import type { LockMode } from '../terms.js';
import type { Instant } from '../time/clock.js';
import { TimeLeft } from '../time/time-left.js';
import { Conversions } from './conversions.js';
import type { Sample } from './deadline.js';
import { Hold, type HoldOwner } from './hold.js';
import type { LeaseTerms } from './lease-terms.js';
import type { OwnerClaim } from './owners.js';
import type { Claimant, LeaseRef, Released } from './releases.js';
import { RenewalLoop, renewalDeadlineMs } from './renewal-loop.js';
import { YieldSignal } from './yield-signal.js';

const NONE: readonly number[] = [];

/** The session that keeps a lease, as the lease sees it. */
export interface Keeper {
  readonly isLive: boolean;
  /** Raises the shared session's TTL to `ttlMs`. A session that the program opened is unchanged. */
  ensureTtl(ttlMs: number, deadlineMs: number): Promise<void> | undefined;
  /** A lease ended or has another TTL: the pace of renewals may change. */
  onLeaseChanged(ownedLease: OwnedLease): void;
}

/** What a lease is made of. */
export interface OwnedLeaseInit {
  readonly name: string;
  /** Undefined: only `name`. */
  readonly names: readonly string[] | undefined;
  readonly terms: LeaseTerms;
  readonly grant: Grant;
  /** A cluster time that is not after the end of the maximum hold; 0 without one. */
  readonly holdUntilMs: number;
  readonly ownerClaim: OwnerClaim | undefined;
  readonly sample: Sample;
  readonly now: Instant;
  /** null: the lease has no session. */
  readonly keeper: Keeper | null;
  /** True when the caller chose the request id. */
  readonly isReplayable: boolean;
}

/** Options of a lease's own renewal. */
export interface RenewOptions {
  /** New TTL in ms, 1,000 … 86,400,000 unless a policy says otherwise; absent: unchanged. */
  readonly ttlMs?: number;
  /** New metadata, at most 1,024 bytes; absent: unchanged. */
  readonly metadata?: Uint8Array | string;
  /** Milliseconds until the call is failed, 1 … 60,000; default 10,000. */
  readonly deadlineMs?: number;
}

export class OwnedLease implements Claimant, HoldOwner, LeaseRef {
  readonly name: string;
  readonly leaseId: Uint8Array;
  readonly isReplayable: boolean;
  /** As acquired. An upgrade or downgrade changes `mode`, `token` and `revision`. */
  readonly terms: LeaseTerms;
  readonly isBestEffort: boolean;
  readonly holdMsMax: number;
  readonly holdUntilMs: number;
  readonly ownerClaim: OwnerClaim | undefined;
  readonly hold: Hold;
  mode: LockMode;
  token: number;
  revision: number;
  /** Handles that are not released: more than 1 only for reentrant acquires. */
  handles = 0;
  /** Those of them that rely on exclusivity. */
  writers = 0;
  ttlMs: number;
  /** Kept by SessionLeases: the lease's place there, and the TTL under which it is counted. */
  sessionLink: Link<OwnedLease> | undefined = undefined;
  countedTtlMs = 0;

  readonly #dependencies: ClientDependencies;
  readonly #keeper: Keeper | null;
  #names: readonly string[] | undefined;
  #conversions: Conversions | undefined;
  #yieldSignal: YieldSignal | undefined;
  #isStopped = false;
  #loop: RenewalLoop | undefined;
  /** TTLs of the renewals in flight: the cluster may have applied any of them. */
  #unconfirmedTtlsMs: readonly number[] = NONE;
  /** The shortest TTL of any renewal attempt that was never answered. */
  #lostTtlMs = Number.POSITIVE_INFINITY;
  #release: LazyResult<Released> | undefined;
  #onEnd: (() => void) | undefined;

  constructor(dependencies: ClientDependencies, init: OwnedLeaseInit) {
    const { grant, keeper } = init;
    this.#dependencies = dependencies;
    this.#keeper = keeper;
    this.name = init.name;
    this.#names = init.names;
    this.terms = init.terms;
    this.mode = init.terms.mode;
    this.isBestEffort = grant.isBestEffort;
    this.holdMsMax = grant.holdMsMax;
    this.holdUntilMs = init.holdUntilMs;
    this.ownerClaim = init.ownerClaim;
    this.ownerClaim?.retain();
    if (this.ownerClaim !== undefined) this.ownerClaim.held = this.names;
    this.leaseId = grant.leaseId;
    this.isReplayable = init.isReplayable;
    this.token = grant.token;
    this.revision = grant.revision;
    this.ttlMs = grant.ttlMs;
    this.hold = new Hold(dependencies.context, this, init.sample, grant.deadlineMs, init.now);
    if (keeper === null) this.#startLoop();
    dependencies.releases.claim(this, this);
  }

  get key(): string {
    return hexOf(this.leaseId);
  }

  get names(): readonly string[] {
    this.#names ??= [this.name];
    return this.#names;
  }

  get conversions(): Conversions {
    this.#conversions ??= new Conversions(this.#dependencies, this);
    return this.#conversions;
  }

  /** The first read starts to listen. */
  get yieldSignal(): AbortSignal {
    if (this.#yieldSignal === undefined) {
      this.#yieldSignal = new YieldSignal(this.#dependencies.yields, this.names, this.revision);
      if (this.hold.isLive) this.#yieldSignal.start();
    }
    return this.#yieldSignal.signal;
  }

  has(name: string): boolean {
    return name === this.name || this.#names?.includes(name) === true;
  }

  get description(): string {
    return `lease of ${this.name}`;
  }

  get inSession(): boolean {
    return this.#keeper !== null;
  }

  /** `onEnd` is called once the lease is lost, released or abandoned. One listener. */
  onEnd(onEnd: () => void): void {
    this.#onEnd = onEnd;
  }

  onReleasedElsewhere(error: HoldfastError): void {
    this.hold.lose(error);
  }

  onLeaderLost(): void {
    this.hold.jeopardize();
  }

  onLeaderFound(): void {
    this.#loop?.renewNow();
  }

  /**
   * The session was renewed in the entry stamped `sample.clusterTimeMs`. A lease that was overdue
   * by its own TTL had ended before (docs/reference/semantics.md, SessionRenew).
   */
  onSessionRenewed(sample: Sample, sessionDeadlineMs: number): void {
    if (sample.clusterTimeMs >= this.hold.deadlineMs) {
      const message = `lease of ${this.name} was overdue when its session was renewed`;
      this.hold.lose(new HoldfastError(ErrorCode.LeaseExpired, { message }));
      return;
    }
    const ttlMs = Math.min(this.ttlMs, this.#lostTtlMs, ...this.#unconfirmedTtlsMs);
    this.hold.extend(sample, Math.min(sessionDeadlineMs, sample.clusterTimeMs + ttlMs));
  }

  /** As renew, but first extends the session, since no lease outlives its session. */
  async renewAsked(ttlMs: number, metadata: Uint8Array | null, deadlineMs: number): Promise<void> {
    const raised = this.#keeper?.ensureTtl(ttlMs, deadlineMs);
    if (raised === undefined) return this.renew(ttlMs, metadata, deadlineMs);
    const timeLeft = new TimeLeft(this.#dependencies.context.clock, deadlineMs);
    await raised;
    if (!this.hold.isLive) throw this.hold.error ?? new HoldfastError(ErrorCode.StaleLease);
    return this.renew(ttlMs, metadata, timeLeft.ms);
  }

  /** Renews this lease by its own command. Rejects STALE_LEASE when it has ended. */
  async renew(
    ttlMs: number,
    metadata: Uint8Array | null,
    deadlineMs: number,
    isOwnWork = false,
  ): Promise<void> {
    const call = this.#dependencies.leader.call({
      operation: renewOperation(this.leaseId, ttlMs < 0 ? null : ttlMs, metadata),
      deadlineMs,
      isLogged: true,
      isEssential: true,
      isOwnWork,
    });
    if (ttlMs >= 0) this.#unconfirmedTtlsMs = [...this.#unconfirmedTtlsMs, ttlMs];
    let reply: Reply;
    try {
      reply = await call.result;
    } catch (error) {
      this.#onRenewalFailed(error);
      throw error;
    } finally {
      if (ttlMs >= 0) this.#onTtlSettled(ttlMs, call.hasLostAttempt);
    }
    const sentAt = call.firstSentAt ?? this.#dependencies.context.clock.read();
    this.#dependencies.context.counters.renewals += 1;
    const renewed = resultOf(Commands.Renew, reply);
    this.ttlMs = renewed.ttlMs;
    this.hold.extend({ sentAt, clusterTimeMs: reply.clusterTimeMs }, renewed.deadline);
    this.#loop?.schedule();
    this.#keeper?.onLeaseChanged(this);
  }

  /**
   * Releases the lease; every call resolves with the revision of its end. A `reason` aborts the
   * signal.
   */
  release(deadlineMs: number, reason?: HoldfastError): LazyResult<Released> {
    this.#release ??= this.#releaseOnce(deadlineMs, reason);
    return this.#release;
  }

  /** Ends the lease locally because its session or client ended. No release is needed. */
  abandon(error: HoldfastError): void {
    this.hold.release(error);
    this.#stop();
  }

  onLost(): void {
    this.#dependencies.context.counters.leasesLost += 1;
    this.#stop();
    const { error } = this.hold;
    const isAtHoldMax = error?.details.leaseEnd === 'max_hold';
    if (isOver(error)) return;
    const { ownerClaim, terms } = this;
    if (ownerClaim !== undefined) {
      // The cluster may still have the lease, and would take a retry of its owner for a deadlock.
      ownerClaim.retain();
      this.#dependencies.context.after(this.ttlMs + terms.lockDelayMs, () => ownerClaim.drop());
    }
    // The cluster ends a lease at its maximum hold by itself, and records that cause.
    if (isAtHoldMax) return;
    if (terms.lockDelayMs === 0) this.#enqueueRelease();
    else this.#releaseAfterDelay();
  }

  #releaseOnce(deadlineMs: number, reason?: HoldfastError): LazyResult<Released> {
    const { hold } = this;
    if (!hold.release(reason))
      return new LazyResult<Released>().settle(hold.error as HoldfastError);
    this.#stop();
    return this.#dependencies.releases.release(this, deadlineMs);
  }

  #startLoop(): void {
    this.#loop = new RenewalLoop(
      this.#dependencies.context,
      new OwnRenewals(this.#dependencies, this),
    );
    this.#loop.schedule();
    this.#dependencies.leader.watch(this);
  }

  /**
   * A lost attempt can be applied at any later time, so its TTL stays possible for the life of the
   * lease. The lease then also renews itself, because only that reply states its true deadline.
   */
  #onTtlSettled(ttlMs: number, hasLostAttempt: boolean): void {
    const ttls = this.#unconfirmedTtlsMs;
    this.#unconfirmedTtlsMs = ttls.toSpliced(ttls.indexOf(ttlMs), 1);
    if (hasLostAttempt) this.#lostTtlMs = Math.min(this.#lostTtlMs, ttlMs);
    if (hasLostAttempt && this.#loop === undefined && this.hold.isLive) this.#startLoop();
  }

  #onRenewalFailed(error: unknown): void {
    this.#dependencies.context.counters.renewalFailures += 1;
    if (isOver(error)) this.hold.lose(error);
    else if (!isBadRequest(error)) this.hold.jeopardize();
  }

  #stop(): void {
    if (this.ownerClaim !== undefined && !this.#isStopped) {
      this.ownerClaim.held = undefined;
      this.ownerClaim.drop();
    }
    this.#isStopped = true;
    this.#yieldSignal?.stop();
    this.#loop?.stop();
    if (this.#loop !== undefined) this.#dependencies.leader.unwatch(this);
    this.#dependencies.releases.unclaim(this, this);
    this.#keeper?.onLeaseChanged(this);
    this.#onEnd?.();
  }

  /** A release hands over at once, but the work under a lost lease is owed its lock delay. */
  #releaseAfterDelay(): void {
    const { context, releases } = this.#dependencies;
    context.after(this.terms.lockDelayMs, () => {
      if (!releases.isClaimed(this)) this.#enqueueRelease();
    });
  }

  #enqueueRelease(): void {
    if (this.#keeper?.isLive === false) return; // it ends with its session
    this.#dependencies.releases.enqueue(this);
  }
}

/** [command, request, session, acknowledged, trace, lease, ttl, metadata]. */
export function renewOperation(
  leaseId: Uint8Array,
  ttlMs: number | null,
  metadata: Uint8Array | null,
): PackValue[] {
  return operationOf(Commands.Renew, { lease: leaseId, ttlMs, metadata });
}

/** The renewals of a lease without a session. */
class OwnRenewals {
  readonly #dependencies: ClientDependencies;
  readonly #ownedLease: OwnedLease;

  constructor(dependencies: ClientDependencies, ownedLease: OwnedLease) {
    this.#dependencies = dependencies;
    this.#ownedLease = ownedLease;
  }

  get shortestTtlMs(): number {
    return this.#ownedLease.ttlMs;
  }

  renew(): Promise<void> {
    const { ttlMs, hold } = this.#ownedLease;
    const deadlineMs = renewalDeadlineMs(ttlMs, hold.remainingMs());
    return this.#ownedLease.renew(-1, null, deadlineMs, true);
  }

  onUnanswered(timeoutMs: number): void {
    this.#ownedLease.hold.jeopardize();
    this.#dependencies.leader.suspect(Math.max(timeoutMs, SUSPECT_MS_MIN));
  }
}
