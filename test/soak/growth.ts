/** Judges the samples of a soak. The first third fills the bounds; the others are compared. */
import type { Usage } from './usage.js';

/** How far the last third's peak may be above the middle third's. */
export const GROWTH_MAX = 0.05;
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
  /** The peak of each third. NaN if it has no sample. */
  readonly peaks: readonly [first: number, middle: number, last: number];
  readonly isFlat: boolean;
}

export function growthOf(samples: readonly Sample[], runMs: number): Growth[] {
  return Object.entries(samples[0]?.usage ?? {}).flatMap(([subject, usage]) =>
    (Object.keys(usage) as (keyof Usage)[]).map((measure) => {
      const peaks: [number, number, number] = [Number.NaN, Number.NaN, Number.NaN];
      for (const sample of samples) {
        const third = Math.min(2, Math.floor((3 * sample.atMs) / runMs)) as 0 | 1 | 2;
        const value = sample.usage[subject]?.[measure] ?? Number.NaN;
        if (value > peaks[third] || Number.isNaN(peaks[third])) peaks[third] = value;
      }
      const isFlat = UNJUDGED.includes(measure) || peaks[2] <= peaks[1] * (1 + GROWTH_MAX);
      return { subject, measure, peaks, isFlat };
    }),
  );
}

export function growthTable(growth: readonly Growth[]): string {
  const row = (subject: string, measure: string, ...cells: string[]): string =>
    subject.padEnd(12) + measure.padEnd(12) + cells.map((cell) => cell.padStart(10)).join('');
  const rows = growth.map(({ subject, measure, peaks }) => {
    const change = `${((peaks[2] / peaks[1] - 1) * 100).toFixed(1)} %`;
    return row(subject, measure, ...peaks.map((peak) => `${Number(peak.toFixed(1))}`), change);
  });
  return [row('peak of', '', 'first', 'middle', 'last third', 'change'), ...rows].join('\n');
}
