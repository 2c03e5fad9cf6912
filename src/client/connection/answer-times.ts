/** When a connection has last heard its node, and how long that node takes to answer. */
import { LATE_MS, LATE_MS_MAX, SLACK_MS_MAX, SUSPECT_ROUND_TRIPS } from '../bounds.js';

export class AnswerTimes {
  /** How long recent requests took to be answered, in ms. It rises at once and falls slowly. */
  roundTripMs = 0;
  /** The time of the last answer that needed no commit, or of a later and faster one. */
  pathMs = 0;
  /** When a request was last written while no other was undecided. */
  waitingSinceMs = 0;
  /** The time of the last answer, and the lesser of the last two, which ignores one hiccup. */
  #lastMs = 0;
  #usualMs = 0;

  constructor(public heardAtMs: number) {}

  /** What a slow link adds to the time within which a ping is answered. */
  get slackMs(): number {
    return Math.min(SUSPECT_ROUND_TRIPS * this.pathMs, SLACK_MS_MAX);
  }

  /** When an answer that is owed is late. Pings after every request would add to an overload. */
  get lateAtMs(): number {
    const afterMs = Math.min(Math.max(LATE_MS, 2 * this.#usualMs), LATE_MS_MAX);
    return Math.max(this.heardAtMs, this.waitingSinceMs) + afterMs;
  }

  onHandshake(tookMs: number): void {
    this.roundTripMs = tookMs;
    this.pathMs = tookMs;
  }

  /** The bytes heard last have answered a request that was sent at this time. */
  onAnswer(sentAtMs: number): void {
    const tookMs = this.heardAtMs - sentAtMs;
    this.roundTripMs = Math.max(tookMs, (tookMs + this.roundTripMs) / 2);
    this.pathMs = Math.min(this.pathMs, tookMs);
    this.#usualMs = Math.min(this.#lastMs, tookMs);
    this.#lastMs = tookMs;
  }
}
