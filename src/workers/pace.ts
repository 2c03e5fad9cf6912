/**
 * Spreads a worker's job thinly: a short stretch of work, then a longer rest.
 *
 * Owns: the rule. A low priority is not enough where all processors are busy: the kernel does not
 * move a thread that waits to a processor which runs such a worker, and so the worker gets a third
 * of it (ADR-0027). Never: on a thread that serves; a rest blocks. Used by: compaction.ts.
 */

/** Work before a rest is due, ms. */
const STRETCH_MS = 1;
/** A rest is so many times as long as the work before it, and no longer than the bound. */
const REST_FACTOR = 4;
const REST_MS_MAX = 50;

export class Pace {
  private readonly never = new Int32Array(new SharedArrayBuffer(4));
  private sinceMs: number;

  /** @param nowMs elapsed time */
  constructor(private readonly nowMs: () => number) {
    this.sinceMs = nowMs();
  }

  /** Between two small steps of the job: blocks the thread when it has worked for long enough. */
  restWhenDue(): void {
    const workedMs = this.nowMs() - this.sinceMs;
    if (workedMs < STRETCH_MS) return;
    Atomics.wait(this.never, 0, 0, Math.min(REST_FACTOR * workedMs, REST_MS_MAX));
    this.sinceMs = this.nowMs();
  }
}
