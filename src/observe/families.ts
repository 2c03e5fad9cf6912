/**
 * Declares a metric in one row: its name, its help, and how to read it from a source at a scrape.
 *
 *     gauge('holdfast_term', 'Raft term.', ({ status }) => status.term)
 */
import type { Buckets } from '../collections/buckets.js';
import { MS_PER_S } from '../collections/units.js';

type Labels = Readonly<Record<string, string | number>>;

export interface Sample<Value = number> {
  readonly labels: Labels;
  readonly value: Value;
  /** The name of the series, if it is not that of the metric. */
  readonly metricName?: string;
}

export interface Family<Source> {
  readonly name: string;
  readonly help: string;
  readonly type: 'counter' | 'gauge' | 'histogram';
  read(source: Source): Sample[];
}

/** Gives one value, or one for each set of labels. */
export type Reader<Source, Value = number> = (source: Source) => Value | Sample<Value>[];

function samplesOf<Value>(reading: Value | Sample<Value>[]): Sample<Value>[] {
  return Array.isArray(reading) ? reading : [{ labels: {}, value: reading }];
}

/** One sample for each entry, whose key is the value of `label`. Values are divided by `unit`. */
export function labelled(
  label: string,
  entries: Iterable<readonly [string | number, number]>,
  unit = 1,
): Sample[] {
  return Array.from(entries, ([key, value]) => ({ labels: { [label]: key }, value: value / unit }));
}

export function gauge<Source>(name: string, help: string, read: Reader<Source>): Family<Source> {
  return { name, help, type: 'gauge', read: (source) => samplesOf(read(source)) };
}

export function counter<Source>(name: string, help: string, read: Reader<Source>): Family<Source> {
  return { ...gauge(name, help, read), type: 'counter' };
}

export function histogram<Source>(
  name: string,
  help: string,
  read: Reader<Source, Buckets>,
): Family<Source> {
  const readSeries = (source: Source): Sample[] =>
    samplesOf(read(source)).flatMap((sample) => seriesOf(name, sample));
  return { name, help, type: 'histogram', read: readSeries };
}

/** Converts to seconds and makes the counts cumulative, as the text format requires. */
function seriesOf(name: string, { labels, value: buckets }: Sample<Buckets>): Sample[] {
  const bounds = [...buckets.boundsMs.map((ms) => ms / MS_PER_S), '+Inf'];
  const series: Sample[] = [];
  let count = 0;
  for (const [at, le] of bounds.entries()) {
    count += buckets.counts[at] ?? 0;
    series.push({ metricName: `${name}_bucket`, labels: { ...labels, le }, value: count });
  }
  series.push({ metricName: `${name}_sum`, labels, value: buckets.sumMs / MS_PER_S });
  series.push({ metricName: `${name}_count`, labels, value: count });
  return series;
}
