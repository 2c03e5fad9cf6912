/**
 * An hour of churn: locks, sessions, waits, watches and connections come and go; disk and memory of
 * the five nodes must stay flat.
 *
 *     npm run churn -- --minutes 60 --visitors 24
 *
 * The bounds that have a setting (idle locks, ended leases, results, history, log tail) are set so
 * low that they are full within the first third; the events kept for watches take longer. The rows
 * are samples: minutes, then the most of any node in MiB. A run of a few minutes is still warming
 * up, so `--ignore-growth` judges only its failures and leftovers.
 */
import { lstatSync, readdirSync } from 'node:fs';
import path from 'node:path';
import { parseArgs } from 'node:util';
import { Cluster } from '../cluster/harness/cluster.js';
import { waitFor } from '../cluster/harness/wait-for.js';
import { Visitor, type Visits } from './visitor.js';

const NODE_WORDS = [
  '--snapshot-entries',
  '2000',
  '--log-tail-entries',
  '500',
  '--history-mib',
  '16',
];
const SETTINGS = {
  leaseTtlMsLeast: 100,
  sessionTtlMsLeast: 100,
  resultRetentionMs: 5_000,
  endedLeasesMax: 2_048,
  idleLocksMax: 2_048,
};
/** V8's young generation is such a bound too, and doubles when it likes. */
const YOUNG_GENERATION = '--max-semi-space-size=16';
const SAMPLES = 120;
/** The heap is collected for one sample in so many: garbage is to be in most of them. */
const HEAP_EVERY = 10;
/** What the last third may have more than the second, of the medians. */
const GROWTH_MAX = 0.1;
/** Failures for each lock that was granted: nodes that refuse everything are flat too. */
const FAILURES_MAX = 0.01;
/** Gauges that are 0 when everybody has gone: a leak too small for the medians shows here. */
const PASSING = [
  'watches',
  'waits',
  'leases',
  'results',
  'http_calls',
  'http_streams',
  'http_websockets',
];
const MIB = 2 ** 20;
const BLOCK_BYTES = 512;
const SETTLED_MS_MAX = 120_000;

const { values } = parseArgs({
  options: {
    minutes: { type: 'string', default: '60' },
    visitors: { type: 'string', default: '24' },
    seed: { type: 'string', default: '1' },
    'ignore-growth': { type: 'boolean', default: false },
  },
});
const minutes = Number(values.minutes);
const startedMs = performance.now();
const untilMs = startedMs + minutes * 60_000;
const isOver = (): boolean => performance.now() >= untilMs;
const pause = (ms: number): Promise<void> => new Promise((resolve) => setTimeout(resolve, ms));

/**
 * MiB that the files under a directory take, but the ballast; one with several names counts once.
 */
function diskMib(directory: string): number {
  const sizes = new Map<number, number>();
  const visit = (place: string): void => {
    for (const entry of readdirSync(place, { withFileTypes: true })) {
      const name = path.join(place, entry.name);
      try {
        if (entry.isDirectory()) visit(name);
        else if (entry.name !== 'ballast') {
          const { ino, blocks } = lstatSync(name);
          sizes.set(ino, blocks * BLOCK_BYTES);
        }
      } catch (error) {
        // A segment that was dropped between the two calls takes no room any more.
        if ((error as NodeJS.ErrnoException).code !== 'ENOENT') throw error;
      }
    }
  };
  visit(directory);
  return [...sizes.values()].reduce((sum, bytes) => sum + bytes, 0) / MIB;
}

/** A metric of one node, as its scrape has it. */
function metricIn(text: string, name: string): number {
  const found = new RegExp(`^holdfast_${name} (\\S+)$`, 'm').exec(text)?.[1];
  if (found === undefined) throw new Error(`no metric ${name}`);
  return Number(found);
}

interface Sample {
  readonly diskMib: number;
  readonly residentMib: number;
  /** As it was when it was last looked at. */
  readonly heapMib: number;
  readonly locks: number;
  readonly results: number;
}

async function sample(cluster: Cluster, heapMib: number): Promise<Sample> {
  const each = await Promise.all(
    cluster.nodeIds.map(async (nodeId) => {
      const text = await (await fetch(`${cluster.httpUrl(nodeId)}/metrics`)).text();
      return {
        diskMib: diskMib(cluster.dataDirectory(nodeId)),
        residentMib: metricIn(text, 'resident_memory_bytes') / MIB,
        locks: metricIn(text, 'locks'),
        results: metricIn(text, 'results'),
      };
    }),
  );
  const most = (name: keyof (typeof each)[number]): number =>
    Math.round(Math.max(...each.map((at) => at[name])));
  return {
    diskMib: most('diskMib'),
    residentMib: most('residentMib'),
    heapMib,
    locks: most('locks'),
    results: most('results'),
  };
}

/** MiB on the fullest heap after a full collection (live-heap.ts). */
async function liveHeapMib(cluster: Cluster): Promise<number> {
  let most = 0;
  for (const nodeId of cluster.nodeIds) {
    const before = cluster.output(nodeId).length;
    process.kill(cluster.pid(nodeId), 'SIGUSR2');
    const told = () => /^live heap (\d+)$/m.exec(cluster.output(nodeId).slice(before))?.[1];
    most = Math.max(most, Number(await waitFor(`the heap of node ${nodeId}`, told)));
  }
  return Number((most / MIB).toFixed(1));
}

function medianOf(numbers: readonly number[]): number {
  const sorted = [...numbers].sort((left, right) => left - right);
  return sorted[Math.floor((sorted.length - 1) / 2)] ?? Number.NaN;
}

/** What is wrong, a line each, and the two medians of each measurement on the way. */
function judge(samples: readonly Sample[], visits: Visits): string[] {
  const faults: string[] = [];
  const third = Math.floor(samples.length / 3);
  for (const name of ['diskMib', 'residentMib', 'heapMib', 'locks'] as const) {
    const series = samples.map((at) => at[name]);
    const second = medianOf(series.slice(third, 2 * third));
    const last = medianOf(series.slice(2 * third));
    process.stdout.write(`${name}: ${second} in the second third, ${last} in the last\n`);
    if (values['ignore-growth']) continue;
    if (!(last <= second * (1 + GROWTH_MAX))) faults.push(`${name} grows: ${second}, then ${last}`);
  }
  for (const [what, count] of Object.entries(visits)) {
    if (what !== 'failures' && count === 0) faults.push(`not one of ${what}: nothing was shown`);
  }
  if (visits.failures > visits.operations * FAILURES_MAX) faults.push('too many visits failed');
  return faults;
}

/** What nodes still have of their visitors, a line each. */
async function leftOver(cluster: Cluster): Promise<string[]> {
  const faults: string[] = [];
  for (const nodeId of cluster.nodeIds) {
    const text = await (await fetch(`${cluster.httpUrl(nodeId)}/metrics`)).text();
    for (const name of PASSING) {
      const left = metricIn(text, name);
      if (left > 0) faults.push(`node ${nodeId} is left with ${left} ${name}`);
    }
  }
  return faults;
}

const cluster = await Cluster.start({
  settings: SETTINGS,
  nodeArguments: () => NODE_WORDS,
  nodeFlags: [YOUNG_GENERATION],
  nodeEnvironment: () => ({ NODE_OPTIONS: `--import=${new URL('live-heap.js', import.meta.url)}` }),
  logLevel: 'warn',
});
try {
  const visits: Visits = {
    operations: 0,
    waits: 0,
    abandoned: 0,
    sessions: 0,
    watches: 0,
    streams: 0,
    sockets: 0,
    calls: 0,
    failures: 0,
  };
  const visitors = Array.from({ length: Number(values.visitors) }, (_, number) => {
    return new Visitor(cluster, Number(values.seed) * 1_000 + number, visits).visitUntil(isOver);
  });
  const samples: Sample[] = [];
  let heapMib = 0;
  while (!isOver()) {
    await pause((untilMs - startedMs) / SAMPLES);
    if (samples.length % HEAP_EVERY === 0) heapMib = await liveHeapMib(cluster);
    const taken = await sample(cluster, heapMib);
    samples.push(taken);
    const atMinutes = ((performance.now() - startedMs) / 60_000).toFixed(1);
    process.stdout.write(`${JSON.stringify({ minutes: Number(atMinutes), ...taken })}\n`);
  }
  await Promise.all(visitors);
  const isClean = async (): Promise<boolean> => (await leftOver(cluster)).length === 0;
  await waitFor('what visitors left to go', isClean).catch(() => undefined); // named below
  const settled = await cluster.settled(SETTLED_MS_MAX);
  const faults = [...judge(samples, visits), ...(await leftOver(cluster))];
  if (new Set(settled.map(({ digest }) => digest)).size !== 1) faults.push('digests differ');
  process.stdout.write(`${JSON.stringify(visits)}\n`);
  for (const fault of faults) process.stdout.write(`${fault}\n`);
  process.stdout.write(`${faults.length} faults\n`);
  process.exitCode = faults.length === 0 ? 0 : 1;
} finally {
  await cluster.close();
}
