/**
 * State shared within one client: clock, counters, the newest sample of cluster time, event loop
 * delay, and the holds to recheck after a stall.
 */

import { type Link, LinkedList } from '../collections/linked-list.js';
import type { Report } from './activity.js';
import type { Sample } from './connection/time-sample.js';
import { Counters } from './counters.js';
import { OutageLog } from './outage-log.js';
import { AbortWatch } from './time/abort-watch.js';
import { Alarms } from './time/alarm.js';
import type { Clock, Timer } from './time/clock.js';
import { LoopDelay } from './time/loop-delay.js';
import type { Warn } from './warnings.js';

/** Something whose safe deadline may have passed while timers stood still. */
export interface Reviewable {
  /** Reads the clock and expires the hold if its deadline has passed. */
  review(): void;
}

export class ClientContext {
  readonly counters: Counters;
  readonly aborts: AbortWatch;
  readonly alarms: Alarms;
  readonly loopDelay: LoopDelay;
  readonly outages: OutageLog;
  /** When the token that a node accepted last expires, on `clock.nowMs()`. */
  readonly token: { expiryMs: number };
  /** Undefined without an `onActivity` hook. */
  report: Report | undefined;
  readonly #holds = new LinkedList<Reviewable>();
  readonly #timers = new Set<Timer>();
  readonly #pauses = new Set<() => void>();
  #sample: Sample | undefined;
  #isClosed = false;

  /** The context of a shard has the counters and abort listeners of its `client`. */
  constructor(
    readonly clock: Clock,
    client?: ClientContext,
    readonly warn: Warn | undefined = client?.warn,
  ) {
    this.counters = client?.counters ?? new Counters();
    this.report = client?.report;
    this.aborts = client?.aborts ?? new AbortWatch();
    this.token = client?.token ?? { expiryMs: Number.POSITIVE_INFINITY };
    this.outages = new OutageLog(clock, warn);
    this.alarms = new Alarms(clock);
    this.loopDelay = new LoopDelay(clock, () => this.reviewAll());
  }

  get isClosed(): boolean {
    return this.#isClosed;
  }

  /** The newest own committed request, or undefined before the first. */
  get sample(): Sample | undefined {
    return this.#sample;
  }

  /** Records a committed request of this client, unless a newer one is known. */
  observe(sample: Sample): void {
    const newest = this.#sample;
    if (newest !== undefined && newest.sentAt.awakeMs > sample.sentAt.awakeMs) return;
    this.#sample = sample;
  }

  /** Rechecks `hold` after every stall of the event loop. */
  watch(hold: Reviewable): Link<Reviewable> {
    this.loopDelay.addUser();
    return this.#holds.add(hold);
  }

  /** Call once for each watch(). */
  unwatch(link: Link<Reviewable>): void {
    link.remove();
    this.loopDelay.removeUser();
  }

  /** Calls `onTime` after `afterMs`, once, unless the client is closed before. */
  after(afterMs: number, onTime: () => void): Timer {
    if (this.#isClosed) return { cancel: () => undefined };
    const timer: Timer = this.clock.startTimer(afterMs, () => {
      this.#timers.delete(timer);
      if (!this.#isClosed) onTime();
    });
    this.#timers.add(timer);
    return {
      cancel: () => {
        this.#timers.delete(timer);
        timer.cancel();
      },
    };
  }

  /** Resolves after `ms`, or when the client is closed. */
  pause(ms: number): Promise<void> {
    return new Promise((resolve) => {
      if (this.#isClosed) return resolve();
      this.#pauses.add(resolve);
      this.after(ms, () => {
        this.#pauses.delete(resolve);
        resolve();
      });
    });
  }

  /** Cancels what after() started: a closed client does not keep its process alive. */
  close(): void {
    this.#isClosed = true;
    for (const timer of this.#timers) timer.cancel();
    this.#timers.clear();
    for (const resolve of this.#pauses) resolve();
  }

  /** Rechecks every hold now. */
  reviewAll(): void {
    for (const hold of this.#holds.toArray()) hold.review();
  }
}
