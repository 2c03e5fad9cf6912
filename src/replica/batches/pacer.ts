/**
 * Decides when to close the open batch: at once under light load, after a short gap under heavy
 * load. A commit costs five nodes as much CPU as a few hundred operations, so a busy leader that
 * closed every batch at once would spend its time on commits.
 */
import { BATCH_BUSY_GAP_US_MAX, BATCH_GAP_US_MAX } from '../limits.js';

/** The rate is an average over about this long. */
const RATE_WINDOW_US = 20_000;
/** The peak concurrency decays over about this long. */
const PEAK_WINDOW_US = 100_000;
/** Up to this rate, in operations per µs, a batch never waits. */
const RATE_PATIENT = 0.001;
/** From this rate on a batch waits for the whole gap. */
const RATE_BUSY = 0.005;
/** In-flight operations that are enough to keep the nodes busy. */
const LARGE_OPERATIONS_MIN = 128;
/** A batch of this size is worth a commit, however soon after the last. */
const WORTHY_OPERATIONS_MIN = 512;

export class Pacer {
  private ratePerUs = 0;
  private lastCloseUs = 0;
  /** The recent maximum of operations in flight. */
  private peakConcurrency = 0;

  /**
   * µs to wait before the open batch of `operations` may be closed, while `unanswered` others are
   * under way; 0 or less: close it now.
   */
  waitUs(nowUs: number, operations: number, unanswered: number): number {
    if (this.ratePerUs <= RATE_PATIENT) return 0;
    // The batch holds as many requests as were recently in flight, so waiting cannot grow it.
    if (operations >= this.peakConcurrency) return 0;
    const isHalf = operations >= this.peakConcurrency / 2;
    if (isHalf && operations >= WORTHY_OPERATIONS_MIN) return 0;
    const share = (this.ratePerUs - RATE_PATIENT) / (RATE_BUSY - RATE_PATIENT);
    // While the nodes are busy, let the batch grow to half the peak; two halves then alternate.
    const mayGrow = unanswered >= LARGE_OPERATIONS_MIN && !isHalf;
    const gapUs = mayGrow ? BATCH_BUSY_GAP_US_MAX : BATCH_GAP_US_MAX;
    return this.lastCloseUs + Math.min(1, share) * gapUs - nowUs;
  }

  /** A batch of `operations` is closed at `nowUs` while `unanswered` others are under way. */
  onClosed(nowUs: number, operations: number, unanswered: number): void {
    const elapsedUs = Math.max(1, nowUs - this.lastCloseUs);
    this.lastCloseUs = nowUs;
    const keep = Math.exp(-elapsedUs / RATE_WINDOW_US);
    this.ratePerUs = this.ratePerUs * keep + (operations / elapsedUs) * (1 - keep);
    const remembered = this.peakConcurrency * Math.exp(-elapsedUs / PEAK_WINDOW_US);
    this.peakConcurrency = Math.max(remembered, operations + unanswered);
  }
}
