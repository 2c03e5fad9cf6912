/**
 * Runs the rounds of a benchmark and summarises them. With a second build or HTTP engine, each
 * round runs both, in alternating order.
 */

import { projectRoot } from '../../test/repo/paths.js';
import type { Check } from '../cluster/verdict.js';
import { Latency } from '../meters/latency.js';
import type { Meter } from '../meters/meter.js';
import { say } from '../meters/window.js';
import { type BenchOptions, DRIVEN_FROM_HERE, loadFlags } from '../options.js';
import { type Comparison, comparePeers } from '../peers/compare.js';
import { inTurn } from '../profiles/run.js';
import { type Measures, measuresOf, ratiosBetween } from '../reports/measures.js';
import { isSound, type Report } from '../reports/report.js';
import { type Spread, spreadOf } from '../reports/spread.js';
import { engineRatios } from './engines.js';
import { buildCommit, type OtherBuild, runOwnBenchmark } from './other-build.js';
import { type Finished, runRound } from './round.js';
import { compareSlices, type SlicesOfBuilds } from './sliced-builds.js';

/** The report of the round with the median rate, and what was measured over all rounds. */
export interface Summary extends Report, Partial<Omit<Comparison, 'measures'>> {
  /** The command that repeats the measurement. */
  readonly command: string;
  readonly repeats: { readonly count: number; readonly sound: number };
  readonly measures: Measures;
  readonly against?: {
    readonly commit: string;
    readonly measures: Measures;
    /** This build ÷ the other. */
    readonly ratios: Measures;
  };
}

export interface Result {
  readonly report: Summary;
  /** Of the round with the median rate. */
  readonly meter: Meter;
  /** The latencies of each load over all rounds, by its title. */
  readonly latencies: ReadonlyMap<string, Latency>;
}

/** A run in each of the forms in which it is written. */
export interface Output {
  readonly report: Pick<Summary, 'profile' | 'commit' | 'at' | 'command' | 'measures'>;
  readonly text: string;
  readonly html: string;
  readonly hgrm?: () => string;
  readonly isValid: boolean;
}

function repeatsOf(reports: readonly Report[]): Summary['repeats'] & Record<string, unknown> {
  const pick = (value: (report: Report) => number): Spread => spreadOf(reports.map(value));
  return {
    count: reports.length,
    sound: reports.filter(isSound).length,
    ops_per_second: pick((report) => report.ops_per_second),
    p50_ms: pick((report) => report.latency_ms.p50),
    p99_ms: pick((report) => report.latency_ms.p99),
    cpu_us_per_op: pick((report) => report.cpu_us_per_op.total ?? 0),
  };
}

function mergedLatencies(rounds: readonly Finished[]): Map<string, Latency> {
  const merged = new Map<string, Latency>();
  for (const [title, latency] of rounds.flatMap(({ latencies }) => [...latencies])) {
    if (!merged.has(title)) merged.set(title, new Latency());
    merged.get(title)?.add(latency);
  }
  return merged;
}

/** A failed check for each invalid round, because only one round's own checks are reported. */
function invalidRounds(reports: readonly Report[], side: string): Check[] {
  return reports.flatMap((report, index) => {
    if (isSound(report)) return [];
    const failed = report.verified.filter((check) => check.isKept === false);
    const reasons = failed.map(({ name, detail }) => `${name}: ${detail}`);
    const detail = [`${side} had ${report.errors} errors`, ...reasons].join('; ');
    return [{ name: `round ${index + 1}`, isKept: false, detail }];
  });
}

export function commandOf(
  options: BenchOptions,
  rounds: number,
  otherCommit: string | null,
): string {
  const flags = [...loadFlags(options), '--rounds', String(rounds)];
  if (options.ioThreads !== null) flags.push('--io-threads', String(options.ioThreads));
  if (otherCommit !== null) flags.push('--against', otherCommit);
  return `npm run bench -- ${flags.join(' ')}`;
}

/** `others`: the reports of the other build, or of uWebSockets.js; empty if there is neither. */
export function summarize(
  options: BenchOptions,
  rounds: readonly Finished[],
  others: readonly Report[],
  otherCommit: string | null,
): Result {
  const reports = rounds.map(({ report }) => report);
  const byRate = [...rounds].sort((a, b) => a.report.ops_per_second - b.report.ops_per_second);
  const middle = byRate[(byRate.length - 1) >> 1] as Finished;
  const against = (commit: string): NonNullable<Summary['against']> => ({
    commit,
    measures: measuresOf(others),
    ratios: ratiosBetween(reports, others),
  });
  const report: Summary = {
    ...middle.report,
    verified: [
      ...middle.report.verified,
      ...(reports.length > 1 ? invalidRounds(reports, 'this build') : []),
      ...invalidRounds(others, otherCommit ?? 'uws'),
    ],
    command: commandOf(options, rounds.length, otherCommit),
    repeats: repeatsOf(reports),
    ...(options.profile === 'peers' ? comparePeers(reports) : { measures: measuresOf(reports) }),
    ...(otherCommit === null ? {} : { against: against(otherCommit) }),
    ...(options.httpEngine === 'both' ? { uws_over_node: engineRatios(reports, others) } : {}),
  };
  return { report, meter: middle.meter, latencies: mergedLatencies(rounds) };
}

async function runOther(
  options: BenchOptions,
  index: number,
  build: OtherBuild | null,
): Promise<Report> {
  if (build !== null && !DRIVEN_FROM_HERE.includes(options.profile)) {
    return runOwnBenchmark(build, loadFlags(options));
  }
  const own = build === null ? { httpEngine: 'uws' as const } : { ioThreads: null };
  return (await runRound({ ...options, ...own }, { index, build })).report;
}

/** The report covers all slices of this build, and its measures compare them round by round. */
async function runSliced(options: BenchOptions, { commit }: OtherBuild): Promise<Result> {
  const result = summarize(options, [await runRound(options, { index: 0, build: null })], [], null);
  const { report } = result;
  const count = options.rounds;
  const command = commandOf(options, count, commit);
  const repeats = { ...report.repeats, count, sound: isSound(report) ? count : 0 };
  const compared = compareSlices(report['slices'] as SlicesOfBuilds, commit);
  return { ...result, report: { ...report, command, repeats, ...compared } };
}

export async function runRounds(options: BenchOptions): Promise<Result> {
  const build = options.against === null ? null : buildCommit(options.against);
  if (build !== null && options.isSliced) return runSliced(options, build);
  const ownBuild =
    options.build === null ? null : buildCommit(options.build, projectRoot, '--build');
  const isBoth = options.httpEngine === 'both';
  const own: BenchOptions = isBoth ? { ...options, httpEngine: 'node' } : options;
  const sides = isBoth || build !== null ? ['own', 'other'] : ['own'];
  const rounds: Finished[] = [];
  const others: Report[] = [];
  for (let index = 0; index < options.rounds; index += 1) {
    for (const side of inTurn(sides, index)) {
      const who = side === 'own' ? '' : `: ${build?.commit ?? 'uws'}`;
      say(`round ${index + 1} of ${options.rounds}${who}`);
      if (side === 'own') rounds.push(await runRound(own, { index, build: ownBuild }));
      else others.push(await runOther(options, index, build));
    }
  }
  return summarize(options, rounds, others, build?.commit ?? null);
}
