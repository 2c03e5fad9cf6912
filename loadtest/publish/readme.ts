/** Renders the README's figures, which repeat those of the Benchmarks page. */
import { MS_PER_S } from '../../src/collections/units.js';
import { table } from '../../test/docs/generate/markdown-table.js';
import { MANY_CALLERS } from '../languages/plan.js';
import { ETCD_CLIENTS } from '../network/plan.js';
import { format, spreadOf } from '../reports/spread.js';
import { reflow } from './cells.js';
import { httpAcquiresMax } from './client-sections.js';
import { FASTER_MACHINE, searchOutcome } from './cluster-sections.js';
import { type Figures, type Group, groupsOf, systemFigures } from './comparison.js';
import { holdfastGapsMs } from './failover-section.js';
import { PIPELINED } from './plan.js';
import { measureOf, type Results } from './results.js';
import { DESIGN_RATE, sustainedRate } from './sustained.js';

function rowsOf(alone: Group, busy: Group): string[][] {
  return alone.others.flatMap((other, at) => {
    // etcd's library for Node is so much slower than etcd that this pair would mislead.
    if (alone.client === 'TypeScript' && other.service === 'etcd') return [];
    const latencies = [alone.own, other].map(({ p50Ms }) => `${format(p50Ms)} ms`);
    const rates = [busy.own, busy.others[at] as Figures].map(({ rate }) => format(rate.median));
    return [[alone.client, other.service, latencies.join(' / '), rates.join(' / ')]];
  });
}

function rateSummary(results: Results): string {
  const verdict =
    sustainedRate(results.sustained) < DESIGN_RATE ? ', and did not sustain that here' : '';
  const on = results.sustained_on;
  const { cpu } = (on ?? results).machine;
  const apart = on
    ? `That was measured apart from the other figures, on ${on.date} with commit \`${on.commit}\`. `
    : '';
  const typescript = systemFigures(results, 'Holdfast', 'client', PIPELINED).rate.median;
  return `Holdfast is designed for ${format(DESIGN_RATE)} operations a second${verdict}.
${searchOutcome(results.sustained)} ${apart}The rate depends on the processor: these figures are
from ${cpu}, and on a faster one version ${FASTER_MACHINE.version} sustained
${format(FASTER_MACHINE.rate)}. Only the TypeScript and Java clients keep enough requests in flight
for such rates; one TypeScript process did ${format(typescript)} for a few seconds. The
default settings bound HTTP, Python and Go at ${httpAcquiresMax()} acquires a second, unless
they use [sequences](docs/reference/http.md#sequences).`;
}

function failoverSummary({ runs: { network } }: Results): string {
  const inSeconds = (ms: number): string => (ms / MS_PER_S).toFixed(2);
  const { min, max } = spreadOf(holdfastGapsMs(network, 'leader-vanishes'));
  const own = [...new Set([min, max].map(inSeconds))].join(' to ');
  const [etcd, tuned] = ETCD_CLIENTS.map((client) =>
    inSeconds(measureOf(network, `leader-vanishes.${client}.gap_ms`).median),
  );
  return `When the leader’s machine vanished from an emulated network, the four clients took locks
again after a median of **${own} s**. etcd’s took ${etcd} s, or ${tuned} s with Holdfast’s timers.`;
}

export function readmeFigures(results: Results): string {
  const busy = groupsOf(results, MANY_CALLERS);
  const rows = groupsOf(results, 1).flatMap((alone, at) => rowsOf(alone, busy[at] as Group));
  const head = [
    'client',
    'compared with',
    'median latency of one caller, Holdfast / other',
    `operations a second of ${MANY_CALLERS} callers, Holdfast / other`,
  ];
  const paragraphs = [rateSummary(results), failoverSummary(results)].map(reflow);
  return [table(head, rows), ...paragraphs].join('\n\n');
}
