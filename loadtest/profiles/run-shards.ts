/**
 * The `shards` profile. A one-node shard and a shipped client are pinned to each of two cores, and
 * compared with two unrelated clusters that get the same names. Then one client uses four shards.
 */
import { execFileSync } from 'node:child_process';
import { connect } from '../../src/client/index.js';
import { joinLocalShards } from '../../src/ops/local-cluster/local-shards.js';
import { HASH_SLOTS } from '../../src/schema/shards/hash-slot.js';
import { Cluster } from '../../test/cluster/harness/cluster.js';
import type { Target } from '../cluster/target.js';
import type { Check } from '../cluster/verdict.js';
import { LibraryLoad } from '../library/library-load.js';
import { type Sample, sampleOf } from '../meters/sample.js';
import type { BenchOptions } from '../options.js';
import { rounded } from '../reports/report.js';
import { checksOf, onAll, type Part, runInSlices } from '../rounds/slices.js';
import { EXIT_UNAVAILABLE, UsageError } from '../usage-error.js';
import type { Judged, OnNodes, Round } from './run.js';

const TITLES = ['shard main', 'shard s1', 'cluster a', 'cluster b'];
const SPREAD_NAMES = 4_000;

export function join(clusters: readonly Cluster[]): Promise<void> {
  return joinLocalShards(
    clusters.map(({ endpoints }) => ({ at: endpoints, http: [] })),
    'bench',
    {},
  );
}

function pin(pid: number | undefined, core: number): void {
  try {
    execFileSync('taskset', ['--all-tasks', '--pid', '--cpu-list', `${core}`, `${pid}`]);
  } catch {
    throw new UsageError('this profile needs taskset, and the cores 0 and 1', EXIT_UNAVAILABLE);
  }
}

function partOf(target: Target, at: number, inflight: number): Part {
  const core = at % 2;
  const load = LibraryLoad.holdfast(target, inflight, false, null);
  // A move gives the lowest slots first, so main keeps the upper half.
  load.slots = core === 0 ? [HASH_SLOTS / 2, HASH_SLOTS] : [0, HASH_SLOTS / 2];
  for (const pid of [target.cluster?.pid(1), load.pid]) pin(pid, core);
  return { title: TITLES[at] ?? '', target, load };
}

function sumOf(pair: readonly Judged[]): Partial<Sample> {
  const samples = pair.map(({ run }) => sampleOf(run.window));
  const sum = (key: keyof Sample): number =>
    samples.reduce((all, each) => all + Number(each[key]), 0);
  return {
    ops_per_second: sum('ops_per_second'),
    leader_cpu_us_per_op: rounded(sum('leader_cpu_us_per_op') / pair.length),
    client_cpu_us_per_op: rounded(sum('client_cpu_us_per_op') / pair.length),
  };
}

/** How far any of four shards is from a quarter of the operations, and whether one may stop. */
async function spreadOverFour(): Promise<{ readonly points: number; readonly check: Check }> {
  const clusters: Cluster[] = [];
  try {
    while (clusters.length < 4) clusters.push(await Cluster.start({ nodes: 1, hasBallast: false }));
    await join(clusters);
    await using client = await connect({ endpoints: clusters[0]?.endpoints ?? [] });
    const use = (name: string): Promise<string> => client.withLock(name, ({ shard }) => shard);
    const names = Array.from({ length: SPREAD_NAMES }, (_, at) => `load/${at}`);
    const owners = await Promise.all(names.map(use));
    const statuses = await Promise.all(clusters.map((cluster) => cluster.status(1)));
    const counts = statuses.map(({ counters }) => counters['applied_operations'] ?? 0);
    const total = counts.reduce((sum, count) => sum + count);
    await clusters[0]?.kill(1);
    const ends = await Promise.allSettled(names.filter((_, at) => owners[at] !== 'main').map(use));
    const failed = ends.filter(({ status }) => status === 'rejected').length;
    const detail = `${failed} of ${ends.length} locks of the other three shards failed`;
    return {
      points: rounded(Math.max(...counts.map((count) => Math.abs((100 * count) / total - 25)))),
      check: { name: 'main stopped', isKept: failed === 0, detail },
    };
  } finally {
    await Promise.all(clusters.map((cluster) => cluster.close()));
  }
}

/** The report itself is that of the shard main. */
export async function shardsRound(
  options: BenchOptions,
  round: Round,
  measure: OnNodes,
): Promise<Judged> {
  const choices = TITLES.map(() => ({ nodes: 1 }));
  const judged = await onAll(measure, choices, async (targets) => {
    await join(targets.slice(0, 2).flatMap(({ cluster }) => cluster ?? []));
    const parts = targets.map((target, at) => partOf(target, at, options.inflight ?? 1));
    return runInSlices([parts.slice(0, 2), parts.slice(2)], options.durationS, round.index);
  });
  const { points, check } = await spreadOverFour();
  const [own, ...others] = judged as [Judged, ...Judged[]];
  const checks = [...others.flatMap((each, at) => checksOf(TITLES[at + 1] ?? '', each)), check];
  const extra = {
    sharded: sumOf(judged.slice(0, 2)),
    unrelated: sumOf(judged.slice(2)),
    imbalance_points: points,
  };
  return { ...own, run: { ...own.run, extra, checks } };
}
