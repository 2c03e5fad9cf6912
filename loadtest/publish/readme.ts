/** Renders the README's figures, which repeat those of the Benchmarks page. */
import { table } from '../../test/docs/generate/markdown-table.js';
import { MANY_CALLERS } from '../languages/plan.js';
import { format } from '../reports/spread.js';
import { median, reflow } from './cells.js';
import { type Figures, type Group, groupsOf } from './comparison.js';
import { measureOf, type Results } from './results.js';
import { DESIGN_RATE, P99_MS_MAX, sustainedRate } from './sustained.js';

function rowsOf(alone: Group, busy: Group): string[][] {
  return alone.others.flatMap((other, at) => {
    // etcd's library for Node is so much slower than etcd that this pair would mislead.
    if (alone.client === 'TypeScript' && other.service === 'etcd') return [];
    const latencies = [alone.own, other].map(({ p50Ms }) => `${format(p50Ms)} ms`);
    const rates = [busy.own, busy.others[at] as Figures].map(({ rate }) => format(rate.median));
    return [[alone.client, other.service, latencies.join(' / '), rates.join(' / ')]];
  });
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
  const outageMs = measureOf(results.runs.failover, 'outage_p50_ms').median;
  const reached = sustainedRate(results.sustained);
  const verdict = reached < DESIGN_RATE ? 'did not sustain' : 'sustained';
  const design = `Holdfast is designed for ${format(DESIGN_RATE)}, and ${verdict} that here.`;
  const on = results.sustained_on;
  const { cores, cpu } = (on ?? results).machine;
  const apart = on
    ? `That was measured apart from the other figures, on ${on.date} with commit \`${on.commit}\`. `
    : '';
  const summary = `With many requests in flight on a few connections, five durable nodes sustained
**${format(reached)} operations a second** for a minute with a p99 under ${P99_MS_MAX} ms. They
shared ${cores} cores of ${cpu} and one disk with the load. ${design}
${apart}With one request at a time on each of 1,000 connections, the nodes did
${median(results.runs.connections, 'ops_per_second_at_1000')}. When the leader was killed,
the cluster served again after a median of ${format(outageMs)} ms, to which a client adds its
backoff.`;
  return `${table(head, rows)}\n\n${reflow(summary)}`;
}
