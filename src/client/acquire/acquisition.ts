/**
 * One acquire, including the race between grant, cancel, deadline and session loss.
 *
 * On abort, a request that was never written simply fails. Otherwise a cancel follows it, and the
 * first final reply decides. An unwanted grant is released. A lease is returned only with a fresh
 * sample of cluster time.
 */

import type { Link } from '../../collections/linked-list.js';
import { Commands } from '../../schema/commands.js';
import { operationOf } from '../../wire/client/encode.js';
import type { Reply } from '../../wire/client/reply-decoder.js';
import { ABORT_WAIT_MS } from '../bounds.js';
import type { Call, CallListener } from '../connection/call.js';
import { type Grant, grantAt, withBusyName, withWait } from '../connection/reply.js';
import { OwnRequest, type Sample } from '../connection/time-sample.js';
import { ErrorCode, HoldfastError, isBadRequest, isHoldfastError, isRedirect } from '../errors.js';
import { OwnedLease } from '../lease/owned-lease.js';
import type { AcquirePlan } from '../options.js';
import { Callbacks } from '../results.js';
import { takeSequence } from '../session/sequence-wait.js';
import type { SessionCore, SessionRequest } from '../session/session-core.js';
import type { Router } from '../shards/router.js';
import type { Shard } from '../shards/shard.js';
import type { Instant } from '../time/clock.js';
import type { TimeLeft } from '../time/time-left.js';
import { AcquireCancel } from './acquire-cancel.js';
import { type AcquireResult, cancelled, type OwnedPlan } from './acquire-plan.js';
import { freshSample, GrantRenewal } from './fresh-grant.js';
import { giveBack } from './unwanted-grant.js';

/**
 * Acquires a lock or set, in a session if given. Settles `result` within `timeLeft`, plus the
 * plan's wait if the request is queued. Rejects with LOCK_BUSY, WAIT_TIMEOUT, CANCELLED, CONFLICT,
 * LIMIT, BAD_REQUEST, SESSION_EXPIRED, OVERLOADED, NO_QUORUM, UNKNOWN_OUTCOME or DEADLINE_PASSED.
 */
export function acquire(
  router: Router,
  shard: Shard,
  plan: OwnedPlan,
  sessionCore: SessionCore | null,
  timeLeft: TimeLeft,
  result: AcquireResult,
): void {
  const start = (request: number | string | Uint8Array): void => {
    new Acquisition(router, shard, plan, sessionCore, request, timeLeft, result);
  };
  if (plan.signal?.aborted === true) {
    result.reject(cancelled(plan, 'none'));
  } else if (sessionCore === null) {
    start(plan.requestId ?? plan.earlier?.ownRequest?.id ?? shard.context.clock.randomId());
  } else {
    const reject = (error: unknown): void => result.reject(error);
    takeSequence(shard, plan, sessionCore, timeLeft, new Callbacks(start, reject));
  }
}

/** The cancel is not answered yet, so the outcome is unknown. A grant would be given back. */
function overdueWait(cause: unknown): HoldfastError {
  return new HoldfastError(ErrorCode.WaitTimeout, { outcome: 'unknown', cause });
}

class Acquisition implements CallListener, SessionRequest {
  readonly #router: Router;
  readonly #shard: Shard;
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
  /** The number of QUEUED replies. Each new leader that gets the request sends another. */
  #timesQueued = 0;
  #isAborted = false;
  #renewal: GrantRenewal | undefined;

  constructor(
    router: Router,
    shard: Shard,
    plan: OwnedPlan,
    sessionCore: SessionCore | null,
    request: number | string | Uint8Array,
    timeLeft: TimeLeft,
    result: AcquireResult,
  ) {
    this.#shard = shard;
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
    this.#stopWatching = shard.context.aborts.watch(plan.signal, () => this.#abort());
    if (plan.signal.aborted) this.#abort();
  }

  #send(fields: AcquirePlan['fields']): Call {
    const plan = this.#plan;
    const sessionCore = this.#sessionCore;
    const startMs = this.#shard.context.clock.nowMs();
    return this.#shard.leader.call({
      operation: operationOf(Commands.Acquire, fields, {
        request: this.#request,
        session: sessionCore?.idBytes ?? null,
        trace: plan.traceId,
      }),
      deadlineMs: this.#timeLeft.msAt(startMs),
      startMs,
      waitMs: plan.extensionMs,
      isLogged: true,
      request: this.#ownRequest,
      binding: sessionCore ?? undefined,
      sequences: sessionCore?.sequences,
      listener: this,
    });
  }

  /** Resends, accepting a policy's maximum hold. The refusal is not stored, so the id is reused. */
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
    // A replayed reply also has the time of the original grant.
    this.#grantedAtMs = reply.clusterTimeMs;
    const now = this.#shard.context.clock.read();
    const sample = freshSample(this.#shard, this.#plan, this.#call, reply, grant, now);
    if (sample !== undefined || this.#isAborted) this.#accept(grant, sample, now);
    else this.#renewAndAccept(grant);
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
    const waitedMs = this.#shard.context.clock.nowMs() - this.#timeLeft.startMs;
    const refusal = this.#isOverdue(error) ? overdueWait(error) : error;
    this.#reject(withWait(withBusyName(refusal, this.#plan.names), this.#plan, waitedMs));
  }

  /** Cluster time stands still without a leader, so a wait can outlast the call after an outage. */
  #isOverdue(error: unknown): boolean {
    const isLate = isHoldfastError(error, 'UNKNOWN_OUTCOME') && this.#call.remainingMs() === 0;
    return isLate && this.#timesQueued > 1 && this.#shard.leader.hasLeader;
  }

  /** Returns a redirect for a retry. A session stores WRONG_SHARD, so no lost copy can apply. */
  #handBack(error: unknown): void {
    this.#settle();
    this.#stop();
    this.#result.reject(error, {
      shard: this.#shard,
      error,
      ownRequest: this.#ownRequest,
      waitMs: this.#plan.fields.waitMs ?? 0,
      hasWaited: this.#hasWaited,
      mayHaveEffect: this.#sessionCore === null && this.#call.mayHaveEffect,
      cancel: () => this.cancel(),
    });
  }

  /**
   * Handles SHARD_MOVING. A request with a lost attempt is resent, to learn that attempt's outcome.
   * Any other fails and is made anew, so that its sequence does not block the window meanwhile.
   */
  onMoving(): boolean {
    if (this.#call.hasLostAttempt) this.#beginWait();
    return this.#call.hasLostAttempt;
  }

  onWindowFull(): void {
    this.#sessionCore?.acknowledger.send(0);
  }

  #beginWait(): void {
    if (!this.#hasWaited) this.#timeLeft.extend(this.#plan.extensionMs);
    this.#hasWaited = true;
    this.#call.beginWait();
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

  get isQueued(): boolean {
    return this.#timesQueued > 0;
  }

  onQueued(): void {
    this.#beginWait();
    if (this.#timesQueued === 0) this.#plan.progress.queued += 1;
    this.#timesQueued += 1;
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
    this.#plan.progress.cancelled = this.cancel();
  }

  cancel(): Promise<void> {
    return this.#newCancel().enqueue();
  }

  /** True if the request may have been granted, or may still be, without this client knowing. */
  #isOpen(error: HoldfastError): boolean {
    if (error.outcome === 'none') return false;
    if (error.number === ErrorCode.RequestForgotten) return false;
    return this.#sessionCore === null || this.#sessionCore.isLive;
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
    this.#newCancel().send(this.#call, this.#stepMs);
  }

  #newCancel(): AcquireCancel {
    return new AcquireCancel(
      this.#router,
      this.#shard,
      this.#plan,
      this.#sessionCore,
      this.#request,
    );
  }

  /** Turns a grant into a lease, or releases it if the caller no longer wants it. */
  #accept(grant: Grant, sample: Sample | undefined, now: Instant): void {
    const leaseSession = this.#sessionCore;
    if (this.#isAborted || sample === undefined) {
      this.#giveBack(grant, cancelled(this.#plan, 'none'));
      return;
    }
    leaseSession?.hold.review(now);
    // No lease outlives its session, so the grant proves that the session lasts as long.
    if (leaseSession?.hold.isOverdue === true) leaseSession.hold.extend(sample, grant.deadlineMs);
    if (leaseSession?.hold.hasEnded === true) {
      this.#giveBack(grant, new HoldfastError(ErrorCode.SessionExpired));
      return;
    }
    const { name, names, keptOptions, requestId, ownerEntry } = this.#plan;
    const ownedLease = new OwnedLease(this.#shard, {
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
      else this.#giveBack(grant, hold.error ?? new HoldfastError(ErrorCode.LeaseExpired));
      return;
    }
    leaseSession?.add(ownedLease);
    this.#stop();
    this.#result.resolve(ownedLease);
  }

  #giveBack(grant: Grant, reason: HoldfastError): void {
    const reject = (error: unknown): void => this.#reject(error);
    void giveBack(this.#shard, this.#plan, grant, reason, this.#stepMs, reject);
  }

  #renewAndAccept(grant: Grant): void {
    const { clock } = this.#shard.context;
    this.#renewal = new GrantRenewal(this.#shard, this.#plan, grant);
    void this.#renewal.run(this.#stepMs, {
      resolve: (fresh) => this.#accept(fresh.grant, fresh.sample, clock.read()),
      reject: (error) => this.#reject(error),
    });
  }
}
