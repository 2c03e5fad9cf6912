/**
 * Bounds the wait for a commit. A renewal queues behind every operation that was admitted before
 * it, so a leader that works slowly must admit fewer than a fast one.
 */
import { US_PER_MS } from '../../collections/units.js';
import { PENDING_REQUESTS_MAX } from '../../limits.js';
import { SHED_PENDING_LEAST, SHED_REVIEW_MS, SHED_WAIT_MS } from '../limits.js';

const GROWTH = 1.125;

export class Shedder {
  /** New work is refused from this many undecided operations on. */
  limit = PENDING_REQUESTS_MAX;
  private reviewedUs = 0;

  /**
   * Halves the limit while operations wait too long, and raises it slowly once they do not.
   * @param oldestUs when the oldest of the `undecided` operations arrived, 0 for none
   */
  onTick(nowUs: number, oldestUs: number, undecided: number): void {
    if (nowUs - this.reviewedUs < SHED_REVIEW_MS * US_PER_MS) return;
    this.reviewedUs = nowUs;
    const waitedMs = oldestUs === 0 ? 0 : (nowUs - oldestUs) / US_PER_MS;
    if (waitedMs >= SHED_WAIT_MS && undecided >= SHED_PENDING_LEAST) {
      this.limit = Math.max(SHED_PENDING_LEAST, Math.min(this.limit, undecided) >> 1);
    } else if (waitedMs < SHED_WAIT_MS / 2) {
      this.limit = Math.min(PENDING_REQUESTS_MAX, Math.ceil(this.limit * GROWTH));
    }
  }
}
