/** Throughput, latency and locks over the last minutes, summed over all members. */
import { useEffect, useRef, useState } from 'preact/hooks';
import type { Element } from '../browser.js';
import { formatCompact, formatLatency, formatTime, NO_VALUE } from '../format.js';
import { html } from '../markup.js';
import { Card } from '../parts.js';
import { coverageOf, type Scope } from '../shards/scope.js';
import type { Samples } from './history.js';
import { Plot } from './plot.js';
import type { Sample } from './samples.js';

interface ChartSpec {
  readonly id: string;
  readonly title: string;
  readonly note: string;
  /** The field of a sample, by the label of its line. */
  readonly lines: Readonly<Record<string, keyof Sample>>;
  format(value: number): string;
}

const COLOURS = ['--series-1', '--series-2', '--series-3'];

const CHARTS: readonly ChartSpec[] = [
  {
    id: 'rate',
    title: 'Requests per second',
    note: 'all transports',
    lines: { writes: 'writes', reads: 'reads', refused: 'refusals' },
    format: formatCompact,
  },
  {
    id: 'latency',
    title: 'Write latency',
    note: 'all transports',
    lines: { p50: 'writeP50Ms', p99: 'writeP99Ms' },
    format: formatLatency,
  },
  {
    id: 'held',
    title: 'Locks',
    note: 'at the last sample',
    lines: { held: 'leases', waiters: 'waits' },
    format: formatCompact,
  },
  {
    id: 'disk',
    title: 'Disk sync latency',
    note: 'all members',
    lines: { p50: 'diskP50Ms', p99: 'diskP99Ms' },
    format: formatLatency,
  },
];

function Chart(given: { spec: ChartSpec; samples: readonly Sample[]; covers: string }) {
  const { spec, samples, covers } = given;
  const { id, title, note, format } = spec;
  const lines = Object.entries(spec.lines);
  const container = useRef<Element>(null);
  const plot = useRef<Plot | null>(null);
  const [hovered, onHover] = useState<number | null>(null);
  useEffect(() => {
    const colours = COLOURS.slice(0, lines.length);
    plot.current = container.current && new Plot(container.current, { colours, format, onHover });
    return () => plot.current?.close();
  }, []);
  useEffect(() => {
    const fields = ['atS' as const, ...Object.values(spec.lines)];
    plot.current?.show(fields.map((field) => samples.map((sample) => sample[field] ?? null)));
  }, [samples]);
  const shown = samples.at(hovered ?? -1);
  const legend = lines.map(([label, field], at) => {
    const value = shown?.[field] ?? null;
    const text = value === null ? NO_VALUE : format(value);
    return html`<li class="series-${at + 1}">${label} <b>${text}</b></li>`;
  });
  const when = hovered !== null && shown ? formatTime(shown.atS * 1_000) : note;
  return html`<${Card} title=${title} covers=${covers} note=${when}>
    <div class="chart" id=${id}>
      <ul class="legend">${legend}</ul>
      <div ref=${container} role="img" aria-label="${title} over time"></div>
    </div>
  <//>`;
}

export function Charts({ samples, missing, scope }: Samples & { scope: Scope }) {
  const covers = coverageOf(scope, missing);
  return html`<div class="charts">
    ${CHARTS.map((spec) => html`<${Chart} spec=${spec} samples=${samples} covers=${covers} />`)}
  </div>`;
}
