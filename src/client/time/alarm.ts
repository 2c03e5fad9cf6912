/**
 * A timer for a deadline that can move. Node fires timers above 2^31 − 1 ms at once, and timers
 * stop during suspend, so a long wait is split and the clock is read after each part.
 */
import { type Link, LinkedList } from '../../collections/linked-list.js';
import { ALARM_DEFER_MS, TIMER_MS_MAX } from '../bounds.js';
import type { Clock, Timer } from './clock.js';

/** Timers have millisecond resolution, so a smaller change does not re-arm them. */
const TIMER_STEP_MS = 1;

/**
 * The alarms of one client that have no timer yet. Most calls and leases end long before their
 * deadline, so an alarm that is more than ALARM_DEFER_MS away gets a timer only if it is still set
 * when one shared timer fires.
 */
export class Alarms {
  readonly #deferred = new LinkedList<Alarm>();
  #timer: Timer | undefined;

  constructor(readonly clock: Clock) {}

  defer(alarm: Alarm): Link<Alarm> {
    this.#timer ??= this.clock.startTimer(ALARM_DEFER_MS, () => this.#startTimers());
    return this.#deferred.add(alarm);
  }

  /** The shared timer ends with the last alarm, so that it does not keep the process alive. */
  remove(link: Link<Alarm>): void {
    link.remove();
    if (!this.#deferred.isEmpty) return;
    this.#timer?.cancel();
    this.#timer = undefined;
  }

  #startTimers(): void {
    const nowMs = this.clock.nowMs();
    for (const alarm of this.#deferred.toArray()) alarm.startTimer(nowMs);
  }
}

/** One timer, armed again until its owner says that the moment has come. */
export class Alarm {
  readonly #alarms: Alarms;
  readonly #onWake: () => number;
  #link: Link<Alarm> | undefined;
  #timer: Timer | undefined;
  #wakesAtMs = Number.POSITIVE_INFINITY;

  /**
   * `onWake` is called when the alarm may be due; it returns the milliseconds that are still to
   * wait, or Infinity when it wants no further call.
   */
  constructor(alarms: Alarms, onWake: () => number) {
    this.#alarms = alarms;
    this.#onWake = onWake;
  }

  /** Makes sure of a wake within `afterMs` of `nowMs`; an earlier wake that is armed stays. */
  wakeWithin(afterMs: number, nowMs = this.#alarms.clock.nowMs()): void {
    if (afterMs === Number.POSITIVE_INFINITY) return;
    const delayMs = Math.min(Math.max(Math.ceil(afterMs), TIMER_STEP_MS), TIMER_MS_MAX);
    const wakesAtMs = nowMs + delayMs;
    if (wakesAtMs >= this.#wakesAtMs - TIMER_STEP_MS) return;
    this.#wakesAtMs = wakesAtMs;
    if (delayMs <= ALARM_DEFER_MS) {
      this.startTimer(nowMs);
    } else if (this.#link === undefined) {
      this.#disarm();
      this.#link = this.#alarms.defer(this);
    }
  }

  /** Forgets the moment. The alarm can be used again. */
  cancel(): void {
    this.#disarm();
    this.#wakesAtMs = Number.POSITIVE_INFINITY;
  }

  /** Gives the alarm a timer of its own. */
  startTimer(nowMs: number): void {
    this.#disarm();
    const delayMs = Math.max(0, Math.round(this.#wakesAtMs - nowMs));
    this.#timer = this.#alarms.clock.startTimer(delayMs, () => this.#wake());
  }

  #disarm(): void {
    if (this.#link !== undefined) this.#alarms.remove(this.#link);
    this.#timer?.cancel();
    this.#link = this.#timer = undefined;
  }

  #wake(): void {
    this.#timer = undefined;
    this.#wakesAtMs = Number.POSITIVE_INFINITY;
    this.wakeWithin(this.#onWake());
  }
}
