/**
 * Keeps an acquire waiting when one of its requests ends before its wait does: the client's own
 * session was lost, the cluster was down, or it limits a wait that the caller did not limit.
 *
 * A request whose outcome is unknown is cancelled before the next one is sent.
 */
import { WAIT_UNLIMITED_MS } from '../../limits.js';
import { RETRY_BACKOFF_MS, SEEK_BACKOFF_MS_MAX, WAIT_PART_MS } from '../bounds.js';
import { isOpen, isOver } from '../calls/cleanup-queue.js';
import { withWait } from '../connection/reply.js';
import { fullJitterMs } from '../connection/retry-budget.js';
import { ErrorCode, HoldfastError } from '../errors.js';
import type { OwnedLease } from '../lease/owned-lease.js';
import type { Resolver } from '../results.js';
import type { Router } from '../shards/router.js';
import { SessionParts } from '../shards/session-parts.js';
import { withinDeadline } from '../time/within-deadline.js';
import { type AskedSession, cancelled, type OwnedPlan } from './acquire-plan.js';
import type { Attempts } from './attempts.js';

/** The limits that a busy node or tenant is under only for a moment. */
const PASSING_LIMITS: readonly unknown[] = ['rate', 'operations', 'connections'];

export class Standby implements Resolver<OwnedLease> {
  readonly #startMs: number;
  /** The longest wait that the cluster is not known to refuse. */
  #waitMsMax = WAIT_UNLIMITED_MS;
  /** The plan's count of queued requests when the present request began. */
  #queuedBefore = 0;
  /** The requests that have failed since one was queued. */
  #failures = 0;

  constructor(
    private readonly router: Router,
    private readonly attempts: Attempts,
    private readonly session: AskedSession,
    private readonly plan: OwnedPlan,
    private readonly result: Resolver<OwnedLease>,
  ) {
    this.#startMs = router.mapCache.context.clock.nowMs();
  }

  start(): void {
    this.attempts.start(this.session, this.plan, this, this.#startMs);
  }

  resolve(ownedLease: OwnedLease): void {
    this.result.resolve(ownedLease);
  }

  reject(error: unknown): void {
    if (error instanceof HoldfastError && this.#goesOnAfter(error)) {
      this.#queueAgain(error).catch((last: unknown) => this.result.reject(last));
    } else {
      this.result.reject(error);
    }
  }

  get #elapsedMs(): number {
    return this.router.mapCache.context.clock.nowMs() - this.#startMs;
  }

  get #wasQueued(): boolean {
    return this.plan.progress.queued > this.#queuedBefore;
  }

  #goesOnAfter(error: HoldfastError): boolean {
    const { waitMs, requestId, fields, signal, progress } = this.plan;
    // The cluster would replay the result of a request id, and refuse a request after `not_after`.
    if (waitMs === 0 || requestId !== null || fields.notAfter != null) return false;
    if (this.router.mapCache.isClosing || signal?.aborted === true) return false;
    const isUnlimited = waitMs === Number.POSITIVE_INFINITY;
    const { field } = error.details;
    switch (error.number) {
      case ErrorCode.SessionExpired:
        return !(this.session instanceof SessionParts);
      case ErrorCode.StaleLease:
      case ErrorCode.LeaseExpired:
        // The lock was granted while this process was paused or cut off.
        return this.#wasQueued;
      case ErrorCode.WaitTimeout:
        return isUnlimited;
      case ErrorCode.BadRequest:
        return isUnlimited && field === 'wait_ms' && this.#waitMsMax > 1;
      case ErrorCode.LockBusy:
      case ErrorCode.Deadlock:
        return false;
      case ErrorCode.Limit:
        if (field === 'request') return true;
        return progress.queued > 0 || (isUnlimited && PASSING_LIMITS.includes(field));
      default:
        return isOpen(error) && (isUnlimited || progress.queued > 0);
    }
  }

  async #queueAgain(error: HoldfastError): Promise<void> {
    const { plan } = this;
    const { mapCache } = this.router;
    if (this.#wasQueued) this.#failures = 0;
    this.#queuedBefore = plan.progress.queued;
    if (error.number === ErrorCode.BadRequest) {
      // The refusal does not have the cluster's limit, so halving finds it.
      this.#waitMsMax = Math.min(WAIT_PART_MS, Math.floor(this.#waitMsMax / 2));
    } else if (this.#elapsedMs < plan.waitMs) {
      this.router.ownerOf(plan.name).context.outages.reportRetry(error);
      await this.#pause();
    }
    mapCache.checkAcquiring();
    if (plan.signal?.aborted === true) throw cancelled(plan, 'none');
    if (this.#elapsedMs < plan.waitMs) {
      this.attempts.start(this.session, this.#remainingPlan(), this);
      return;
    }
    const isLoss = error.number === ErrorCode.LeaseExpired || isOver(error);
    if (!isLoss) throw error;
    const timedOut = new HoldfastError(ErrorCode.WaitTimeout, { cause: error });
    throw withWait(timedOut, plan, this.#elapsedMs);
  }

  /** Ends early with the wait. The first request after a queued one is not delayed. */
  async #pause(): Promise<void> {
    const { waitMs, signal, progress } = this.plan;
    const { mapCache } = this.router;
    const { context } = mapCache;
    if (progress.cancelled !== undefined) {
      await withinDeadline(context, progress.cancelled, {
        what: 'the cancel',
        deadlineMs: waitMs - this.#elapsedMs,
        signal,
        codeAtDeadline: () => ErrorCode.UnknownOutcome,
      }).catch(() => {
        if (signal?.aborted === true) throw cancelled(this.plan, 'unknown');
      });
      progress.cancelled = undefined;
    }
    this.#failures += 1;
    if (this.#failures === 1) return;
    const ms = fullJitterMs(context.clock, this.#failures, RETRY_BACKOFF_MS, SEEK_BACKOFF_MS_MAX);
    await mapCache.pause(Math.min(ms, Math.max(0, waitMs - this.#elapsedMs)), signal);
  }

  /** The next request ends no later than the first one would have. */
  #remainingPlan(): OwnedPlan {
    const { plan } = this;
    const elapsedMs = this.#elapsedMs;
    const waitMs = Math.min(this.#waitMsMax, Math.ceil(plan.waitMs - elapsedMs));
    const isUnlimited = waitMs === WAIT_UNLIMITED_MS;
    const totalMs = plan.deadlineMs + plan.extensionMs - elapsedMs;
    const deadlineMs = Math.min(plan.deadlineMs, totalMs);
    return {
      ...plan,
      waitMs: isUnlimited ? plan.waitMs : waitMs,
      deadlineMs,
      extensionMs: totalMs - deadlineMs,
      fields: { ...plan.fields, waitMs },
    };
  }
}
