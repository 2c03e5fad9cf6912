/**
 * Judges the samples of a soak. Its first half reaches the plateau, and the last two quarters are
 * compared. Each has a usual peak: the median of the peaks of its parts. The highest single sample
 * shows only how often a snapshot has met a late garbage collection.
 */
import type { Usage } from './usage.js';

/** How far the last quarter may be above the third. In 90 minutes, that is 10 % an hour. */
export const GROWTH_MAX = 0.0375;
const PARTS_OF_A_QUARTER = 15;
/** These only explain the resident memory. They are read too seldom to show every peak. */
const UNJUDGED: readonly (keyof Usage)[] = ['cUsedMib', 'cTotalMib'];

export interface Sample {
  readonly atMs: number;
  /** By the name of the process. */
  readonly usage: Readonly<Record<string, Usage>>;
}

export interface Growth {
  readonly subject: string;
  readonly measure: keyof Usage;
  /** The usual peak of each quarter. NaN if it has no sample. */
  readonly peaks: readonly number[];
  /** From the third quarter to the last, as a part of the third. */
  readonly change: number;
  readonly isFlat: boolean;
}

function usualPeaks(samples: readonly Sample[], runMs: number, read: (of: Sample) => number) {
  const parts = Array<number>(4 * PARTS_OF_A_QUARTER).fill(Number.NaN);
  for (const sample of samples) {
    const at = Math.min(parts.length - 1, Math.floor((parts.length * sample.atMs) / runMs));
    if (read(sample) > parts[at]! || Number.isNaN(parts[at])) parts[at] = read(sample);
  }
  return [0, 1, 2, 3].map((quarter) => {
    const own = parts.slice(quarter * PARTS_OF_A_QUARTER, (quarter + 1) * PARTS_OF_A_QUARTER);
    const sorted = own.filter(Number.isFinite).sort((a, b) => a - b);
    return sorted[Math.floor(sorted.length / 2)] ?? Number.NaN;
  });
}

export function growthOf(samples: readonly Sample[], runMs: number): Growth[] {
  return Object.entries(samples[0]?.usage ?? {}).flatMap(([subject, usage]) =>
    (Object.keys(usage) as (keyof Usage)[]).map((measure) => {
      const read = (sample: Sample): number => sample.usage[subject]?.[measure] ?? Number.NaN;
      const peaks = usualPeaks(samples, runMs, read);
      const change = peaks[3]! / peaks[2]! - 1;
      const isFlat = UNJUDGED.includes(measure) || change <= GROWTH_MAX;
      return { subject, measure, peaks, change, isFlat };
    }),
  );
}

export function growthTable(growth: readonly Growth[]): string {
  const row = (subject: string, measure: string, ...cells: string[]): string =>
    subject.padEnd(12) + measure.padEnd(12) + cells.map((cell) => cell.padStart(10)).join('');
  const rows = growth.map(({ subject, measure, peaks, change }) => {
    const cells = peaks.map((peak) => `${Number(peak.toFixed(1))}`);
    return row(subject, measure, ...cells, `${(change * 100).toFixed(1)} %`);
  });
  const head = row('usual peak', 'by quarter', 'first', 'second', 'third', 'last', 'change');
  return [head, ...rows].join('\n');
}
