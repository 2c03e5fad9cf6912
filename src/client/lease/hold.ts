/**
 * The local state of a lease or session (held ⇄ jeopardy → lost | released), with its abort signal
 * and safe deadline. Every query reads the clock, so a late timer cannot leave it held. Lost and
 * released are final: a late reply does not revive it.
 */

import { AsyncResource } from 'node:async_hooks';
import { assert } from '../../collections/assert.js';
import type { Link } from '../../collections/linked-list.js';
import type { Reply } from '../../wire/client/reply-decoder.js';
import { OVERDUE_CHECK_MS } from '../bounds.js';
import type { Call } from '../connection/call.js';
import type { Sample } from '../connection/time-sample.js';
import type { ClientContext, Reviewable } from '../context.js';
import { ErrorCode, HoldfastError } from '../errors.js';
import { markHandled } from '../mark-handled.js';
import { Alarm } from '../time/alarm.js';
import type { Instant } from '../time/clock.js';
import { type Bound, boundOf, longerBound, remainingMs } from './deadline.js';

/**
 * `held`: safe until the safe deadline. `jeopardy`: a renewal is unanswered or its outcome unknown,
 * so start no new work. `lost` and `released` are final.
 */
export type HoldState = 'held' | 'jeopardy' | 'lost' | 'released';

interface Waiter {
  resolve(): void;
  reject(error: HoldfastError): void;
}

/** The lease or session that a hold belongs to. */
export interface HoldOwner {
  /** Names it in messages. */
  readonly description: string;
  /** The cluster time that no deadline passes, under a maximum hold; absent or 0 for none. */
  readonly holdUntilMs?: number;
  /** True if the hold stays in jeopardy past its safe deadline, since nothing relies on that. */
  readonly outlastsDeadline?: boolean;
  /** Called once, after the signal fired. */
  onLost(error: HoldfastError): void;
}

/**
 * Abort listeners run in this async context. That of a shared timer or socket may belong to the
 * work of any withLock, whose lock a listener could then enter.
 */
const ROOT_SCOPE = new AsyncResource('holdfast');

export function abortAtRoot(controller: AbortController, reason: HoldfastError): void {
  ROOT_SCOPE.runInAsyncScope(controller.abort, controller, reason);
}

export class Hold implements Reviewable {
  readonly #context: ClientContext;
  readonly #owner: HoldOwner;
  readonly #alarm: Alarm;
  readonly #link: Link<Reviewable>;
  /** Created when the signal is first read: it costs more than the rest of a lease. */
  #controller: AbortController | undefined;
  #state: HoldState = 'held';
  #bound: Bound;
  #deadlineMs: number;
  #error: HoldfastError | undefined;
  #waiters: Waiter[] | undefined;
  #renewals: Set<Call> | undefined;
  #fault = '';
  #isOverdue = false;

  /**
   * `deadlineMs` is in cluster time, and `sample` an own committed request. A hold whose safe
   * deadline has passed already is lost at the first look.
   */
  constructor(
    context: ClientContext,
    owner: HoldOwner,
    sample: Sample,
    deadlineMs: number,
    now: Instant = context.clock.read(),
  ) {
    this.#context = context;
    this.#owner = owner;
    this.#deadlineMs = this.#limited(deadlineMs);
    this.#bound = boundOf(sample, this.#deadlineMs);
    this.#alarm = new Alarm(context.alarms, () => this.#wake());
    this.#alarm.wakeWithin(this.#remaining(now), now.awakeMs);
    this.#link = context.watch(this);
  }

  /** The state now. Reads the clock: past the safe deadline it is lost, and the signal fires. */
  get state(): HoldState {
    this.review();
    return this.#state;
  }

  /** Aborts when the hold is lost. Reads the clock first. */
  get signal(): AbortSignal {
    this.review();
    if (this.#controller === undefined) {
      this.#controller = new AbortController();
      this.#abort();
    }
    return this.#controller.signal;
  }

  /** True while the hold is neither lost nor released. */
  get isLive(): boolean {
    const state = this.state;
    return state === 'held' || state === 'jeopardy';
  }

  /** True while the hold is kept past its safe deadline. Does not read the clock. */
  get isOverdue(): boolean {
    return this.#isOverdue && !this.hasEnded;
  }

  /** True once the hold was found lost or was released. Does not read the clock. */
  get hasEnded(): boolean {
    return this.#state === 'lost' || this.#state === 'released';
  }

  /** The latest deadline that is known, in cluster time, ms. */
  get deadlineMs(): number {
    return this.#deadlineMs;
  }

  /** Why the hold was lost; undefined unless it was. */
  get error(): HoldfastError | undefined {
    return this.#error;
  }

  /** Milliseconds until the safe deadline; 0 when the hold is over. */
  remainingMs(): number {
    return this.isLive ? Math.max(0, this.#remaining()) : 0;
  }

  /**
   * The reply to a renewal in the background. The call ends early if the hold is lost. This is the
   * call's own promise, because a derived one would settle after later replies and undo their TTL.
   */
  awaitRenewal(call: Call): Promise<Reply> {
    this.#renewals ??= new Set();
    this.#renewals.add(call);
    const forget = (): void => void this.#renewals?.delete(call);
    call.result.then(forget, (error: Error) => {
      if (!this.hasEnded) this.#fault = error.message;
      forget();
    });
    return call.result;
  }

  /** Why renewals have failed since the last one that succeeded; '' if nothing is known. */
  get renewalFault(): string {
    for (const { lastError } of this.#renewals ?? [])
      this.#fault = lastError?.message ?? this.#fault;
    return this.#fault;
  }

  /** Resolves once held; rejects with the reason once lost or released. Settles by the deadline. */
  ready(): Promise<void> {
    const state = this.state;
    if (state === 'held') return Promise.resolve();
    return markHandled(state === 'jeopardy' ? this.#wait() : Promise.reject(this.#endError()));
  }

  /** A committed request of this process says that the deadline is at least `deadlineMs`. */
  extend(sample: Sample, deadlineMs: number): void {
    if (!this.isLive) return;
    const now = this.#context.clock.read();
    this.#deadlineMs = Math.max(this.#deadlineMs, this.#limited(deadlineMs));
    const bound = boundOf(sample, this.#deadlineMs);
    this.#bound = longerBound(this.#context.clock, this.#bound, bound, now);
    this.#alarm.wakeWithin(this.#remaining(now), now.awakeMs);
    this.#isOverdue &&= this.#remaining(now) <= 0;
    this.#fault = '';
    if (!this.#isOverdue) this.#confirm();
  }

  /** A renewal is unanswered past its time, or an outcome is unknown. */
  jeopardize(fault = ''): void {
    if (fault !== '') this.#fault = fault;
    if (this.state !== 'held') return;
    this.#state = 'jeopardy';
    this.#context.counters.jeopardies += 1;
  }

  /** The cluster reported the end, or the safe deadline passed. */
  lose(error: HoldfastError): void {
    if (this.hasEnded) return;
    this.#end('lost', error);
    for (const call of this.#renewals ?? []) call.fail(error);
    this.#owner.onLost(error);
  }

  /**
   * The caller gives it up: not a loss. With an `error` the signal fires, for work that still runs.
   * Returns false if the hold is lost.
   */
  release(error?: HoldfastError, now?: Instant): boolean {
    this.review(now);
    if (!this.hasEnded) this.#end('released', error);
    return this.#state === 'released';
  }

  /** Loses the hold if its safe deadline has passed. `at` is a reading that was just taken. */
  review(at?: Instant): void {
    if (this.hasEnded) return;
    const now = at ?? this.#context.clock.read();
    const remaining = this.#remaining(now);
    this.#isOverdue = remaining <= 0 && this.#owner.outlastsDeadline === true;
    // The measured delay may have moved the deadline forward.
    this.#alarm.wakeWithin(this.#isOverdue ? OVERDUE_CHECK_MS : remaining, now.awakeMs);
    if (this.#isOverdue) this.#state = 'jeopardy';
    if (remaining > 0 || this.#isOverdue) return;
    const what = this.#owner.description;
    if (this.#deadlineMs === this.#owner.holdUntilMs) {
      const message = `${what} has reached its maximum hold`;
      const details = { leaseEnd: 'max_hold' } as const;
      this.lose(new HoldfastError(ErrorCode.LeaseExpired, { message, details }));
      return;
    }
    const why = this.renewalFault && ` (${this.renewalFault})`;
    const message = `${what} may have ended: its safe deadline passed without a renewal${why}`;
    this.lose(new HoldfastError(ErrorCode.LeaseExpired, { message }));
  }

  #limited(deadlineMs: number): number {
    const { holdUntilMs } = this.#owner;
    return holdUntilMs ? Math.min(deadlineMs, holdUntilMs) : deadlineMs;
  }

  /** Milliseconds until the alarm has to look again. */
  #wake(): number {
    if (!this.isLive) return Number.POSITIVE_INFINITY;
    return this.#isOverdue ? OVERDUE_CHECK_MS : this.#remaining();
  }

  #remaining(now = this.#context.clock.read()): number {
    const { clock, loopDelay } = this.#context;
    return remainingMs(clock, this.#bound, now, loopDelay.ms);
  }

  #confirm(): void {
    if (this.#state !== 'jeopardy') return;
    this.#state = 'held';
    this.#waiters?.forEach((waiter) => void waiter.resolve());
    this.#waiters = undefined;
  }

  #end(state: 'lost' | 'released', error: HoldfastError | undefined): void {
    assert(!this.hasEnded, 'lost and released are final');
    this.#state = state;
    this.#error = error;
    this.#alarm.cancel();
    this.#context.unwatch(this.#link);
    this.#waiters?.forEach((waiter) => void waiter.reject(this.#endError()));
    this.#waiters = undefined;
    this.#abort();
  }

  #abort(): void {
    const controller = this.#controller;
    if (this.#error === undefined || controller === undefined) return;
    abortAtRoot(controller, this.#error);
  }

  #wait(): Promise<void> {
    assert(this.#state === 'jeopardy', 'only the end of jeopardy wakes a waiter');
    return new Promise((resolve, reject) => {
      this.#waiters ??= [];
      this.#waiters.push({ resolve, reject });
    });
  }

  #endError(): HoldfastError {
    if (this.#error !== undefined) return this.#error;
    const message = `${this.#owner.description} was released: it cannot become ready`;
    return new HoldfastError(ErrorCode.LeaseExpired, { message, outcome: 'none' });
  }
}
