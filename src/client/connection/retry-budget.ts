/**
 * The budget allows about one retry per ten requests, to prevent retry storms. Resends
 * after a leader change or a lost connection are not counted, because the leader search paces them.
 */
import { RETRIES_KEPT_MAX, RETRIES_PER_SECOND, RETRY_SHARE } from '../bounds.js';
import type { Clock } from '../time/clock.js';

export class RetryBudget {
  readonly #clock: Clock;
  #balance = RETRIES_KEPT_MAX / 4;
  #filledAtMs: number;

  constructor(clock: Clock) {
    this.#clock = clock;
    this.#filledAtMs = clock.nowMs();
  }

  /** Called when a request is sent for the first time. */
  deposit(): void {
    this.#balance = Math.min(this.#balance + RETRY_SHARE, RETRIES_KEPT_MAX);
  }

  /** Returns false when the budget is used up. */
  tryWithdraw(): boolean {
    this.#fill();
    if (this.#balance < 1) return false;
    this.#balance -= 1;
    return true;
  }

  #fill(): void {
    const now = this.#clock.nowMs();
    const earned = ((now - this.#filledAtMs) / 1_000) * RETRIES_PER_SECOND;
    this.#balance = Math.min(this.#balance + earned, RETRIES_KEPT_MAX);
    this.#filledAtMs = now;
  }
}

/**
 * Full-jitter back-off: a random time below a ceiling that starts at `firstMs` and doubles with
 * each attempt, up to `greatestMs`. `attempt` counts from 0.
 */
export function fullJitterMs(
  clock: Clock,
  attempt: number,
  firstMs: number,
  greatestMs: number,
): number {
  const ceiling = Math.min(greatestMs, firstMs * 2 ** Math.min(attempt, 30));
  return clock.random() * ceiling;
}
