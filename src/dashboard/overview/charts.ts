/** Throughput, latency and locks over the last minutes, summed over all members. */
import { useEffect, useRef, useState } from 'preact/hooks';
import type { Element } from '../browser.js';
import { formatCompact, formatLatency, formatTime, NO_VALUE } from '../format.js';
import { html } from '../markup.js';
import { read } from '../node.js';
import { Card } from '../parts.js';
import { pollRepeatedly } from '../poll.js';
import { coverageOf, keyOf, readEach, type Scope } from '../shards/scope.js';
import { Plot } from './plot.js';
import { type Sample, sampleOfShards, type Traffic } from './samples.js';

interface ChartSpec {
  readonly id: string;
  readonly title: string;
  readonly note: string;
  /** The field of a sample, by the label of its line. */
  readonly lines: Readonly<Record<string, keyof Sample>>;
  format(value: number): string;
}

const KEPT_S = 15 * 60;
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
    note: '',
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

export interface Samples {
  readonly samples: readonly Sample[];
  /** The shards that the last sample lacks. */
  readonly missing: readonly string[];
}

/** The samples since the page was opened. A failed request leaves a gap. */
export function useSamples(isAllowed: boolean, scope: Scope): Samples {
  const [known, setKnown] = useState<Samples>({ samples: [], missing: [] });
  useEffect(() => {
    if (!isAllowed) return undefined;
    let before = new Map<string, Traffic>();
    let beforeMs = 0;
    return pollRepeatedly(async (isWanted) => {
      const ask = (shard: string) => read<Traffic>('v1/cluster/traffic', { shard });
      const { parts = [], missing = [] } = (await readEach(scope, ask).catch(() => null)) ?? {};
      if (!isWanted()) return;
      const nowMs = Date.now();
      const atS = nowMs / 1_000;
      const spans = parts.flatMap(({ shard, value: after }) => {
        const first = before.get(shard);
        return first === undefined ? [] : [[first, after] as const];
      });
      const isWhole = spans.length > 0 && spans.length === parts.length;
      const sample = isWhole ? sampleOfShards(spans, nowMs - beforeMs, atS) : { atS };
      const isKept = (each: Sample): boolean => each.atS > atS - KEPT_S && each.atS < atS;
      setKnown(({ samples }) => ({
        samples: [...samples.filter(isKept), sample],
        missing: missing.map(({ shard }) => shard),
      }));
      before = new Map(parts.map(({ shard, value }) => [shard, value]));
      beforeMs = nowMs;
    });
  }, [isAllowed, keyOf(scope)]);
  return known;
}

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
