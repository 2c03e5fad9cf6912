/**
 * Latency histograms (HdrHistogram), recorded in µs and read in ms. They apply no correction for
 * coordinated omission, because the open loop already measures from the intended send time.
 */
import { build, type Histogram, initWebAssemblySync } from 'hdr-histogram-js';

// The JavaScript implementation is three times slower per value, and the load generator shares its
// CPUs with the nodes.
initWebAssemblySync();

const US_PER_MS = 1_000;
/** Longer latencies are clamped to ten minutes. */
const LATENCY_US_MAX = 600_000_000;
const DIGITS = 3;
/** Values between two steps of a written distribution, by the convention of .hgrm files. */
const HGRM_STEPS = 5;

/** The summary of a distribution in a report, in ms. */
export interface LatencySummary {
  readonly p50: number;
  readonly p90: number;
  readonly p99: number;
  readonly p999: number;
  readonly max: number;
}

/** One distribution. Recording allocates nothing. */
export class Latency {
  private readonly histogram: Histogram = build({
    lowestDiscernibleValue: 1,
    highestTrackableValue: LATENCY_US_MAX,
    numberOfSignificantValueDigits: DIGITS,
    bitBucketSize: 32,
    useWebAssembly: true,
  });

  get count(): number {
    return this.histogram.totalCount;
  }

  /** Records one latency in ms; below 1 µs counts as 1 µs. */
  record(ms: number): void {
    const us = Math.round(ms * US_PER_MS);
    this.histogram.recordValue(Math.min(Math.max(us, 1), LATENCY_US_MAX));
  }

  /** Adds everything that `other` has recorded. */
  add(other: Latency): void {
    this.histogram.add(other.histogram);
  }

  reset(): void {
    this.histogram.reset();
  }

  /** Latency in ms at or below which `percent` of all lie; 0 when nothing was recorded. */
  at(percent: number): number {
    return this.count === 0 ? 0 : this.histogram.getValueAtPercentile(percent) / US_PER_MS;
  }

  /** How many latencies are at most `ms`. */
  countUpTo(ms: number): number {
    let low = 0;
    let high = this.count;
    while (low < high) {
      const rank = Math.ceil((low + high) / 2);
      if (this.at((100 * (rank - 0.5)) / this.count) <= ms) low = rank;
      else high = rank - 1;
    }
    return low;
  }

  get maxMs(): number {
    return this.histogram.maxValue / US_PER_MS;
  }

  summarize(): LatencySummary {
    return {
      p50: this.at(50),
      p90: this.at(90),
      p99: this.at(99),
      p999: this.at(99.9),
      max: this.maxMs,
    };
  }

  /** The whole distribution as text, in ms: what plotters of .hgrm files read. */
  hgrm(): string {
    return this.histogram.outputPercentileDistribution(HGRM_STEPS, US_PER_MS);
  }
}
