/** One deadline shared by the steps of a call. */
import type { Clock } from './clock.js';

/** A step is given at least this, so that it fails by itself and says why. */
const STEP_MS_MIN = 1;

export class TimeLeft {
  readonly startMs: number;
  readonly #clock: Clock;
  #untilMs: number;

  /** `ms` from `startMs` on. */
  constructor(clock: Clock, ms: number, startMs = clock.nowMs()) {
    this.#clock = clock;
    this.startMs = startMs;
    this.#untilMs = this.startMs + ms;
  }

  /** Milliseconds for the next step, at least 1. */
  get ms(): number {
    return this.msAt(this.#clock.nowMs());
  }

  /** As `ms`, for a caller that has just read the clock. */
  msAt(nowMs: number): number {
    return Math.max(STEP_MS_MIN, this.#untilMs - nowMs);
  }

  /** True when no time is left for another step. */
  get isOver(): boolean {
    return this.#untilMs - this.#clock.nowMs() < STEP_MS_MIN;
  }

  /** Waiting in a queue is allowed on top. */
  extend(ms: number): void {
    this.#untilMs += ms;
  }
}
