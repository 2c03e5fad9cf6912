/**
 * `--against` with `--slices`: a cluster of each build stays up, and they get the same load in
 * turn. A slice lasts until every node has applied it, so a build gains nothing by applying late.
 */
import { MS_PER_S } from '../../src/collections/units.js';
import type { NodeReport } from '../../src/replica/read/node-report.js';
import type { Target } from '../cluster/target.js';
import { mainCpuBetween, readThreads, threadCpuBetween } from '../meters/thread-cpu.js';
import { sleep, type Window, warmUpMsFor } from '../meters/window.js';
import type { BenchOptions } from '../options.js';
import { inTurn, type Judged, type OnNodes, type Round } from '../profiles/run.js';
import { slicedLoad, slicedNodes } from '../profiles/sliced-profiles.js';
import type { Measure, Measures } from '../reports/measures.js';
import { pairedRatioOf, spreadOf } from '../reports/spread.js';
import { buildCommit } from './other-build.js';
import {
  checksOf,
  onAll,
  type Part,
  REST_MS,
  recordSlices,
  runSlice,
  type Slice,
} from './slices.js';

const SNAPSHOT_WAIT_MS_MAX = 3_000;
const CATCH_UP_MS_MAX = 30_000;
const CATCH_UP_POLL_MS = 5;
const LABELS = {
  ops_per_second: 'operations a second',
  leader_main_cpu_us_per_op: 'leader’s main thread, µs/op',
  all_threads_us_per_op: 'all threads of all nodes, µs/op',
  catch_up_ms: 'from the last reply until all have applied, ms',
};

/** A CPU time is null if the machine does not provide it. */
type Figures = Readonly<Record<keyof typeof LABELS, number | null>>;
type ChargedSlice = Slice & { readonly figures: Figures };

/** By round. */
export type SlicesOfBuilds = Readonly<Record<'own' | 'other', readonly Figures[]>>;

function isInSnapshot({ counters }: NodeReport): boolean {
  return (counters['snapshots_begun'] ?? 0) > (counters['snapshots_taken'] ?? 0);
}

/** The nodes' reports, once each has applied what any had applied at the call. */
async function caughtUp(target: Target): Promise<NodeReport[]> {
  const untilMs = performance.now() + CATCH_UP_MS_MAX;
  let reports = await target.reports();
  const index = Math.max(...reports.map((report) => report.applied_index));
  while (reports.some((report) => report.applied_index < index)) {
    if (performance.now() > untilMs) throw new Error(`a node has not applied entry ${index}`);
    await sleep(CATCH_UP_POLL_MS);
    reports = await target.reports();
  }
  return reports;
}

async function chargedSlice(part: Part, loadMs: number): Promise<ChargedSlice> {
  const { target, load } = part;
  const { cluster } = target;
  const pids = cluster?.runningIds.map((id) => cluster.pid(id)) ?? [];
  const [before, operationsBefore] = [readThreads(pids), load.meter.operations];
  const slice = await runSlice(part, () => sleep(loadMs));
  const stoppedMs = performance.now();
  // The leader has applied what it answered.
  const atStop = readThreads(pids);
  let reports = await caughtUp(target);
  const catchUpMs = performance.now() - stoppedMs;
  const leader = reports.find(({ role }) => role === 'leader');
  // An unfinished snapshot would slow the other build. It counts as this one's CPU time.
  const untilMs = performance.now() + SNAPSHOT_WAIT_MS_MAX;
  while (reports.some(isInSnapshot) && performance.now() < untilMs) {
    await sleep(REST_MS);
    reports = await target.reports();
  }
  await sleep(REST_MS);
  const operations = load.meter.operations - operationsBefore;
  const ms = slice.ms + catchUpMs;
  const leaderPid = leader && cluster?.pid(leader.node_id);
  const figures = {
    ops_per_second: Math.round((operations * MS_PER_S) / ms),
    leader_main_cpu_us_per_op: mainCpuBetween(before, atStop, operations, leaderPid),
    all_threads_us_per_op: threadCpuBetween(before, readThreads(pids), operations)?.all ?? null,
    catch_up_ms: Math.ceil(catchUpMs),
  };
  return { ...slice, ms, figures };
}

/** Warms up in slices too, and then adds the slice of each round to its part's list. */
async function alternate(
  slices: ReadonlyMap<Part, ChargedSlice[]>,
  { durationS, rounds }: BenchOptions,
): Promise<Window[]> {
  const parts = [...slices.keys()];
  const sliceMs = durationS * MS_PER_S;
  for (const { load } of parts) await load.open();
  const usualMs = warmUpMsFor(durationS * rounds);
  const warmUpsMs = parts.map(({ target, title }) => target.beginWarmUp(title, usualMs));
  for (let leftMs = Math.max(...warmUpsMs); leftMs > 0; leftMs -= sliceMs) {
    for (const part of parts) await chargedSlice(part, Math.min(leftMs, sliceMs));
  }
  return recordSlices(slices, durationS * rounds, async () => {
    for (let round = 0; round < rounds; round += 1) {
      for (const part of inTurn(parts, round))
        slices.get(part)?.push(await chargedSlice(part, sliceMs));
    }
  });
}

/** Runs all rounds. The report itself is that of this build. */
export async function slicedRound(
  options: BenchOptions,
  _: Round,
  measure: OnNodes,
): Promise<Judged> {
  const build = buildCommit(options.against ?? '');
  const choices = [{}, { program: build.command, ioThreads: null }];
  const slices = new Map<Part, ChargedSlice[]>();
  const judged = await onAll(slicedNodes(options, measure), choices, async (targets) => {
    for (const [at, target] of targets.entries()) {
      const load = await slicedLoad(target, options, at === 0 ? null : build);
      slices.set({ title: at === 0 ? 'this build' : build.commit, target, load }, []);
    }
    return alternate(slices, options);
  });
  const [ours, theirs] = judged as [Judged, Judged];
  const { errors } = theirs.run.window.meter;
  const checks = [
    ...checksOf(build.commit, theirs),
    { name: `${build.commit}: errors`, isKept: errors === 0, detail: `${errors} in all slices` },
  ];
  const [own, other] = [...slices.values()].map((each) => each.map(({ figures }) => figures));
  const shape = options.profile === 'client' ? { connections: 1 } : {};
  return { ...ours, run: { ...ours.run, extra: { slices: { own, other } }, checks, shape } };
}

/** Each ratio is the median of the ratios within the rounds. */
export function compareSlices(
  { own, other }: SlicesOfBuilds,
  commit: string,
): { measures: Measures; against: { commit: string; measures: Measures; ratios: Measures } } {
  const measures: Record<string, Measure> = {};
  const against = { commit, measures: { ...measures }, ratios: { ...measures } };
  for (const [name, label] of Object.entries(LABELS) as [keyof Figures, string][]) {
    if ([...own, ...other].some((figures) => figures[name] === null)) continue;
    const values = own.map((figures) => Number(figures[name]));
    const divisors = other.map((figures) => Number(figures[name]));
    measures[name] = { label, ...spreadOf(values) };
    against.measures[name] = { label, ...spreadOf(divisors) };
    against.ratios[name] = { label, ...pairedRatioOf(values, divisors) };
  }
  return { measures, against };
}
