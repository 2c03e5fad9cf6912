/**
 * The leader's cluster time (I8). It continues from the last entry in the leader's log and adds
 * monotonic elapsed time, capped per step, so it never runs ahead of real time and a stall expires
 * no leases.
 */

import { assert } from '../../collections/assert.js';
import { US_PER_MS } from '../../collections/units.js';
import { CLOCK_STEP_MS_MAX } from '../limits.js';

export class ClusterClock {
  /** True while cluster time is paused. That is safe, because it only makes deadlines later. */
  isStopped = false;
  private runningMs = 0;
  private lastStampMs = 0;
  private lastRunUs = 0;

  /** Cluster time at the last advance, in whole ms. */
  get nowMs(): number {
    return Math.floor(this.runningMs);
  }

  /** Starts to lead: `stampMs` is the stamp of the last entry in this node's log, 0 for none. */
  start(stampMs: number, nowUs: number): void {
    this.runningMs = stampMs;
    this.lastStampMs = stampMs;
    this.lastRunUs = nowUs;
  }

  /** Lets the clock run on to `nowUs` (ClockPort). */
  advance(nowUs: number): void {
    const elapsedMs = (nowUs - this.lastRunUs) / US_PER_MS;
    this.lastRunUs = nowUs;
    if (elapsedMs > 0 && !this.isStopped) this.runningMs += Math.min(elapsedMs, CLOCK_STEP_MS_MAX);
  }

  /**
   * The stamp, in whole ms, of an entry closed at `nowUs`. Stamps never fall. The clock is advanced
   * first, because a holder counts its lease from when it sent the request (I2).
   */
  stamp(nowUs: number): number {
    this.advance(nowUs);
    const stampMs = Math.max(this.lastStampMs, Math.floor(this.runningMs));
    assert(stampMs >= this.lastStampMs, 'I8: stamps never fall');
    this.lastStampMs = stampMs;
    return stampMs;
  }
}
