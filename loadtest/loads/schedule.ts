/**
 * A fixed schedule: operation n is due n / rate after the start. Latency counts from that time, so
 * a stall shows in every operation due during it and needs no later correction.
 */

const MS_PER_S = 1_000;

export class Schedule {
  private fromMs = 0;
  private issued = 0;
  private perMs: number;
  /** When the next rate takes effect; operations due before then come first. */
  private laterFromMs = Number.POSITIVE_INFINITY;
  private laterPerMs = 0;

  /** @param ratePerSecond operations a second, 0 for none ever */
  constructor(ratePerSecond: number) {
    this.perMs = ratePerSecond / MS_PER_S;
  }

  /** Begins at `nowMs`: the first operation is due at once. */
  start(nowMs: number): void {
    this.fromMs = nowMs;
    this.issued = 0;
  }

  /** Changes the rate from `nowMs` on. Operations already due keep their times. */
  setRate(nowMs: number, ratePerSecond: number): void {
    if (this.laterFromMs !== Number.POSITIVE_INFINITY) this.change();
    this.laterFromMs = nowMs;
    this.laterPerMs = ratePerSecond / MS_PER_S;
  }

  /** The moment at which the next operation is due, if that is not after `nowMs`; else -1. */
  next(nowMs: number): number {
    let atMs = this.fromMs + this.issued / this.perMs;
    if (atMs >= this.laterFromMs) {
      this.change();
      atMs = this.fromMs;
    }
    // Written so that a rate of 0, whose moments are NaN and Infinity, is never due.
    if (!(atMs <= nowMs)) return -1;
    this.issued += 1;
    return atMs;
  }

  /** The operation that next() gave could not be sent: it stays due, at the same moment. */
  putBack(): void {
    this.issued -= 1;
  }

  /** Skips every operation that is due at `nowMs`, and returns their number. */
  dropDue(nowMs: number): number {
    let count = 0;
    while (this.next(nowMs) >= 0) count += 1;
    return count;
  }

  private change(): void {
    this.fromMs = this.laterFromMs;
    this.perMs = this.laterPerMs;
    this.issued = 0;
    this.laterFromMs = Number.POSITIVE_INFINITY;
  }
}
