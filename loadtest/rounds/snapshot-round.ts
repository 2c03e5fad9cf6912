/**
 * A round of `node-cpu` with `--slices`. The builds take turns until every node of both has made a
 * snapshot. Their slices are summed, because a median of slices would leave background work out.
 */
import { MS_PER_S } from '../../src/collections/units.js';
import { cpuSum } from '../meters/gauges.js';
import { readThreads, type ThreadReading, threadCpuBetween } from '../meters/thread-cpu.js';
import { inTurn } from '../profiles/run.js';
import { EXTENSION_S_MAX, watchSnapshots } from '../profiles/run-node-cpu.js';
import { type ChargedSlice, chargedSlice, pidsOf } from './charged-slice.js';
import type { Part } from './slices.js';

interface Tally {
  readonly part: Part;
  readonly countLacking: () => Promise<number>;
  readonly before: ThreadReading;
  readonly slices: ChargedSlice[];
}

/** Rejects if a node makes no snapshot under `EXTENSION_S_MAX` of load. */
export async function snapshotRound(
  parts: readonly Part[],
  sliceMs: number,
): Promise<Map<Part, ChargedSlice>> {
  const tallies: Tally[] = [];
  for (const part of parts) {
    const countLacking = await watchSnapshots(part.target);
    tallies.push({ part, countLacking, before: readThreads(pidsOf(part.target)), slices: [] });
  }
  for (let turn = 0; turn * sliceMs < EXTENSION_S_MAX * MS_PER_S; turn += 1) {
    for (const { part, slices } of inTurn(tallies, turn)) {
      slices.push(await chargedSlice(part, sliceMs));
    }
    const lacking = await Promise.all(tallies.map(({ countLacking }) => countLacking()));
    if (lacking.every((count) => count === 0)) {
      return new Map(tallies.map((tally) => [tally.part, sumOf(tally)]));
    }
  }
  throw new Error(`a node made no snapshot in ${EXTENSION_S_MAX} s; lower --snapshot-entries`);
}

function sumOf({ before, slices }: Tally): ChargedSlice {
  const total = (read: (slice: ChargedSlice) => number): number =>
    slices.reduce((sum, slice) => sum + read(slice), 0);
  const operations = total((slice) => slice.operations);
  const ms = total((slice) => slice.ms);
  const leaderUs = total(
    (slice) => (slice.figures.leader_main_cpu_us_per_op ?? Number.NaN) * slice.operations,
  );
  // This includes what the nodes did during the slices of the other build.
  const threads = threadCpuBetween(before, readThreads(before.pids), operations);
  const figures = {
    ops_per_second: Math.round((operations * MS_PER_S) / ms),
    leader_main_cpu_us_per_op: Number((leaderUs / operations).toFixed(2)) || null,
    all_threads_us_per_op: threads?.all ?? null,
    catch_up_ms: Math.max(...slices.map((slice) => Number(slice.figures.catch_up_ms))),
  };
  return { ms, cpu: cpuSum(slices.map(({ cpu }) => cpu)), operations, figures };
}
