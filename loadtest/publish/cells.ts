/** Formats measures for the Benchmarks page. */
import { format, formatRange, type Spread } from '../reports/spread.js';
import { measureOf, type RunResult } from './results.js';

export function withRange(spread: Spread): string {
  const range = formatRange(spread);
  return `${format(spread.median)}${range && ` (${range})`}`;
}

/** The median of a measure with its range. */
export function cell(run: RunResult, name: string): string {
  return withRange(measureOf(run, name));
}

export function median(run: RunResult, name: string): string {
  return format(measureOf(run, name).median);
}
