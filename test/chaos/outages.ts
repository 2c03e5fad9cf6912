/** Records a chaos run's outages and faults, and tells which faults lay in the longest outage. */

/** A pause between two acknowledgements that counts as time without service. */
const GAP_MS_MIN = 250;

interface FaultSpan {
  readonly name: string;
  readonly fromMs: number;
  untilMs: number;
}

export class Outages {
  private longest = { fromMs: 0, untilMs: 0 };
  private withoutMs = 0;
  private lastMs: number;
  private readonly faults: FaultSpan[] = [];

  constructor(private readonly nowMs: () => number = () => performance.now()) {
    this.lastMs = nowMs();
  }

  /** Some client got an acknowledgement. */
  onAcknowledged(): void {
    const gap = { fromMs: this.lastMs, untilMs: this.nowMs() };
    const gapMs = gap.untilMs - gap.fromMs;
    this.lastMs = gap.untilMs;
    if (gapMs < GAP_MS_MIN) return;
    this.withoutMs += gapMs;
    if (gapMs > this.longest.untilMs - this.longest.fromMs) this.longest = gap;
  }

  /** Returns the function to call once the fault is reverted and its nodes run again. */
  onFault(name: string): () => void {
    const span = { name, fromMs: this.nowMs(), untilMs: Number.POSITIVE_INFINITY };
    this.faults.push(span);
    return () => {
      span.untilMs = this.nowMs();
    };
  }

  report(): string[] {
    const { fromMs, untilMs } = this.longest;
    const without = `${(this.withoutMs / 1_000).toFixed(1)} s in gaps of ${GAP_MS_MIN} ms or more`;
    const summary = `without service: ${without}, longest ${Math.round(untilMs - fromMs)} ms`;
    if (untilMs === fromMs) return [summary];
    const at = (ms: number): string => `${((ms - fromMs) / 1_000).toFixed(1)} s`;
    const within = this.faults
      .filter((fault) => fault.fromMs < untilMs && fault.untilMs > fromMs)
      .map((fault) => {
        const end = Number.isFinite(fault.untilMs) ? at(fault.untilMs) : 'the end';
        return `  ${fault.name}: from ${at(fault.fromMs)} to ${end}`;
      });
    if (within.length === 0) return [summary, 'no fault lay within the longest outage'];
    return [summary, 'faults within the longest outage, timed from its start:', ...within];
  }
}
