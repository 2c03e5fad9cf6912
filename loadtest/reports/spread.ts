/** Medians, ranges and ratios over rounds, and how they are printed. */

export interface Spread {
  readonly median: number;
  readonly min: number;
  readonly max: number;
}

/** `values` must not be empty. */
export function spreadOf(values: readonly number[]): Spread {
  const sorted = [...values].sort((left, right) => left - right);
  const at = (index: number): number => sorted[index] as number;
  const middle = (sorted.length - 1) / 2;
  const median = (at(Math.floor(middle)) + at(Math.ceil(middle))) / 2;
  return { median, min: at(0), max: at(sorted.length - 1) };
}

/** The ratio of the medians, with the range of the ratios within each round. */
export function ratioOf(values: readonly number[], over: readonly number[]): Spread {
  const { min, max } = pairedRatioOf(values, over);
  return { median: spreadOf(values).median / spreadOf(over).median, min, max };
}

/** Three significant digits, or a whole number from 100 on. */
export function format(value: number | null | undefined): string {
  if (typeof value !== 'number' || !Number.isFinite(value)) return '—';
  if (value < 100) return String(Number(value.toPrecision(3)));
  return Math.round(value).toLocaleString('en-US');
}

/** Empty if all rounds agree, as a single one does. */
export function formatRange({ min, max }: Pick<Spread, 'min' | 'max'>): string {
  return min === max ? '' : `${format(min)} to ${format(max)}`;
}

/** The median and range of the ratios within each round. A drift between rounds cancels out. */
export function pairedRatioOf(values: readonly number[], over: readonly number[]): Spread {
  return spreadOf(values.map((value, round) => value / (over[round] as number)));
}
