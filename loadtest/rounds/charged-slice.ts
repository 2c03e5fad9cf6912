/**
 * One slice of a build, and what it cost the nodes. A slice lasts until every node has applied it,
 * so a build gains nothing by applying late.
 */
import { MS_PER_S } from '../../src/collections/units.js';
import type { NodeReport } from '../../src/replica/read/node-report.js';
import type { Target } from '../cluster/target.js';
import { mainCpuBetween, readThreads, threadCpuBetween } from '../meters/thread-cpu.js';
import { sleep } from '../meters/window.js';
import { type Part, REST_MS, runSlice, type Slice } from './slices.js';

const SNAPSHOT_WAIT_MS_MAX = 3_000;
const CATCH_UP_MS_MAX = 30_000;
const CATCH_UP_POLL_MS = 5;
export const LABELS = {
  ops_per_second: 'operations a second',
  leader_main_cpu_us_per_op: 'leader’s main thread, µs/op',
  all_threads_us_per_op: 'all threads of all nodes, µs/op',
  catch_up_ms: 'from the last reply until all have applied, ms',
};

/** A CPU time is null if the machine does not provide it. */
export type Figures = Readonly<Record<keyof typeof LABELS, number | null>>;
export type ChargedSlice = Slice & { readonly operations: number; readonly figures: Figures };

export function pidsOf({ cluster }: Target): number[] {
  return cluster?.runningIds.map((id) => cluster.pid(id)) ?? [];
}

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

export async function chargedSlice(part: Part, loadMs: number): Promise<ChargedSlice> {
  const { target, load } = part;
  const { cluster } = target;
  const pids = pidsOf(target);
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
  return { ...slice, ms, operations, figures };
}
