/** When a connection has last heard its node, and how long that node takes to answer. */
import { SLACK_MS_MAX, SUSPECT_ROUND_TRIPS } from '../bounds.js';

export class AnswerTimes {
  /** How long recent requests took to be answered, in ms. It rises at once and falls slowly. */
  roundTripMs = 0;
  /** The time of the last answer that needed no commit, or of a later and faster one. */
  pathMs = 0;
  /** When a request was last written while no other was undecided. */
  waitingSinceMs = 0;

  constructor(public heardAtMs: number) {}

  get slackMs(): number {
    return Math.min(SUSPECT_ROUND_TRIPS * this.pathMs, SLACK_MS_MAX);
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
  }
}
