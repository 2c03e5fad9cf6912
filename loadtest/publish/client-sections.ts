/** The sections of the Benchmarks page that compare each client with other services. */
import { MS_PER_S } from '../../src/collections/units.js';
import { PACE } from '../../src/replica/quotas/result-pace.js';
import { defaultSettings } from '../../src/schema/settings.js';
import { table } from '../../test/docs/generate/markdown-table.js';
import { MANY_CALLERS } from '../languages/plan.js';
import { curveMeasure } from '../reports/measures.js';
import { format } from '../reports/spread.js';
import { cell, median, withRange } from './cells.js';
import {
  DURABLE_REDLOCK,
  type Group,
  groupsOf,
  systemFigures,
  VOLATILE_REDLOCK,
} from './comparison.js';
import { BATCH_RESULTS_MAX, CURVE_RATES, PIPELINED } from './plan.js';
import type { Results } from './results.js';

/** The table of some groups, and the cases in which another service did better. */
function compared(groups: readonly Group[]): string[] {
  const rows = groups.flatMap(({ client, own, others }) =>
    [own, ...others].map(({ service, rate, p50Ms, p99Ms }) => [
      client,
      service === own.service ? `**${service}**` : service,
      format(p50Ms),
      format(p99Ms),
      withRange(rate),
    ]),
  );
  const losses = groups.flatMap(({ client, own, others }) =>
    others.flatMap(({ service, rate, p50Ms, p99Ms }) => {
      const ratio = format(rate.median / own.rate.median);
      const better = [
        rate.median > own.rate.median && `${ratio} times Holdfast’s rate`,
        p50Ms < own.p50Ms && 'a shorter median',
        p99Ms < own.p99Ms && 'a shorter p99',
      ].filter((each) => each !== false);
      const list = new Intl.ListFormat('en-GB').format(better);
      return better.length === 0 ? [] : [`- ${client}: ${service} has ${list}.`];
    }),
  );
  const text = table(['client', 'service', 'median, ms', 'p99, ms', 'operations/s'], rows);
  return losses.length === 0
    ? [text]
    : [text, `Where another service does better:\n${losses.join('\n')}`];
}

export function latencySection(results: Results): string[] {
  const curve = CURVE_RATES.map((rate) => [
    format(rate),
    ...['acquire_p50_ms', 'acquire_p99_ms'].map((field) =>
      cell(results.runs.curve, curveMeasure(field, { nodes: 5, rate })),
    ),
  ]);
  return [
    '## Latency',
    `One caller acquires and releases a lock in a loop, and nobody else uses the cluster. Each
operation waits for one disk flush on a majority. Between real machines, add two network round
trips: one to the leader, and one from it to the followers.`,
    ...compared(groupsOf(results, 1)),
    `Under load, the leader collects operations into batches, so each one waits longer. Here the
load generator sends at a fixed rate for a few seconds. That shows what a burst gets, and not
[what the nodes can sustain](#100000-operations-a-second). In so short a run, one stall of the
machine decides the p99, so its range is wide.`,
    '![The median and p99 latency of an acquire at each offered rate](images/latency.svg)',
    table(['operations offered a second', 'median acquire, ms', 'p99, ms'], curve),
  ];
}

function pipelinedGroups(results: Results): Group[] {
  const of = (service: string, key: Parameters<typeof systemFigures>[2]) =>
    systemFigures(results, service, key, PIPELINED);
  return [
    {
      client: 'TypeScript',
      own: of('Holdfast', 'client'),
      others: [of(DURABLE_REDLOCK, 'node-redlock'), of(VOLATILE_REDLOCK, 'node-redlock-volatile')],
    },
    {
      client: 'load generator',
      own: of('Holdfast', 'raw'),
      others: [of(DURABLE_REDLOCK, 'redlock'), of('etcd', 'etcd')],
    },
  ];
}

export function throughputSection(results: Results): string[] {
  return [
    '## Throughput',
    `${MANY_CALLERS} callers share one client, and each acquires and releases a lock of its own.
The Go client sends their calls in [batches](#http-batches). Over plain HTTP, each has its own
connection and sends no batch.
Judge etcd by the Go client, which its own makers wrote. Its libraries for Node and Python also
create a lease for each lock, so they do more work than etcd needs.`,
    `![Operations a second of each client with ${MANY_CALLERS} callers](images/clients.svg)`,
    ...compared(groupsOf(results, MANY_CALLERS)),
    `With ${format(PIPELINED)} requests in flight, more operations share each flush. The load
generators speak each service’s protocol without a library, so they show what the servers can do
for a few seconds.`,
    ...compared(pipelinedGroups(results)),
    `Callers that all want the same lock cannot share a flush, because each hand-over is one commit.
One lock with 1,000 waiters changed hands ${cell(results.runs.hot, 'hand_overs_per_second')} times a
second.`,
  ];
}

/** The acquires a second that a busy program gets with the default settings. */
export function httpAcquiresMax(): string {
  const { freeResultsMax, resultRetentionMs } = defaultSettings();
  return format((PACE * freeResultsMax * MS_PER_S) / resultRetentionMs);
}

export function batchesSection({ runs: { httpBatch: run } }: Results): string[] {
  const row = (title: string, prefix: string): string[] => [
    title,
    cell(run, `${prefix}ops_per_second`),
    median(run, `${prefix}p99_ms`),
  ];
  return [
    '## HTTP batches',
    `One HTTP request can carry a [batch](reference/http.md#batches) of acquires and releases. Here
${MANY_CALLERS} connections sent one request at a time. The rates count operations, not requests,
and batches raised the rate ${cell(run, 'batched_over_unbatched')} times.`,
    table(
      ['each request has', 'operations/s', 'p99, ms'],
      [row('one operation', 'unbatched_'), row('a batch of 32', '')],
    ),
    `**The default settings bound HTTP, Python and Go at ${httpAcquiresMax()} acquires a second,**
with or without batches, because the nodes
[store each result](operations/capacity.md#stored-results). These runs had no
sequences, and raised \`freeResultsMax\` to ${format(BATCH_RESULTS_MAX)}, so that
the bound did not apply.`,
  ];
}
