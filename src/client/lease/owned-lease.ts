/**
 * A lease that this client owns: its hold, its renewals and its end. It is renewed by its session,
 * or by its own loop if it has none. If it ends without a confirmed release, a background release
 * is queued, so that its session does not keep it alive.
 *
 * Every end passes through #end, which decides whether the lock delay must follow.
 */

import { assert } from '../../collections/assert.js';
import { hexOf } from '../../collections/bytes.js';
import type { Link } from '../../collections/linked-list.js';
import { Commands } from '../../schema/commands.js';
import type { Reply } from '../../wire/client/reply-decoder.js';
import { isOver } from '../calls/cleanup-queue.js';
import { type Grant, resultOf } from '../connection/reply.js';
import type { Sample } from '../connection/time-sample.js';
import { ErrorCode, HoldfastError } from '../errors.js';
import type { LockMode } from '../row-views.js';
import type { ShardServices } from '../shard-services.js';
import type { Instant } from '../time/clock.js';
import { TimeLeft } from '../time/time-left.js';
import { Conversions } from './conversions.js';
import type { HandedOut } from './dropped-leases.js';
import { Hold, type HoldOwner } from './hold.js';
import type { KeptOptions } from './kept-options.js';
import { OwnRenewals } from './own-renewals.js';
import type { OwnerEntry } from './owners.js';
import { type LeaseRef, type LeaseUser, Release } from './releases.js';
import { isRefusedForm, type Metadata, renewOperation } from './renew-operation.js';
import { RenewalLoop } from './renewal-loop.js';
import { YieldSignal } from './yield-signal.js';

const NONE: readonly number[] = [];

/** The session that keeps a lease, as the lease sees it. */
export interface LeaseSession {
  readonly isLive: boolean;
  readonly ttlMs: number;
  /** True once this process has asked the cluster to close the session. */
  readonly isClosedHere: boolean;
  readonly isLeft: boolean;
  /** Raises the shared session's TTL to `ttlMs`. A session that the program opened is unchanged. */
  ensureTtl(ttlMs: number, deadlineMs: number): Promise<void> | undefined;
  /** A lease ended or has another TTL: the pace of renewals may change. */
  onLeaseChanged(ownedLease: OwnedLease): void;
  /** A lease is owed its lock delay, which the close of the session must not skip. */
  markUnfinished(): void;
}

/** The session of a detachable lease. */
export interface OwnSession {
  renew(deadlineMs: number): Promise<void>;
  /** Ends the lease in this process at once, and resolves with its ticket. */
  leave(timeLeft: TimeLeft): Promise<string>;
}

/** What a lease is made of. */
export interface OwnedLeaseInit {
  readonly name: string;
  /** Undefined: only `name`. */
  readonly names: readonly string[] | undefined;
  readonly keptOptions: KeptOptions;
  readonly grant: Grant;
  /** A cluster time that is not after the end of the maximum hold; 0 without one. */
  readonly holdUntilMs: number;
  readonly ownerEntry: OwnerEntry | undefined;
  readonly sample: Sample;
  readonly now: Instant;
  /** null: the lease has no session. */
  readonly leaseSession: LeaseSession | null;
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

export class OwnedLease implements LeaseUser, HoldOwner, LeaseRef {
  readonly name: string;
  readonly leaseId: Uint8Array;
  readonly isReplayable: boolean;
  /** As acquired. An upgrade or downgrade changes `mode`, `token` and `revision`. */
  readonly keptOptions: KeptOptions;
  readonly isBestEffort: boolean;
  readonly holdMsMax: number;
  readonly holdUntilMs: number;
  readonly ownerEntry: OwnerEntry | undefined;
  readonly hold: Hold;
  mode: LockMode;
  token: number;
  revision: number;
  owedDelayMs = 0;
  /**
   * True while the program has not used the lease: acquireInOrder is still taking the other locks,
   * the session of a detachable lease is still being extended, or a command's job never started.
   */
  isUnused = false;
  /** The number of unreleased handles that belong to a withLock. */
  works = 0;
  /** The number of other unreleased handles that the program has, such as from acquire(). */
  plainUses = 0;
  /** True once `releaseAll` has said that no work runs under the handles in `plainUses`. */
  isGivenUp = false;
  /** True while the cluster keeps it for the program, although it has ended in this process. */
  isKept = false;
  /** The result of a plain acquire, until the first renewal. */
  handedOut: HandedOut | undefined = undefined;
  ttlMs: number;
  /** Kept by SessionLeases: the lease's place there, and the TTL under which it is counted. */
  sessionLink: Link<OwnedLease> | undefined = undefined;
  countedTtlMs = 0;
  /** Set if the lease is detachable. That session has no other lease. */
  ownSession: OwnSession | undefined = undefined;

  readonly #shard: ShardServices;
  readonly #leaseSession: LeaseSession | null;
  #names: readonly string[] | undefined;
  #conversions: Conversions | undefined;
  #yieldSignal: YieldSignal | undefined;
  #isStopped = false;
  #metadataOrder = 0;
  #loop: RenewalLoop | undefined;
  /** TTLs of the renewals in flight: the cluster may have applied any of them. */
  #unconfirmedTtlsMs: readonly number[] = NONE;
  /** The shortest TTL of any renewal attempt that was never answered. */
  #lostTtlMs = Number.POSITIVE_INFINITY;
  #release: Release | undefined;
  #onEnd: (() => void) | undefined;
  /** When the hook was told of the lease, until it is told of its end. */
  #reportedAtMs: number | undefined;

  constructor(shard: ShardServices, init: OwnedLeaseInit) {
    const { grant, leaseSession } = init;
    this.#shard = shard;
    this.#leaseSession = leaseSession;
    this.name = init.name;
    this.#names = init.names;
    this.keptOptions = init.keptOptions;
    this.mode = init.keptOptions.mode;
    this.isBestEffort = grant.isBestEffort;
    this.holdMsMax = grant.holdMsMax;
    this.holdUntilMs = init.holdUntilMs;
    this.ownerEntry = init.ownerEntry;
    this.ownerEntry?.retain();
    if (this.ownerEntry !== undefined) this.ownerEntry.held = this.names;
    this.leaseId = grant.leaseId;
    this.isReplayable = init.isReplayable;
    this.token = grant.token;
    this.revision = grant.revision;
    this.ttlMs = grant.ttlMs;
    this.hold = new Hold(shard.context, this, init.sample, grant.deadlineMs, init.now);
    if (leaseSession === null) this.#startLoop(ttlStartMs(init));
    shard.releases.addUser(this, this);
  }

  get shard(): ShardServices {
    return this.#shard;
  }

  get key(): string {
    return hexOf(this.leaseId);
  }

  get names(): readonly string[] {
    this.#names ??= [this.name];
    return this.#names;
  }

  get conversions(): Conversions {
    this.#conversions ??= new Conversions(this.#shard, this);
    return this.#conversions;
  }

  /** The first read starts to listen. */
  get yieldSignal(): AbortSignal {
    if (this.#yieldSignal === undefined) {
      this.#yieldSignal = new YieldSignal(this.#shard.yields, this.names, this.revision);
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

  /** The most time that one renewal adds, because a lease does not outlive its session. */
  get reachMs(): number {
    return Math.min(this.ttlMs, this.#leaseSession?.ttlMs ?? this.ttlMs);
  }

  get inSession(): boolean {
    return this.#leaseSession !== null;
  }

  get waivesHold(): boolean {
    return this.isUnused && this.keptOptions.holdMsMin > 0;
  }

  get isSessionClosedHere(): boolean {
    return this.#leaseSession?.isClosedHere === true;
  }

  get askedRelease(): Release | undefined {
    return this.#release;
  }

  isIn(session: LeaseSession): boolean {
    return this.#leaseSession === session;
  }

  /** Tells the hook that a call, which began at `beganMs`, has got this lease. */
  reportAcquired(beganMs: number): void {
    const { report, clock } = this.#shard.context;
    this.#reportedAtMs = clock.nowMs();
    report?.({ kind: 'acquired', name: this.name, durationMs: this.#reportedAtMs - beganMs });
    if (this.#isStopped) this.#reportEnd();
  }

  #reportEnd(): void {
    if (this.#reportedAtMs === undefined) return;
    const { report, clock } = this.#shard.context;
    const held = { name: this.name, durationMs: clock.nowMs() - this.#reportedAtMs };
    const { error } = this.hold;
    this.#reportedAtMs = undefined;
    report?.(error ? { kind: 'lost', ...held, error } : { kind: 'released', ...held });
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
   * by its own TTL had ended before (docs/reference/semantics.md, Sessions).
   */
  onSessionRenewed(sample: Sample, sessionDeadlineMs: number): void {
    if (sample.clusterTimeMs >= this.hold.deadlineMs) {
      const message = `lease of ${this.name} was overdue when its session was renewed`;
      this.hold.lose(new HoldfastError(ErrorCode.LeaseExpired, { message }));
      return;
    }
    const ttlMs = Math.min(this.ttlMs, this.#lostTtlMs, ...this.#unconfirmedTtlsMs);
    this.hold.extend(sample, Math.min(sessionDeadlineMs, sample.clusterTimeMs + ttlMs));
    this.#watchHandedOut();
  }

  /** As renew, but first extends the session, since no lease outlives its session. */
  async renewAsked(ttlMs: number, value: Uint8Array | null, deadlineMs: number): Promise<void> {
    // A replayable lease sends no order: another call with its request id may have counted too.
    const order = value === null || this.isReplayable ? null : ++this.#metadataOrder;
    const timeLeft = new TimeLeft(this.#shard.context.clock, deadlineMs);
    const raised = this.#leaseSession?.ensureTtl(ttlMs, deadlineMs);
    if (raised !== undefined) await raised;
    if (!this.hold.isLive) throw this.hold.error ?? new HoldfastError(ErrorCode.StaleLease);
    await this.renew(ttlMs, { value, order }, timeLeft.ms).catch((error: unknown) => {
      if (order === null || !isRefusedForm(error)) throw error;
      // A cluster below feature level 13 refuses the field `order`.
      return this.renew(ttlMs, { value, order: null }, timeLeft.ms);
    });
  }

  /** A renewal that the program did not ask for. It waits a whole TTL for its answer. */
  renewInBackground(): Promise<void> {
    return this.renew(-1, null, this.ttlMs, true);
  }

  /** Renews this lease by its own command. Rejects STALE_LEASE when it has ended. */
  async renew(
    ttlMs: number,
    metadata: Metadata | null,
    deadlineMs: number,
    isOwnWork = false,
  ): Promise<void> {
    const call = this.#shard.leader.call({
      operation: renewOperation(this.leaseId, ttlMs < 0 ? null : ttlMs, metadata),
      deadlineMs,
      isLogged: true,
      isEssential: true,
      isOwnWork,
    });
    if (ttlMs >= 0) this.#unconfirmedTtlsMs = [...this.#unconfirmedTtlsMs, ttlMs];
    let reply: Reply;
    try {
      reply = await (isOwnWork ? this.hold.awaitRenewal(call) : call.result);
    } catch (error) {
      this.#onRenewalFailed(error, isOwnWork);
      throw error;
    } finally {
      if (ttlMs >= 0) this.#onTtlSettled(ttlMs, call.hasLostAttempt);
    }
    this.#shard.context.counters.renewals += 1;
    const renewed = resultOf(Commands.Renew, reply);
    this.ttlMs = renewed.ttlMs;
    this.hold.extend(call.provenSample, renewed.deadline);
    this.#watchHandedOut();
    this.#loop?.schedule();
    this.#leaseSession?.onLeaseChanged(this);
  }

  /** The work may still be under way, so the lock delay must follow the end of the lease. */
  markUnfinished(): void {
    if (!this.isUnused) this.owedDelayMs = this.keptOptions.lockDelayMs;
  }

  /**
   * Releases the lease; every call resolves with the revision of its end. A `reason` aborts the
   * signal.
   */
  release(deadlineMs: number, reason?: HoldfastError): Release {
    this.#release ??= this.#releaseOnce(deadlineMs, reason);
    return this.#release;
  }

  /** Undefined if another handle still needs the lease. */
  releaseHandle(handle: { release(): boolean }, deadlineMs: number): Release | undefined {
    return handle.release() ? this.release(deadlineMs) : this.releaseIfDue(deadlineMs);
  }

  /** True while work of the program may rely on it. */
  get isInUse(): boolean {
    return this.works > 0 || (this.plainUses > 0 && !this.isGivenUp && !this.isUnused);
  }

  /** Ends the lease locally because its session or client ended. It is kept if it is in use. */
  abandon(error: HoldfastError): void {
    this.isKept = this.isInUse && this.hold.isLive;
    this.hold.release(error);
    this.#end();
  }

  /** Releases a lease that a close has kept, if it is no longer in use. */
  releaseIfDue(deadlineMs: number): Release | undefined {
    const isDue = this.isKept && !this.isInUse && this.hold.state === 'released';
    return isDue ? this.release(deadlineMs) : undefined;
  }

  onLost(error: HoldfastError): void {
    const { context, releases } = this.#shard;
    context.counters.leasesLost += 1;
    this.#end();
    const isAtHoldMax = error.details.leaseEnd === 'max_hold';
    if (isOver(error)) return;
    const { ownerEntry, keptOptions } = this;
    if (ownerEntry !== undefined) {
      // The cluster may still have the lease, and would take a retry of its owner for a deadlock.
      ownerEntry.retain();
      context.after(this.ttlMs + keptOptions.lockDelayMs, () => ownerEntry.drop());
    }
    // The cluster ends a lease at its maximum hold or with its session, and records that cause.
    if (isAtHoldMax || this.#leaseSession?.isLive === false) return;
    releases.enqueue(this);
  }

  #releaseOnce(deadlineMs: number, reason?: HoldfastError): Release {
    const { hold } = this;
    const now = this.#shard.context.clock.read();
    const wasKept = this.isKept;
    this.isKept = false;
    if (wasKept) this.#shard.releases.removeUser(this, this);
    if (!hold.release(reason, now)) {
      if (wasKept) this.#shard.releases.enqueue(this);
      return new Release().settle(hold.error as HoldfastError);
    }
    this.#end();
    // The lease belongs to the successor now.
    if (this.#leaseSession?.isLeft === true) return new Release().settle({ revision: 0 });
    const { context, releases, lateReleases } = this.#shard;
    if (wasKept && context.isClosed) return lateReleases.release(this, deadlineMs);
    return releases.release(this, deadlineMs, now.awakeMs);
  }

  #watchHandedOut(): void {
    this.handedOut?.watch();
    this.handedOut = undefined;
  }

  #startLoop(startedAtMs: number): void {
    const { context, leader } = this.#shard;
    assert(this.#loop === undefined, 'a lease has at most one renewal loop');
    this.#loop = new RenewalLoop(context, new OwnRenewals(this.#shard, this), startedAtMs);
    this.#loop.schedule();
    leader.watch(this);
  }

  /**
   * A lost attempt can be applied at any later time, so its TTL stays possible for the life of the
   * lease. The lease then also renews itself, because only that reply states its true deadline.
   */
  #onTtlSettled(ttlMs: number, hasLostAttempt: boolean): void {
    const ttls = this.#unconfirmedTtlsMs;
    assert(ttls.includes(ttlMs), 'the TTL of a renewal in flight is recorded');
    this.#unconfirmedTtlsMs = ttls.toSpliced(ttls.indexOf(ttlMs), 1);
    if (hasLostAttempt) this.#lostTtlMs = Math.min(this.#lostTtlMs, ttlMs);
    if (hasLostAttempt && this.#loop === undefined && this.hold.isLive) {
      this.#startLoop(this.#shard.context.clock.nowMs());
    }
  }

  #onRenewalFailed(error: unknown, isOwnWork: boolean): void {
    this.#shard.context.counters.renewalFailures += 1;
    if (isOver(error)) this.hold.lose(error);
    else if (!isOwnWork && !isRefusedForm(error)) this.hold.jeopardize();
  }

  /** Only the program's own release leaves the hold without an error, and its signal silent. */
  #end(): void {
    assert(this.hold.hasEnded, 'renewals stop only after the hold has ended');
    if (this.hold.error !== undefined) this.markUnfinished();
    if (this.owedDelayMs > 0) this.#leaseSession?.markUnfinished();
    if (this.ownerEntry !== undefined && !this.#isStopped) {
      this.ownerEntry.held = undefined;
      this.ownerEntry.drop();
    }
    this.#isStopped = true;
    this.handedOut = undefined;
    this.#reportEnd();
    this.#yieldSignal?.stop();
    this.#loop?.stop();
    if (this.#loop !== undefined) this.#shard.leader.unwatch(this);
    // A kept lease stays registered, or cancelling a repeat of its request id would release it.
    if (!this.isKept) this.#shard.releases.removeUser(this, this);
    this.#leaseSession?.onLeaseChanged(this);
    this.#onEnd?.();
    this.#onEnd = undefined;
  }
}

/** The local time from which the TTL of a new lease runs. */
function ttlStartMs({ grant, sample }: OwnedLeaseInit): number {
  const usedMs = periodOf(grant) - (grant.deadlineMs - sample.clusterTimeMs);
  return sample.sentAt.awakeMs - Math.max(0, usedMs);
}

/** The longest time from a grant to its first deadline. */
export function periodOf({ ttlMs, holdMsMax }: Grant): number {
  return holdMsMax === 0 ? ttlMs : Math.min(ttlMs, holdMsMax);
}
