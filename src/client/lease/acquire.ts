/**
 * One acquire, including the race between grant, cancel, deadline and session loss.
 *
 * On abort, a request that was never written simply fails. Otherwise a cancel follows it, and the
 * first final reply decides; both replies agree, because one log entry decided. An unwanted grant
 * is released. A lease is returned only with a fresh sample of cluster time.
 */

import type { Link } from '../../collections/linked-list.js';
import { REQUEST_DEADLINE_MAX_MS } from '../../limits.js';
import { Commands } from '../../schema/commands.js';
import { operationOf } from '../../wire/client/encode.js';
import type { Reply } from '../../wire/client/reply-decoder.js';
import type { PackValue } from '../../wire/msgpack/writer.js';
import { ABORT_WAIT_MS } from '../bounds.js';
import type { Call, CallListener } from '../connection/call.js';
import { isOver } from '../connection/cleanup-queue.js';
import { type Grant, grantAt, numberAt, withBusyName, withWait } from '../connection/reply.js';
import { OwnRequest, type Sample } from '../connection/time-sample.js';
import { ErrorCode, HoldfastError, isBadRequest, isHoldfastError, isRedirect } from '../errors.js';
import type { AcquirePlan } from '../options.js';
import type { Resolver } from '../results.js';
import { takeSequence } from '../session/sequence-wait.js';
import type { SessionCore, SessionRequest } from '../session/session-core.js';
import { Route } from '../shards/route.js';
import type { Router } from '../shards/router.js';
import type { Shard } from '../shards/shard.js';
import type { Instant } from '../time/clock.js';
import type { TimeLeft } from '../time/time-left.js';
import { boundOf, remainingMs } from './deadline.js';
import { OwnedLease, periodOf, renewOperation } from './owned-lease.js';
import type { OwnerEntry } from './owners.js';
import type { LeaseRef, LeaseUser } from './releases.js';

/** A grant with less than this share of its TTL left is renewed before it is returned. */
const FRESH_SHARE = 0.5;

/** A plan as it is sent. With an owner entry, its fields have that owner. */
export interface OwnedPlan extends AcquirePlan {
  readonly ownerEntry?: OwnerEntry;
  /** The previous hop of a free-form id. */
  readonly earlier?: Refused | undefined;
}

/** An attempt that ended in WRONG_SHARD or SHARD_MOVING, and may be followed by another. */
export interface Refused {
  readonly shard: Shard;
  readonly error: unknown;
  readonly ownRequest: OwnRequest | undefined;
  readonly waitMs: number;
  readonly hasWaited: boolean;
  /** A lost attempt may still be granted. Whoever gives the request up must cancel it. */
  readonly mayHaveEffect: boolean;
  cancel(): Promise<void>;
}

export interface AcquireResult extends Resolver<OwnedLease> {
  reject(error: unknown, refused?: Refused): void;
}

/**
 * Acquires a lock or set, in a session if given. Settles `result` within `timeLeft`, plus the
 * plan's wait if the request is queued. Rejects with LOCK_BUSY, WAIT_TIMEOUT, CANCELLED, CONFLICT,
 * LIMIT, BAD_REQUEST, SESSION_EXPIRED, OVERLOADED, NO_QUORUM, UNKNOWN_OUTCOME or DEADLINE_PASSED.
 */
export function acquire(
  router: Router,
  dependencies: Shard,
  plan: OwnedPlan,
  sessionCore: SessionCore | null,
  timeLeft: TimeLeft,
  result: AcquireResult,
): void {
  const start = (request: number | string | Uint8Array): void => {
    new Acquisition(router, dependencies, plan, sessionCore, request, timeLeft, result);
  };
  if (plan.signal?.aborted === true) {
    result.reject(cancelled(plan, 'none'));
  } else if (sessionCore === null) {
    start(plan.requestId ?? plan.earlier?.ownRequest?.id ?? dependencies.context.clock.randomId());
  } else {
    const reject = (error: unknown): void => result.reject(error);
    takeSequence(dependencies, plan, sessionCore, timeLeft, { resolve: start, reject });
  }
}

export function cancelled(plan: AcquirePlan, outcome: 'none' | 'unknown'): HoldfastError {
  const message = `the acquire of ${plan.name} was cancelled by its signal`;
  return new HoldfastError(ErrorCode.Cancelled, { message, outcome, cause: plan.signal?.reason });
}

class Acquisition implements CallListener, LeaseUser, SessionRequest {
  readonly #router: Router;
  readonly #dependencies: Shard;
  readonly #plan: OwnedPlan;
  readonly #sessionCore: SessionCore | null;
  readonly #request: number | string | Uint8Array;
  readonly #timeLeft: TimeLeft;
  readonly #result: AcquireResult;
  /** Undefined when the program chose the request id. */
  readonly #ownRequest: OwnRequest | undefined;
  /** The cluster time of the grant. */
  #grantedAtMs = 0;
  #call: Call;
  #acceptsHoldMax: boolean;
  readonly #stopWatching: (() => void) | undefined;
  readonly #sessionLink: Link<SessionRequest> | undefined;
  #hasWaited = false;
  #isAborted = false;
  /** The renewal that confirms a grant. */
  #renewal: Call | undefined;
  /** Set when another call of this client released the lease of this request id. */
  #released: HoldfastError | undefined;

  constructor(
    router: Router,
    dependencies: Shard,
    plan: OwnedPlan,
    sessionCore: SessionCore | null,
    request: number | string | Uint8Array,
    timeLeft: TimeLeft,
    result: AcquireResult,
  ) {
    this.#dependencies = dependencies;
    this.#router = router;
    this.#plan = plan;
    this.#sessionCore = sessionCore;
    this.#request = request;
    this.#timeLeft = timeLeft;
    this.#result = result;
    this.#ownRequest =
      plan.requestId === null ? (plan.earlier?.ownRequest ?? new OwnRequest(request)) : undefined;
    this.#acceptsHoldMax = plan.fields.acceptsHoldMax === true;
    this.#call = this.#send(plan.fields);
    if (plan.earlier?.mayHaveEffect === true) this.#call.attemptUnknown();
    this.#sessionLink = sessionCore?.watch(this);
    if (plan.signal === undefined) return;
    this.#stopWatching = dependencies.context.aborts.watch(plan.signal, () => this.#abort());
    if (plan.signal.aborted) this.#abort();
  }

  #send(fields: AcquirePlan['fields']): Call {
    const plan = this.#plan;
    const sessionCore = this.#sessionCore;
    return this.#dependencies.leader.call({
      operation: operationOf(Commands.Acquire, fields, {
        request: this.#request,
        session: sessionCore?.idBytes ?? null,
        trace: plan.traceId,
      }),
      deadlineMs: this.#timeLeft.ms,
      waitMs: plan.extensionMs,
      isLogged: true,
      request: this.#ownRequest,
      binding: sessionCore ?? undefined,
      sequences: sessionCore?.sequences,
      listener: this,
    });
  }

  /** A policy has a maximum hold. Its refusal is not stored, so the request id stays the same. */
  #acceptHoldMax(): void {
    const refused = this.#call;
    this.#acceptsHoldMax = true;
    if (this.#isAborted) {
      this.onFailure(cancelled(this.#plan, refused.mayHaveEffect ? 'unknown' : 'none'));
    } else if (this.#sessionCore?.isLive === false) {
      this.onFailure(new HoldfastError(ErrorCode.SessionExpired));
    } else {
      this.#call = this.#send({ ...this.#plan.fields, acceptsHoldMax: true });
      if (!refused.hasLostAttempt) return;
      this.#call.firstSentAt = refused.firstSentAt;
      this.#call.attemptUnknown();
    }
  }

  onResult(reply: Reply): void {
    let grant: Grant;
    try {
      grant = grantAt(reply.fields, 0);
    } catch (error) {
      this.onFailure(error);
      return;
    }
    this.#settle();
    // A replay, too, has the time of the entry that made the grant.
    this.#grantedAtMs = reply.clusterTimeMs;
    const now = this.#dependencies.context.clock.read();
    const sample = this.#freshSample(reply, grant, now);
    if (sample !== undefined || this.#isAborted) this.#accept(grant, sample, now);
    else void this.#renewAndAccept(grant);
  }

  onFailure(error: unknown): void {
    const needsConsent = isBadRequest(error) && error.details.field === 'accepts_hold_max';
    if (needsConsent && !this.#acceptsHoldMax) {
      this.#acceptHoldMax();
      return;
    }
    const isMoving = isHoldfastError(error, 'SHARD_MOVING') && !this.#call.hasLostAttempt;
    if (isMoving || isRedirect(error)) {
      this.#handBack(error);
      return;
    }
    this.#onRefused(error);
    const waitedMs = this.#dependencies.context.clock.nowMs() - this.#timeLeft.startMs;
    this.#reject(withWait(withBusyName(error, this.#plan.names), this.#plan, waitedMs));
  }

  /** WRONG_SHARD is stored for a sequence, so a lost attempt of one can have no effect. */
  #handBack(error: unknown): void {
    this.#settle();
    this.#stop();
    this.#result.reject(error, {
      shard: this.#dependencies,
      error,
      ownRequest: this.#ownRequest,
      waitMs: this.#plan.fields.waitMs ?? 0,
      hasWaited: this.#hasWaited,
      mayHaveEffect: this.#sessionCore === null && this.#call.mayHaveEffect,
      cancel: () => this.cancel(),
    });
  }

  /**
   * After a lost attempt, only this request can find out what became of it. Any other ends here and
   * is made again, so that its sequence does not block the session's window for a whole pause.
   */
  onMoving(): boolean {
    if (this.#call.hasLostAttempt) this.#beginWait();
    return this.#call.hasLostAttempt;
  }

  #beginWait(): void {
    if (!this.#hasWaited) this.#timeLeft.extend(this.#plan.extensionMs);
    this.#hasWaited = true;
    this.#call.beginWait();
  }

  onReleasedElsewhere(error: HoldfastError): void {
    this.#released = error;
    this.#renewal?.fail(error);
  }

  onLost(error: HoldfastError): void {
    const message = `the session was lost while it acquired ${this.#plan.name}: ${error.message}`;
    const outcome = this.#call.mayHaveEffect ? 'unknown' : 'none';
    this.#call.fail(
      new HoldfastError(ErrorCode.SessionExpired, { message, outcome, cause: error }),
    );
  }

  #reject(error: unknown): void {
    this.#stop();
    this.#result.reject(error);
  }

  #stop(): void {
    this.#stopWatching?.();
    this.#sessionLink?.remove();
  }

  /** The deadline for a follow-up renewal, cancel or release: at most that of one request. */
  get #stepMs(): number {
    const stepMs = Math.min(this.#timeLeft.ms, this.#plan.deadlineMs);
    return this.#isAborted ? Math.min(stepMs, ABORT_WAIT_MS) : stepMs;
  }

  #settle(): void {
    if (typeof this.#request === 'number') this.#sessionCore?.settle(this.#request);
  }

  onQueued(): void {
    this.#beginWait();
    if (typeof this.#request === 'number') this.#sessionCore?.queued(this.#request);
  }

  /** A request whose outcome is unknown is cancelled until the cluster has answered that. */
  #onRefused(error: unknown): void {
    const isGone = error instanceof HoldfastError && error.number === ErrorCode.SessionExpired;
    if (isGone) this.#sessionCore?.onGone(error);
    if (!(error instanceof HoldfastError) || !this.#isOpen(error)) {
      this.#settle();
      return;
    }
    void this.cancel();
  }

  /** Cancels the request in the background, and gives back its grant if there is one. */
  cancel(): Promise<void> {
    const { ownerEntry } = this.#plan;
    ownerEntry?.retain();
    return new Promise((resolve) => {
      const settle = (): void => {
        this.#settle();
        ownerEntry?.drop();
        resolve();
      };
      this.#enqueueCancel(this.#route(), settle);
    });
  }

  #route(): Route {
    const route = new Route(this.#router, this.#plan.name, this.#dependencies);
    route.checkedEpoch = this.#plan.fields.checkedEpoch ?? null;
    return route;
  }

  #enqueueCancel(route: Route, settle: () => void): void {
    const { shard } = route;
    const { counters } = shard.context;
    const drop = (): void => {
      counters.debtsDropped += 1;
      settle();
    };
    shard.cleanup.enqueue({
      operation: this.#cancelOperation(route),
      ...(this.#sessionCore === null ? {} : { binding: this.#sessionCore }),
      onDone: (reply) => {
        settle();
        if (reply.fields[0] !== ErrorCode.Ok || reply.fields.length === 1) return;
        counters.grantsReturned += 1;
        this.#enqueueRelease(grantAt(reply.fields, 1), shard);
      },
      onDropped: settle,
      onRedirect: (error) => {
        const followed = route.follow(error, this.#router.timeLeft(REQUEST_DEADLINE_MAX_MS));
        followed.then(() => this.#enqueueCancel(route, settle), drop);
      },
    });
  }

  /** True if the request may have been granted, or may still be, without this client knowing. */
  #isOpen(error: HoldfastError): boolean {
    if (error.outcome === 'none') return false;
    if (error.number === ErrorCode.RequestForgotten) return false;
    return this.#sessionCore === null || this.#sessionCore.isLive;
  }

  #refOf({ leaseId }: Grant): LeaseRef {
    const { requestId, ownerEntry, keptOptions } = this.#plan;
    // Nobody has worked under this grant, unless an earlier call with the same requestId had it.
    const isReplayable = requestId !== null;
    const owedDelayMs = isReplayable ? keptOptions.lockDelayMs : 0;
    const waivesHold = !isReplayable && keptOptions.holdMsMin > 0;
    return { leaseId, isReplayable, ownerEntry, owedDelayMs, waivesHold };
  }

  /** Gives back a grant in the background, unless a retry under the same request id holds it. */
  #enqueueRelease(grant: Grant, { releases } = this.#dependencies): void {
    const lease = this.#refOf(grant);
    releases.removeUser(lease, this);
    if (!releases.isInUse(lease)) releases.enqueue(lease);
  }

  #cancelOperation({ checkedEpoch } = this.#route()): PackValue[] {
    const session = this.#sessionCore?.idBytes ?? null;
    const isRouted = session === null && this.#router.mapCache.isSharded;
    const routing = isRouted && { lockName: this.#plan.name, checkedEpoch };
    return operationOf(Commands.Cancel, { target: this.#request, ...routing }, { session });
  }

  #abort(): void {
    if (this.#isAborted) return;
    this.#isAborted = true;
    this.#renewal?.fail(cancelled(this.#plan, 'unknown'));
    if (this.#call.isSettled) return;
    if (!this.#call.wasSent && !this.#call.mayHaveEffect) {
      this.#call.fail(cancelled(this.#plan, 'none'));
      return;
    }
    const cancel = this.#dependencies.leader.call({
      operation: this.#cancelOperation(),
      deadlineMs: this.#stepMs,
      isLogged: true,
      isEssential: true,
      ...(this.#sessionCore === null ? {} : { binding: this.#sessionCore }),
    });
    cancel.result.then(
      (reply) => this.#onCancelled(reply),
      (error: unknown) => this.#onCancelFailed(error),
    );
  }

  /** Fields of the answer: the code of the final result, and the grant if there was one. */
  #onCancelled(reply: Reply): void {
    if (this.#call.isSettled) return;
    const [cause, ...grant] = reply.fields;
    if (cause === ErrorCode.Ok && grant.length > 0) {
      this.#call.settle({ ...reply, fields: grant });
    } else if (
      typeof cause !== 'number' ||
      cause === ErrorCode.Cancelled ||
      cause === ErrorCode.WrongShard
    ) {
      this.#call.fail(cancelled(this.#plan, 'none'));
    } else {
      this.#call.fail(new HoldfastError(cause, { outcome: 'none' }));
    }
  }

  #onCancelFailed(error: unknown): void {
    if (isRedirect(error)) {
      this.#call.fail(cancelled(this.#plan, this.#call.mayHaveEffect ? 'unknown' : 'none'));
      return;
    }
    const message = `the cancel of ${this.#plan.name} was not answered: it may be granted yet`;
    this.#call.fail(new HoldfastError(ErrorCode.UnknownOutcome, { message, cause: error }));
  }

  /** Turns a grant into a lease, or releases it if the caller no longer wants it. */
  #accept(grant: Grant, sample: Sample | undefined, now: Instant): void {
    const leaseSession = this.#sessionCore;
    if (this.#isAborted || sample === undefined) {
      void this.#giveBack(grant, cancelled(this.#plan, 'none'));
      return;
    }
    leaseSession?.hold.review(now);
    if (leaseSession?.hold.hasEnded === true) {
      void this.#giveBack(grant, new HoldfastError(ErrorCode.SessionExpired));
      return;
    }
    const { name, names, keptOptions, requestId, ownerEntry } = this.#plan;
    const ownedLease = new OwnedLease(this.#dependencies, {
      name,
      names,
      keptOptions,
      grant,
      holdUntilMs: grant.holdMsMax === 0 ? 0 : this.#grantedAtMs + grant.holdMsMax,
      ownerEntry,
      sample,
      now,
      leaseSession,
      isReplayable: requestId !== null,
    });
    const { hold } = ownedLease;
    hold.review(now);
    if (hold.hasEnded) {
      // Release it, so that other clients need not wait for its TTL.
      const isReleased = hold.error?.number === ErrorCode.StaleLease;
      if (isReleased) this.#reject(hold.error);
      else void this.#giveBack(grant, hold.error ?? new HoldfastError(ErrorCode.LeaseExpired));
      return;
    }
    leaseSession?.add(ownedLease);
    this.#stop();
    this.#result.resolve(ownedLease);
  }

  /** Releases the grant and rejects with `reason`, which describes the grant. */
  async #giveBack(grant: Grant, reason: HoldfastError): Promise<void> {
    const { token, revision } = grant;
    this.#dependencies.context.counters.grantsReturned += 1;
    const { releases } = this.#dependencies;
    const lease = this.#refOf(grant);
    const isInUse = releases.isInUse(lease);
    const fate = isInUse ? 'an earlier call with this requestId holds it' : 'was given back';
    const error = new HoldfastError(reason.number, {
      message: `${reason.message}; it had been granted and ${fate}`,
      outcome: 'applied',
      details: { ...reason.details, granted: { token, revision } },
      cause: reason.cause,
    });
    try {
      if (!isInUse) await releases.release(lease, this.#stepMs).promise;
    } catch (failure) {
      error.suppressed.push(failure);
    }
    this.#reject(error);
  }

  /**
   * The sample that keeps the grant longest. With none that leaves half the TTL, the lease is
   * renewed first. So is a replay of the caller's request id: its lease may have been released.
   */
  #freshSample(reply: Reply, grant: Grant, now: Instant): Sample | undefined {
    if (reply.isReplay && this.#plan.requestId !== null) return undefined;
    const { clock, loopDelay, sample: newest } = this.#dependencies.context;
    const own = this.#call.sample;
    const leftMs = (sample: Sample | undefined, delayMs: number): number =>
      sample === undefined
        ? Number.NEGATIVE_INFINITY
        : remainingMs(clock, boundOf(sample, grant.deadlineMs), now, delayMs);
    const best = leftMs(newest, 0) >= leftMs(own, 0) ? newest : own;
    return leftMs(best, loopDelay.ms) >= periodOf(grant) * FRESH_SHARE ? best : undefined;
  }

  async #renewAndAccept(grant: Grant): Promise<void> {
    const { releases, context } = this.#dependencies;
    const lease = this.#refOf(grant);
    let fresh: Fresh;
    releases.addUser(lease, this);
    try {
      if (this.#released !== undefined) throw this.#released;
      fresh = await this.#renewed(grant);
      if (this.#released !== undefined) throw this.#released;
    } catch (error) {
      this.#reject(error);
      return;
    } finally {
      releases.removeUser(lease, this);
    }
    this.#accept(fresh.grant, fresh.sample, context.clock.read());
  }

  async #renewed(grant: Grant): Promise<Fresh> {
    const call = this.#dependencies.leader.call({
      operation: renewOperation(grant.leaseId, null, null),
      deadlineMs: this.#stepMs,
      isLogged: true,
      isEssential: true,
    });
    this.#renewal = call;
    try {
      const reply = await call.result;
      const deadlineMs = numberAt(reply.fields, 0);
      // An earlier call with this request id may have upgraded the lease.
      const token =
        this.#plan.keptOptions.mode === 'shared' ? numberAt(reply.fields, 2) : grant.token;
      return {
        grant: { ...grant, token, deadlineMs, ttlMs: numberAt(reply.fields, 1) },
        sample: call.provenSample,
      };
    } catch (error) {
      if (!isOver(error)) this.#enqueueRelease(grant);
      throw error;
    }
  }
}

/** A grant with a sample that gives it a safe deadline. */
interface Fresh {
  readonly grant: Grant;
  readonly sample: Sample;
}
