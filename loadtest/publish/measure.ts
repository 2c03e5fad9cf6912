/** Runs the plan, and reduces its reports to the published results. */
import { isDeepStrictEqual } from 'node:util';
import { describeLoss, isLostRound } from '../cluster/leader-loss.js';
import type { Baseline } from '../meters/baseline.js';
import { readMachine } from '../meters/machine.js';
import { isSound } from '../reports/report.js';
import type { Summary } from '../rounds/rounds.js';
import { UsageError } from '../usage-error.js';
import { RUNS } from './plan.js';
import type { Origin, Results, RunResult, Search } from './results.js';
import {
  type Attempt,
  isValidRound,
  RATE_STEP,
  type RoundEnd,
  type RunRound,
  searchSustained,
} from './sustained.js';

const EXIT_INVALID = 1;
const DIGITS = 6;

/**
 * These profiles have no checks, because a fault ends their run without a report. They also have
 * far more measures than the page shows, and a scene's may be null for a time that never came.
 */
const PUBLISHED_OF: Readonly<Record<string, RegExp>> = {
  network: /\.(gap_ms|lost_\d+s)$/,
  features: /\.per_second$/,
};

function isValidRun(report: Summary): boolean {
  return report.profile in PUBLISHED_OF || isSound(report);
}

function originOf({ commit, at, machine }: Summary): Origin {
  return { commit, date: at.slice(0, 10), machine };
}

function isSameMachine(report: Summary, other: Summary): boolean {
  return isDeepStrictEqual(report.machine, other.machine);
}

function resultOf(report: Summary, first: Summary): RunResult {
  const measures = Object.entries(report.measures)
    .filter(([name]) => PUBLISHED_OF[report.profile]?.test(name) ?? true)
    .map(([name, { median, min, max }]) => {
      return [name, [median, min, max].map((value) => Number(value.toPrecision(DIGITS)))];
    });
  const baseline = report['baseline'] as Baseline | undefined;
  return {
    command: report.command,
    ...(baseline && { synced_appends_per_second: baseline.append_fdatasync_per_second }),
    measures: Object.fromEntries(measures),
    systems: report.comparison ?? [],
    versions: (report['versions'] ?? []) as string[],
    ...(!isSameMachine(report, first) && { measured_on: originOf(report) }),
  };
}

/**
 * Whether a continued measurement reuses this run. A round of the search that fell behind or lost
 * its leader is a result, so it gets no second chance. An invalid run is repeated.
 */
export function isKept(flags: string, report: RoundEnd, commit: string): boolean {
  const isPlanned = Object.values<string>(RUNS).includes(flags);
  if (report.commit !== commit) return false;
  if (isLostRound(report)) return !isPlanned;
  return isPlanned ? isValidRun(report) : isValidRound(report);
}

function demandCommit(report: RoundEnd, commit: string): void {
  if (report.commit === commit) return;
  const problem = `The code changed from ${commit} to ${report.commit} during the measurement.`;
  throw new UsageError(problem, EXIT_INVALID);
}

/** Only the search for the sustained rate. Throws UsageError if a round is not of `commit`. */
export async function measureSustained(
  runBench: RunRound,
  commit: string,
  firstRate: number,
  onAttempt: (attempt: Attempt) => void,
): Promise<Search> {
  const run: RunRound = async (flags, round) => {
    const report = await runBench(flags, round);
    demandCommit(report, commit);
    return report;
  };
  const sustained = await searchSustained(run, firstRate, RATE_STEP, onAttempt);
  const date = new Date().toISOString().slice(0, 10);
  return { sustained, sustained_on: { commit, date, machine: readMachine() } };
}

/** Throws UsageError if a run is invalid, the code changed, or the search changed machines. */
export async function measureAll(runBench: RunRound, version: string): Promise<Results> {
  const reports: Summary[] = [];
  const run: RunRound = async (flags, round) => {
    const report = await runBench(flags, round);
    if (reports[0] !== undefined) demandCommit(report, reports[0].commit);
    if (!isLostRound(report)) reports.push(report);
    return report;
  };
  const runs: Record<string, RunResult> = {};
  for (const [name, flags] of Object.entries(RUNS)) {
    const report = await run(flags, 0);
    if (isLostRound(report) || !isValidRun(report)) {
      const why = isLostRound(report) ? `${describeLoss(report.leader_lost)}\n` : '';
      const advice = 'Nothing was published. Run the command again to continue from here.';
      throw new UsageError(`${why}This run was invalid: ${flags}. ${advice}`, EXIT_INVALID);
    }
    runs[name] = resultOf(report, reports[0] as Summary);
  }
  const sustained = await searchSustained(run);
  const [first, last] = [reports[0], reports.at(-1)] as [Summary, Summary];
  if (!reports.slice(Object.keys(RUNS).length).every((round) => isSameMachine(round, last))) {
    const advice = 'Delete dist-test/bench/publish, and run the command again.';
    throw new UsageError(`The search ran on two machines. ${advice}`, EXIT_INVALID);
  }
  return {
    ...originOf(first),
    version,
    node_flags: first.cluster.settings,
    runs: runs as Results['runs'],
    sustained,
    ...(!isSameMachine(last, first) && { sustained_on: originOf(last) }),
  };
}
