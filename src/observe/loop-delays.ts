/**
 * How late the event loop has run the node's tick timer during the last minute.
 *
 * Reading does not reset the window, so any number of scrapers see the same stalls. The window is
 * a count of ticks, so it is longer than a minute when the loop is late.
 */

const WINDOW_TICKS = 6_000;

/** In ms. */
export interface DelayMetrics {
  readonly medianMs: number;
  readonly p99Ms: number;
  readonly maxMs: number;
  /** The greatest delay since the previous read, by whichever reader. */
  readonly maxSinceReadMs: number;
}

export class LoopDelays {
  private readonly delaysMs = new Float32Array(WINDOW_TICKS);
  private ticks = 0;
  private maxSinceReadMs = 0;

  /** `ticks` have passed, of which the last was `delayMs` late. */
  record(ticks: number, delayMs: number): void {
    for (let left = ticks; left > 0; left -= 1) {
      this.delaysMs[this.ticks % WINDOW_TICKS] = left === 1 ? delayMs : 0;
      this.ticks += 1;
    }
    this.maxSinceReadMs = Math.max(this.maxSinceReadMs, delayMs);
  }

  read(): DelayMetrics {
    const sorted = this.delaysMs.slice(0, this.ticks).sort();
    const at = (share: number): number => sorted[Math.ceil(share * sorted.length) - 1] ?? 0;
    const { maxSinceReadMs } = this;
    this.maxSinceReadMs = 0;
    return { medianMs: at(0.5), p99Ms: at(0.99), maxMs: at(1), maxSinceReadMs };
  }
}
