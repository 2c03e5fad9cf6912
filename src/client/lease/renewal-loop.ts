/**
 * The jittered renewal loop of a session, or of a lease without one. A renewal starts at least
 * every third of the shortest dependent TTL, whether or not the one before has been answered. None
 * is given up while its answer could still extend a lease.
 */

import {
  JEOPARDY_MS_MAX,
  JEOPARDY_TTL_SHARE,
  RENEWAL_JITTER_SHARE,
  RENEWAL_TTL_SHARE,
} from '../bounds.js';
import type { ClientContext } from '../context.js';
import { ErrorCode, HoldfastError } from '../errors.js';
import { Alarm } from '../time/alarm.js';

/** What a loop renews. */
export interface Renewable {
  /** The shortest TTL that depends on the renewals, ms. */
  readonly shortestTtlMs: number;
  /** One renewal. Settles when it is answered or refused, after a TTL, or at the loss. */
  renew(): Promise<void>;
  /** The newest renewal has failed. */
  onFailed(): void;
  /** The newest renewal is unanswered past its time. Called again at that pace. */
  onUnanswered(timeoutMs: number): void;
}

/** How long a renewal may be unanswered before its leases are in jeopardy, ms. */
export function renewalTimeoutMs(ttlMs: number): number {
  return Math.min(ttlMs * JEOPARDY_TTL_SHARE, JEOPARDY_MS_MAX);
}

export class RenewalLoop {
  readonly #context: ClientContext;
  readonly #renewable: Renewable;
  readonly #alarm: Alarm;
  readonly #lateAlarm: Alarm;
  #startedAtMs: number;
  /** Share of the interval that jitter leaves, drawn anew for each renewal. */
  #share: number;
  /** Counts the renewals. Only the newest one decides about jeopardy. */
  #started = 0;
  /** True while the newest renewal is unanswered. */
  #isRenewing = false;
  #isStopped = false;

  /** `startedAtMs` is the local time from which the present TTL runs. */
  constructor(context: ClientContext, renewable: Renewable, startedAtMs: number) {
    this.#context = context;
    this.#renewable = renewable;
    this.#startedAtMs = startedAtMs;
    this.#share = this.#draw();
    this.#alarm = new Alarm(context.alarms, () => this.#wake());
    this.#lateAlarm = new Alarm(context.alarms, () => this.#onLate());
  }

  /** Starts the loop, or makes it look at a TTL that became shorter. */
  schedule(): void {
    if (!this.#isStopped) this.#alarm.wakeWithin(this.#dueInMs());
  }

  /** Renews now, unless a renewal is in flight. */
  renewNow(): void {
    if (this.#isStopped || this.#isRenewing) return;
    this.#alarm.cancel();
    this.#run();
    this.schedule();
  }

  stop(): void {
    this.#isStopped = true;
    this.#alarm.cancel();
    this.#lateAlarm.cancel();
  }

  #draw(): number {
    return 1 - RENEWAL_JITTER_SHARE * this.#context.clock.random();
  }

  #dueInMs(): number {
    const interval = this.#renewable.shortestTtlMs * RENEWAL_TTL_SHARE * this.#share;
    return this.#startedAtMs + interval - this.#context.clock.nowMs();
  }

  #wake(): number {
    if (!this.#isStopped && this.#dueInMs() <= 0) this.#run();
    return this.#isStopped ? Number.POSITIVE_INFINITY : this.#dueInMs();
  }

  #run(): void {
    this.#isRenewing = true;
    this.#started += 1;
    const renewal = this.#started;
    this.#startedAtMs = this.#context.clock.nowMs();
    this.#share = this.#draw();
    this.#lateAlarm.wakeWithin(renewalTimeoutMs(this.#renewable.shortestTtlMs));
    const startedAtMs = this.#startedAtMs;
    this.#renewable.renew().then(
      () => this.#onDone(renewal, startedAtMs),
      (error: Error) => this.#onDone(renewal, startedAtMs, error),
    );
  }

  #onLate(): number {
    if (this.#isStopped || !this.#isRenewing) return Number.POSITIVE_INFINITY;
    const timeoutMs = renewalTimeoutMs(this.#renewable.shortestTtlMs);
    this.#renewable.onUnanswered(timeoutMs);
    const message = 'no answer to a renewal has come yet';
    this.#report(this.#startedAtMs, new HoldfastError(ErrorCode.NoQuorum, { message }));
    return timeoutMs;
  }

  #report(startedAtMs: number, error: Error | undefined): void {
    const { report, clock } = this.#context;
    if (report === undefined || this.#isStopped) return;
    const took = { name: '', durationMs: clock.nowMs() - startedAtMs };
    report(error ? { kind: 'renewal_failed', ...took, error } : { kind: 'renewed', ...took });
  }

  #onDone(renewal: number, startedAtMs: number, error?: Error): void {
    this.#report(startedAtMs, error);
    if (renewal !== this.#started) return;
    this.#isRenewing = false;
    this.#lateAlarm.cancel();
    if (error !== undefined && !this.#isStopped) this.#renewable.onFailed();
  }
}
