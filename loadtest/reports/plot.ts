/** Draws with uPlot: one round by percentile and by second, and latency against offered load. */
import { readFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { MEASURED, Meter, type SecondRow } from '../meters/meter.js';
import { type CurvePoint, nodesTitle } from '../profiles/run-curve.js';
import type { Result, Summary } from '../rounds/rounds.js';
import { curveMeasure } from './measures.js';

const require = createRequire(import.meta.url);
/** The curve's last point is the percentile 1 - 1 / this. */
const TAIL_MAX = 100_000;
const POINTS_PER_DECADE = 24;
const DECADES = 5;

function libraryFile(name: string): string {
  return readFileSync(require.resolve(`uplot/dist/${name}`), 'utf8');
}

interface Curves {
  readonly labels: readonly string[];
  /** x, then one row a label. */
  readonly data: readonly (readonly (number | null)[])[];
}

/** Latency over 1 / (1 - percentile): 1, 10, 100 are the percentiles 0, 90, 99. */
function percentileCurves(meter: Meter): Curves {
  const tails: number[] = [];
  for (let step = 0; step <= POINTS_PER_DECADE * DECADES; step += 1) {
    tails.push(Math.min(TAIL_MAX, 10 ** (step / POINTS_PER_DECADE)));
  }
  const kinds = MEASURED.filter((kind) => meter.latencyOf(kind).count > 0);
  const rows = kinds.map((kind) => {
    const latency = meter.latencyOf(kind);
    const isKnown = (tail: number): boolean => tail <= latency.count;
    return tails.map((tail) => (isKnown(tail) ? latency.at(100 * (1 - 1 / tail)) : null));
  });
  return { labels: kinds.map(Meter.kindName), data: [tails, ...rows] };
}

function secondCurves(rows: readonly SecondRow[]): { ops: Curves; latency: Curves } {
  const seconds = rows.map((row) => row.second);
  const ops = rows.map((row) => row.ops);
  const refusals = rows.map((row) => row.refusals);
  const p50 = rows.map((row) => row.p50Ms);
  const p99 = rows.map((row) => row.p99Ms);
  const most = rows.map((row) => row.maxMs);
  return {
    ops: { labels: ['operations', 'refused'], data: [seconds, ops, refusals] },
    latency: { labels: ['p50', 'p99', 'max'], data: [seconds, p50, p99, most] },
  };
}

/** The medians over the rounds, with a line for each cluster size of each build. */
function loadCurves({ curve, measures, against }: Summary, field: string): Curves {
  const points = curve as CurvePoint[];
  const rates = [...new Set(points.map(({ rate }) => rate))];
  const sizes = [...new Set(points.map(({ nodes }) => nodes))];
  const builds = [{ commit: '', measures }, ...(against === undefined ? [] : [against])];
  const lines = builds.flatMap((build) => sizes.map((nodes) => ({ ...build, nodes })));
  const rows = lines.map(({ measures: found, nodes }) =>
    rates.map((rate) => found[curveMeasure(field, { nodes, rate })]?.median ?? null),
  );
  const labels = lines.map(({ commit, nodes }) => nodesTitle(nodes) + (commit && `, ${commit}`));
  return { labels, data: [rates, ...rows] };
}

const SCRIPT = `
const colours = ['#1f77b4', '#d62728', '#2ca02c', '#9467bd', '#ff7f0e', '#8c564b'];
const width = Math.min(1100, document.body.clientWidth - 40);
function chart(title, curves, options) {
  const series = curves.labels.map((label, at) =>
    ({ label, stroke: colours[at % colours.length], width: 1.5,
      points: { show: options.hasPoints || curves.data[0].length === 1 } }));
  const plot = { title, width, height: 320, series: [options.x, ...series],
    scales: options.scales, axes: options.axes, legend: { live: true } };
  new uPlot(plot, curves.data, document.getElementById(options.parent ?? 'charts'));
}
const percentile = (tail) =>
  tail == null ? '' : Number((100 * (1 - 1 / tail)).toPrecision(6)) + ' %';
const log = { distr: 3, log: 10 };
chart('latency by percentile', curves.percentiles, {
  x: { label: 'percentile', value: (u, v) => percentile(v) },
  scales: { x: { time: false, ...log }, y: log },
  axes: [
    { label: 'percentile', values: (u, all) => all.map(percentile) },
    { label: 'ms', size: 70 },
  ],
});
const seconds = (label) => ({ x: { label: 'second' }, scales: { x: { time: false } },
  axes: [{ label: 'second' }, { label, size: 70 }] });
chart('operations in each second', curves.ops, seconds('a second'));
chart('latency in each second', curves.latency, seconds('ms'));
for (const [name, lines] of curves.byLoad) {
  chart('acquire ' + name + ' against offered load', lines, {
    parent: 'load-curves', hasPoints: true, x: { label: 'offered' },
    scales: { x: { time: false }, y: { range: (u, least, most) => [0, 1.1 * most] } },
    axes: [{ label: 'operations offered a second' }, { label: 'ms', size: 70 }],
  });
}
`;

/** HTML with the charts and the library that draws them, so that it loads nothing. */
export function plots({ meter, report }: Result): string {
  const names = 'curve' in report ? ['p50', 'p99'] : [];
  const byLoad = names.map((name) => [name, loadCurves(report, `acquire_${name}_ms`)]);
  const curves = { percentiles: percentileCurves(meter), ...secondCurves(meter.seconds), byLoad };
  const data = JSON.stringify(curves).replaceAll('<', '\\u003c');
  return `<style>${libraryFile('uPlot.min.css')}</style>
<script>${libraryFile('uPlot.iife.min.js')}</script>
<div id="charts"></div>
<script>
const curves = ${data};
${SCRIPT}</script>`;
}
