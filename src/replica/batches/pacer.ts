/**
 * Decides when to close the open batch: at once while commits keep up, and after a short gap while
 * they are behind. A commit costs five nodes as much CPU as a few hundred operations, so a busy
 * leader that closed every batch at once would spend its time on commits.
 *
 * The measure is the backlog: the average number of operations that are proposed and not answered.
 * A slow leader, disk or follower raises it. The pacer's own wait does not count towards it.
 */
import { BATCH_BUSY_GAP_US_MAX, BATCH_GAP_US_MAX } from '../limits.js';

/** The backlog is an average over about this long. */
const BACKLOG_WINDOW_US = 50_000;
/** The rate is an average over about this long. */
const RATE_WINDOW_US = 20_000;
/** The peak concurrency decays over about this long. */
const PEAK_WINDOW_US = 100_000;
/** Between these backlogs the wait grows from nothing to the whole gap. */
const BACKLOG_LOW = 20;
const BACKLOG_HIGH = 40;
/**
 * A wait gathers few operations at a low rate, where a backlog comes from distance or a stall. So
 * the rate, in operations per µs, limits the wait in the same way. It never causes one.
 */
const RATE_LOW = 0.001;
const RATE_HIGH = 0.005;
/** In-flight operations that are enough to keep the nodes busy. */
const LARGE_OPERATIONS_MIN = 128;
/** A batch of this size is worth a commit, however soon after the last. */
const WORTHY_OPERATIONS_MIN = 512;

export class Pacer {
  private backlog = 0;
  /** The arguments of the last `observe`. */
  private observedUs = 0;
  private unanswered = 0;
  private ratePerUs = 0;
  private lastCloseUs = 0;
  /** The recent maximum of operations in flight. */
  private peakConcurrency = 0;

  /** True while batches wait for at least half of the gap. */
  get isBehind(): boolean {
    return this.share >= 0.5;
  }

  /** The part of the gap for which a batch waits; 0 or less for none. */
  private get share(): number {
    const byBacklog = (this.backlog - BACKLOG_LOW) / (BACKLOG_HIGH - BACKLOG_LOW);
    return Math.min(1, byBacklog, (this.ratePerUs - RATE_LOW) / (RATE_HIGH - RATE_LOW));
  }

  /** From `nowUs` on, `unanswered` operations are proposed and not answered. */
  observe(nowUs: number, unanswered: number): void {
    const keep = Math.exp(-Math.max(0, nowUs - this.observedUs) / BACKLOG_WINDOW_US);
    this.backlog = this.backlog * keep + this.unanswered * (1 - keep);
    this.observedUs = nowUs;
    this.unanswered = unanswered;
  }

  /**
   * µs to wait before the open batch of `operations` may be closed, while `unanswered` others are
   * under way; 0 or less: close it now.
   */
  waitUs(nowUs: number, operations: number, unanswered: number): number {
    const { share } = this;
    if (share <= 0) return 0;
    // The batch holds as many requests as were recently in flight, so waiting cannot grow it.
    if (operations >= this.peakConcurrency) return 0;
    const isHalf = operations >= this.peakConcurrency / 2;
    if (isHalf && operations >= WORTHY_OPERATIONS_MIN) return 0;
    // While the nodes are busy, let the batch grow to half the peak; two halves then alternate.
    const mayGrow = unanswered >= LARGE_OPERATIONS_MIN && !isHalf;
    const gapUs = mayGrow ? BATCH_BUSY_GAP_US_MAX : BATCH_GAP_US_MAX;
    return this.lastCloseUs + share * gapUs - nowUs;
  }

  /** A batch of `operations` is closed at `nowUs` while `unanswered` others are under way. */
  onClosed(nowUs: number, operations: number, unanswered: number): void {
    this.observe(nowUs, operations + unanswered);
    const elapsedUs = Math.max(1, nowUs - this.lastCloseUs);
    this.lastCloseUs = nowUs;
    const keep = Math.exp(-elapsedUs / RATE_WINDOW_US);
    this.ratePerUs = this.ratePerUs * keep + (operations / elapsedUs) * (1 - keep);
    const remembered = this.peakConcurrency * Math.exp(-elapsedUs / PEAK_WINDOW_US);
    this.peakConcurrency = Math.max(remembered, operations + unanswered);
  }
}
