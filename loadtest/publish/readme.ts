/** Renders the README's figures, which repeat those of the Benchmarks page. */
import { MS_PER_S } from '../../src/collections/units.js';
import { table } from '../../test/docs/generate/markdown-table.js';
import { MANY_CALLERS } from '../languages/plan.js';
import { ETCD_CLIENTS, HOLDFAST_CLIENTS } from '../network/plan.js';
import { format, spreadOf } from '../reports/spread.js';
import { reflow } from './cells.js';
import { httpAcquiresMax } from './client-sections.js';
import { searchOutcome } from './cluster-sections.js';
import { type Figures, type Group, groupsOf } from './comparison.js';
import { PUBLISHED_OUTAGES } from './plan.js';
import { measureOf, type Results } from './results.js';
import { DESIGN_RATE, sustainedRate } from './sustained.js';

function rowsOf(alone: Group, busy: Group): string[][] {
  return alone.others.flatMap((other, at) => {
    // etcd's library for Node is so much slower than etcd that this pair would mislead.
    if (alone.client === 'TypeScript' && other.service === 'etcd') return [];
    const latencies = [alone.own, other].map(({ p50Ms }) => format(p50Ms));
    const rates = [busy.own, busy.others[at] as Figures].map(({ rate }) => format(rate.median));
    return [[alone.client, other.service, latencies.join(' / '), rates.join(' / ')]];
  });
}

function javaRow({ runs: { java } }: Results): string[] {
  const pair = (measure: string): string =>
    ['holdfast', 'curator']
      .map((key) => format(measureOf(java, `${measure}_${key}`).median))
      .join(' / ');
  return ['Java', 'ZooKeeper', pair('one_p50_ms_on'), pair('many_on')];
}

function rateSummary({ sustained, sustained_on: on }: Results): string {
  const apart = on ? ` It was measured apart, with commit \`${on.commit}\`.` : '';
  const verdict = sustainedRate(sustained) < DESIGN_RATE ? 'is below' : 'meets';
  const comparison = `That ${verdict} the design rate of ${format(DESIGN_RATE)}.`;
  return `${searchOutcome(sustained)} ${comparison}${apart}
A load generator sent the requests, and the rate depends heavily on the processor.
One client reaches less. By default, HTTP, Python and Go are
[bounded](docs/operations/capacity.md#stored-results) at ${httpAcquiresMax()} acquires a second.`;
}

function failoverSummary({ runs: { network } }: Results): string {
  const inSeconds = (ms: number): string => (ms / MS_PER_S).toFixed(2);
  const rangeOf = (clients: readonly string[]): string => {
    const gapsMs = Object.keys(PUBLISHED_OUTAGES).flatMap((scene) =>
      clients.map((client) => measureOf(network, `${scene}.${client}.gap_ms`).median),
    );
    const { min, max } = spreadOf(gapsMs);
    return [...new Set([min, max].map(inSeconds))].join(' to ');
  };
  const [etcd, tuned] = ETCD_CLIENTS.map((client) => rangeOf([client]));
  return `When the leader was killed or vanished, the clients took locks again after a median of
**${rangeOf(HOLDFAST_CLIENTS)} s**. etcd’s took ${etcd} s, or ${tuned} s with Holdfast’s timers.`;
}

export function readmeFigures(results: Results): string {
  const busy = groupsOf(results, MANY_CALLERS);
  const rows = groupsOf(results, 1).flatMap((alone, at) => rowsOf(alone, busy[at] as Group));
  const head = [
    'client',
    'other',
    'one caller, median ms: Holdfast / other',
    `${MANY_CALLERS} callers, operations a second`,
  ];
  const isMixed = Object.values(results.runs).some((run) => run.measured_on !== undefined);
  const caution = isMixed
    ? ['The rows come from different machines, so compare within a row.']
    : [];
  const paragraphs = [...caution, rateSummary(results), failoverSummary(results)].map(reflow);
  return [table(head, [javaRow(results), ...rows]), ...paragraphs].join('\n\n');
}
