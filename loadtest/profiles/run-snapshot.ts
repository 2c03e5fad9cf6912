/**
 * The `snapshot` profile: the cost of a million leases in pauses, memory and restart time. Under
 * light load all nodes snapshot at once (the worst case), then the leader alone. Then one follower
 * is killed and restarted, and finally all five nodes.
 */

import { connect } from '../../src/client/index.js';
import { NodeCall } from '../../src/ops/cluster/node-call.js';
import type { NodeStatus } from '../../src/ops/cluster/node-status.js';
import { demandSnapshot } from '../../src/ops/recovery/request-snapshot.js';
import { parseEndpoint } from '../../src/ops/terminal/flag-values.js';
import { CommandKind } from '../../src/schema/commands.js';
import type { Cluster } from '../../test/cluster/harness/cluster.js';
import { waitFor } from '../../test/cluster/harness/wait-for.js';
import type { Target } from '../cluster/target.js';
import type { Check } from '../cluster/verdict.js';
import { sessionTtlMs } from '../loads/load.js';
import { OpenLoop } from '../loads/open-loop.js';
import { PreloadedLeases } from '../loads/preloaded-leases.js';
import { peakMibOf } from '../meters/gauges.js';
import { record, say, sleep, WARM_UP_MS } from '../meters/window.js';
import type { BenchOptions } from '../options.js';
import type { Measured } from './run.js';

const MS_PER_S = 1_000;
const PATIENCE_MS = 240_000;
/**
 * Measuring continues this long after a snapshot, while the old log is dropped and the worker
 * exits.
 */
const AFTERMATH_MS = 2_000;
const LIGHT = { sessions: 64, names: 10_000, churning: 512, held: 0, renewalsPerSecond: 0 };
/** Leases that are read back one by one; the digests stand for the others. */
const SAMPLES = 1_000;

interface Round {
  /** Until the last node had it. */
  readonly took_ms: number;
  readonly bytes: number;
  readonly stall_ms_by_node: readonly number[];
}

export async function runSnapshot(target: Target, options: BenchOptions): Promise<Measured> {
  const { cluster } = target;
  if (cluster === null) throw new Error('snapshot kills nodes: it wants a cluster of its own');
  const preloaded = new PreloadedLeases(await target.leader(), options.connections, options.leases);
  say(`taking ${options.leases} leases`);
  await readStallsMs(cluster);
  await preloaded.take();
  await target.settled();
  const takingStallMs = Math.max(...(await readStallsMs(cluster)));
  const holdingMib = peakMib(cluster);
  say(`taken: ${holdingMib} MiB, the longest stall ${takingStallMs} ms`);
  const { window, rounds } = await snapshotUnderLoad(target, cluster, options);
  const snapshottingMib = peakMib(cluster);
  const before = await target.settled();
  const follower = cluster.nodeIds.find((nodeId) => nodeId !== before[0]?.leaderId) ?? 0;
  target.watch.expectsElections = true;
  const restartMs = await restart(cluster, [follower]);
  const restartAllMs = await restart(cluster, cluster.nodeIds);
  const restartedMib = peakMib(cluster);
  const [stallAllMs, stallMs] = rounds.map((round) => Math.max(...round.stall_ms_by_node));
  const snapshot = {
    leases: options.leases,
    restart_ms: restartMs,
    restart_all_ms: restartAllMs,
    peak_mib: Math.max(snapshottingMib, restartedMib),
    peak_mib_before: holdingMib,
    peak_mib_restarted: restartedMib,
    stall_ms: stallMs,
    stall_all_ms: stallAllMs,
    stall_ms_taking: takingStallMs,
    rounds,
  };
  say(`restart     ${restartMs} ms to serving; all five at once ${restartAllMs} ms`);
  say(`memory      ${snapshot.peak_mib} MiB at peak; ${holdingMib} before the first snapshot`);
  say(`stall       ${stallMs} ms while snapshotting; all five at once ${stallAllMs} ms`);
  const checks = [
    madeCheck(window.snapshots.made, before),
    await heldCheck(target, cluster, preloaded),
  ];
  const meters = [preloaded.meter, window.meter];
  return { window, meters, extra: { snapshot }, checks, isRepeating: false };
}

async function snapshotUnderLoad(target: Target, cluster: Cluster, options: BenchOptions) {
  const { connections, durationS, profile } = options;
  const leader = await target.leader();
  const load = new OpenLoop({
    ...LIGHT,
    leader,
    connections,
    sessionTtlMs: sessionTtlMs(durationS),
    acquiresPerSecond: (options.rate ?? 1) / 2,
  });
  await load.open();
  load.start();
  await sleep(target.beginWarmUp(profile, WARM_UP_MS));
  const rounds: Round[] = [];
  const window = await record(target, load, durationS, profile, async () => {
    const least = sleep(durationS * MS_PER_S);
    rounds.push(await snapshotAt(cluster, cluster.nodeIds, leader.nodeId));
    rounds.push(await snapshotAt(cluster, [leader.nodeId], leader.nodeId));
    await least;
  });
  await load.stop();
  await load.close();
  return { window, rounds };
}

async function snapshotAt(
  cluster: Cluster,
  nodeIds: readonly number[],
  leaderId: number,
): Promise<Round> {
  await readStallsMs(cluster);
  const { appliedIndex } = await cluster.status(leaderId);
  const startedMs = performance.now();
  const peers = nodeIds.map((id) => parseEndpoint('peer', cluster.peerEndpoint(id)));
  const made = await Promise.all(peers.map((at) => demandSnapshot(at, appliedIndex, PATIENCE_MS)));
  const tookMs = Math.round(performance.now() - startedMs);
  await sleep(AFTERMATH_MS);
  const bytes = Math.max(...made.map((each) => each.bytes));
  return { took_ms: tookMs, bytes, stall_ms_by_node: await readStallsMs(cluster, nodeIds) };
}

/**
 * For each node, the longest gap between ticks of a 10 ms timer since the last call. This is an
 * upper bound on its longest stall, since it includes waiting for a CPU.
 */
function readStallsMs(
  cluster: Cluster,
  nodeIds: readonly number[] = cluster.nodeIds,
): Promise<number[]> {
  return Promise.all(
    nodeIds.map(async (nodeId) => {
      const text = await (await fetch(`${cluster.httpUrl(nodeId)}/metrics`)).text();
      const seconds = /^holdfast_event_loop_delay_scrape_max_seconds (\S+)$/m.exec(text)?.[1];
      if (seconds === undefined) throw new Error(`node ${nodeId} tells no delay of its loop`);
      return Number((Number(seconds) * MS_PER_S).toFixed(1));
    }),
  );
}

function peakMib(cluster: Cluster): number {
  return Math.max(...cluster.nodeIds.map((nodeId) => peakMibOf(cluster.pid(nodeId))));
}

/** Kills nodes with -9. Returns the ms from their start until each answered a linearizable read. */
async function restart(cluster: Cluster, nodeIds: readonly number[]): Promise<number> {
  await Promise.all(nodeIds.map((nodeId) => cluster.kill(nodeId)));
  const startedMs = performance.now();
  for (const nodeId of nodeIds) cluster.launchOnly(nodeId);
  for (const nodeId of nodeIds) {
    await waitFor(`node ${nodeId} to serve`, () => readAt(cluster.endpoint(nodeId)), PATIENCE_MS);
  }
  return Math.round(performance.now() - startedMs);
}

async function readAt(endpoint: string): Promise<boolean> {
  const call = await NodeCall.open(parseEndpoint('node', endpoint), MS_PER_S);
  try {
    await call.request([CommandKind.Get, PreloadedLeases.nameOf(0), false, null]);
    return true;
  } finally {
    call.close();
  }
}

/** Checks that more snapshots were made than there are nodes, and that none failed. */
export function madeCheck(made: number, nodes: readonly Pick<NodeStatus, 'counters'>[]): Check {
  let lost = 0;
  for (const { counters } of nodes) {
    lost += Number(counters['snapshots_discarded']) + Number(counters['snapshots_failed']);
  }
  const detail = `${made} had the digest of the live state, ${lost} were discarded or failed`;
  return { name: 'snapshots', isKept: made > nodes.length && lost === 0, detail };
}

async function heldCheck(
  target: Target,
  cluster: Cluster,
  { tokens }: PreloadedLeases,
): Promise<Check> {
  const counts = (await target.settled()).map(({ counters }) => counters['leases'] ?? 0);
  const client = await connect({ endpoints: cluster.endpoints });
  const sample = Array.from({ length: SAMPLES }, async (_, at) => {
    const lease = Math.floor((at * tokens.length) / SAMPLES);
    return (await client.get(PreloadedLeases.nameOf(lease)))?.holder?.token === tokens[lease];
  });
  const same = (await Promise.all(sample).finally(() => client.close())).filter(Boolean).length;
  const read = `${same} of ${SAMPLES} read back with their token`;
  return {
    name: 'leases',
    isKept: same === SAMPLES && counts.every((count) => count === tokens.length),
    detail: `${[...new Set(counts)].join(' or ')} on each node after the restarts; ${read}`,
  };
}
