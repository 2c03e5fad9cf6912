/**
 * Malformed bytes and stalled connections on every port of two test clusters: three nodes with TLS,
 * of which the last refuses plain text, and one node in plain text on uWebSockets.js if it loads.
 * No node may end, a real client must be served throughout, and memory must level off.
 *
 *     npm run malformed -- --minutes 10 --seed 1
 */
import { readFileSync } from 'node:fs';
import { setTimeout as delay } from 'node:timers/promises';
import { pathToFileURL } from 'node:url';
import { parseArgs } from 'node:util';
import { MIB } from '../../src/collections/units.js';
import { loadUws } from '../../src/gateway/http/engines/uws-library.js';
import { Cluster } from '../cluster/harness/cluster.js';
import { waitFor } from '../cluster/harness/wait-for.js';
import { compiledFile } from '../repo/paths.js';
import { MalformedTraffic } from './malformed-traffic.js';

const SAMPLES = 15;
const STALLED_MAX = 400;
const SENDERS = 6;
const SERVICE_PAUSE_MS = 100;
/** The median of the last third may exceed that of the second by this share, plus a constant. */
const GROWTH_MAX = 0.1;
const SLACK_MIB = { heap: 1, resident: 8 } as const;

type Memory = Readonly<Record<keyof typeof SLACK_MIB, number>>;

async function memoryOf(cluster: Cluster, nodeId: number): Promise<Memory> {
  const heaps = (): RegExpMatchArray[] => [
    ...cluster.output(nodeId).matchAll(/live heap (\d+)\n/g),
  ];
  const before = heaps().length;
  process.kill(cluster.pid(nodeId), 'SIGUSR2');
  const [, heap] = await waitFor('the live heap', () => heaps()[before]);
  const status = readFileSync(`/proc/${cluster.pid(nodeId)}/status`, 'utf8');
  const residentKib = Number(/^VmRSS:\s*(\d+)/m.exec(status)?.[1]);
  return { heap: Number(heap) / MIB, resident: residentKib / 1_024 };
}

function median(values: readonly number[]): number {
  return values.toSorted((left, right) => left - right)[values.length >> 1] ?? 0;
}

/** @param samples for each moment, the memory of every node */
function growthFaults(samples: readonly (readonly Memory[])[]): string[] {
  const third = samples.length / 3;
  return (samples[0] ?? []).flatMap((_, node) =>
    (['heap', 'resident'] as const).flatMap((kind) => {
      const series = samples.map((sample) => sample[node]?.[kind] ?? 0);
      const [before, after] = [median(series.slice(third, -third)), median(series.slice(-third))];
      if (after <= before * (1 + GROWTH_MAX) + SLACK_MIB[kind]) return [];
      return [
        `column ${node + 1}: ${kind} grew from ${before.toFixed(1)} to ${after.toFixed(1)} MiB`,
      ];
    }),
  );
}

async function sample(all: readonly MalformedTraffic[], minutes: number): Promise<Memory[][]> {
  const samples: Memory[][] = [];
  const startedMs = performance.now();
  console.log('seconds, then live heap/resident memory of each node in MiB');
  for (let count = 1; count <= SAMPLES; count += 1) {
    while (performance.now() - startedMs < (minutes * 60_000 * count) / SAMPLES) {
      for (const traffic of all) await traffic.checkService();
      await delay(SERVICE_PAUSE_MS);
    }
    const row: Memory[] = [];
    for (const traffic of all) {
      await traffic.checkNewClient();
      for (const nodeId of traffic.cluster.nodeIds)
        row.push(await memoryOf(traffic.cluster, nodeId));
    }
    const cells = row.map(({ heap, resident }) => `${heap.toFixed(1)}/${resident.toFixed(0)}`);
    console.log([((performance.now() - startedMs) / 1_000).toFixed(0), ...cells].join('\t'));
    samples.push(row);
  }
  return samples;
}

async function run(clusters: readonly Cluster[], minutes: number, seed: number): Promise<string[]> {
  const all = await Promise.all(
    clusters.map((each) => MalformedTraffic.start(each, seed, STALLED_MAX)),
  );
  let isOver = false;
  const senders = all.flatMap((traffic) =>
    Array.from({ length: SENDERS }, async () => {
      while (!isOver) await traffic.send();
    }),
  );
  try {
    return growthFaults(await sample(all, minutes));
  } finally {
    isOver = true;
    await Promise.all(senders);
    for (const traffic of all) {
      const { connections, locks } = traffic.counts;
      console.log(`${connections} bad connections; the client took ${locks} locks meanwhile`);
      await traffic.close();
    }
  }
}

const { values } = parseArgs({
  options: { minutes: { type: 'string', default: '10' }, seed: { type: 'string', default: '1' } },
});
const [minutes, seed] = [Number(values.minutes), Number(values.seed)];
if (!(minutes > 0) || !Number.isInteger(seed))
  throw new Error('give --minutes M and --seed N as numbers');
const common = {
  hasBallast: false,
  hasSourceMaps: false,
  nodeFlags: ['--import', pathToFileURL(compiledFile('test/long/live-heap.ts')).href],
};
const engine = typeof loadUws() === 'string' ? 'node' : 'uws';
const clusters: Cluster[] = [];
try {
  const required = (nodeId: number): string[] => (nodeId === 3 ? ['--tls-required'] : []);
  clusters.push(
    await Cluster.start({ ...common, nodes: 3, tls: 'optional', nodeArguments: required }),
  );
  const nodeArguments = (): string[] => ['--http-engine', engine];
  clusters.push(await Cluster.start({ ...common, nodes: 1, nodeArguments }));
  const faults = await run(clusters, minutes, seed);
  console.log(faults.length === 0 ? 'passed' : `FAILED\n${faults.join('\n')}`);
  process.exitCode = faults.length === 0 ? 0 : 1;
} finally {
  await Promise.all(clusters.map((cluster) => cluster.close()));
}
