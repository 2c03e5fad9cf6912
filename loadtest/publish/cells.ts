/** Formats measures and paragraphs for the Benchmarks page. */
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

export function seconds(run: RunResult, name: string): string {
  return `${format(measureOf(run, name).median / 1_000)} s`;
}

/** Wraps prose at 120 columns. Headings, tables, lists, images and code stay as they are. */
export function reflow(paragraph: string): string {
  if (/^([#|!]|```)|^- /m.test(paragraph)) return paragraph;
  return paragraph.replaceAll('\n', ' ').replace(/(?=.{121})(.{1,120}) /g, '$1\n');
}
