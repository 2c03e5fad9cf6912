/**
 * Batches refusals into at most one report per lock and second, in bounded memory. Reports are sent
 * from a timer, outside the guarded write, and failures are counted.
 */
import { brand } from '../client/brand.js';
import { type Clock, SystemClock } from '../client/time/clock.js';
import { checkMethods } from './arguments.js';
import { REFUSAL_REPORT_MS, REFUSED_LOCKS_MAX } from './limits.js';
import type { GuardEvent, GuardObserver } from './tally.js';

/** The writes that one kind of guard refused for one lock since the last report. */
export interface Refusal {
  /** Kind of guard, such as `postgres`. */
  readonly resource: string;
  readonly lock: string;
  /** The last refused token. */
  readonly offered: number;
  /** The greatest mark that a token was compared with; 0 if no resource reported one. */
  readonly seen: number;
  /** The number of refused writes, at least 1. */
  readonly count: number;
}

/** Receives reports. It is called on the event loop, so it must not block. */
export interface RefusalReporter {
  report(refusal: Refusal): void;
}

/**
 * Batches the refusals of any number of guards for one reporter. The first refusal is reported at
 * once, from a timer. Those of the following second are combined into one report per lock and kind
 * of guard.
 *
 * @example
 * const refusals = new RefusalBatches({ report: ({ lock, count }) => stale.inc({ lock }, count) });
 * const guard = new PostgresGuard(pool, { observer: refusals });
 */
export class RefusalBatches implements GuardObserver {
  /** Reports passed to the reporter. */
  reports = 0;
  /** Reports that failed. They are not retried. */
  reporterErrors = 0;
  /** Why the last failed report failed, such as FORBIDDEN; undefined if none has. */
  lastReporterError: unknown;
  /** Refusals that were not reported, because a batch already had REFUSED_LOCKS_MAX locks. */
  dropped = 0;
  readonly #reporter: RefusalReporter;
  readonly #clock: Clock;
  /** Keyed by kind of guard and lock. */
  #waiting = new Map<string, Refusal>();
  readonly #underWay = new Set<Promise<void>>();
  #isTimerSet = false;
  #reportedMs = Number.NEGATIVE_INFINITY;

  constructor(reporter: RefusalReporter, clock: Clock = new SystemClock()) {
    checkMethods('reporter', reporter, ['report']);
    checkMethods('clock', clock, ['nowMs', 'startTimer']);
    this.#reporter = reporter;
    this.#clock = clock;
  }

  onRefused({ resource, lock, offered, seen }: GuardEvent): void {
    const key = `${resource} ${lock}`;
    const before = this.#waiting.get(key);
    if (before === undefined && this.#waiting.size >= REFUSED_LOCKS_MAX) {
      this.dropped += 1;
      return;
    }
    const greatest = Math.max(seen, before?.seen ?? 0);
    const count = (before?.count ?? 0) + 1;
    this.#waiting.set(key, { resource, lock, offered, seen: greatest, count });
    this.#setTimer();
  }

  /**
   * Reports pending refusals now, for example before the program exits. Resolves when every report
   * so far has succeeded or failed.
   */
  async flush(): Promise<void> {
    this.#reportAll();
    await Promise.all(this.#underWay);
  }

  #reportAll(): void {
    const waiting = this.#waiting;
    if (waiting.size === 0) return;
    this.#waiting = new Map();
    this.#reportedMs = this.#clock.nowMs();
    for (const refusal of waiting.values()) this.#report(refusal);
  }

  #setTimer(): void {
    if (this.#isTimerSet) return;
    this.#isTimerSet = true;
    const restMs = this.#reportedMs + REFUSAL_REPORT_MS - this.#clock.nowMs();
    this.#clock.startTimer(Math.max(0, Math.ceil(restMs)), () => {
      this.#isTimerSet = false;
      this.#reportAll();
    });
  }

  #report(refusal: Refusal): void {
    this.reports += 1;
    const onError = (error: unknown): void => {
      this.reporterErrors += 1;
      this.lastReporterError = error;
    };
    try {
      // The type says void, but the reporter may be async. Count its rejection too.
      const returned: unknown = this.#reporter.report(refusal);
      if (returned === undefined) return;
      const done: Promise<void> = Promise.resolve(returned)
        .then(() => undefined, onError)
        .finally(() => this.#underWay.delete(done));
      this.#underWay.add(done);
    } catch (error) {
      onError(error); // the write was already refused, so there is no caller to throw to
    }
  }
}
brand(RefusalBatches, 'RefusalBatches');
