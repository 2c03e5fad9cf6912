/** Runs one round of a profile on new nodes, checks it, and builds its report. */
import { SNAPSHOT_ENTRIES } from '../src/limits.js';
import { measureBaseline } from './baseline.js';
import type { Latency } from './latency.js';
import { readLoad } from './machine.js';
import type { Meter } from './meter.js';
import type { BenchOptions } from './options.js';
import { peersRound } from './peers/peers-round.js';
import { type Report, reportOf, rounded } from './report.js';
import type { Judged, Round, Runner } from './run.js';
import { securityRound } from './run-security.js';
import { RUNNERS } from './runs.js';
import { NO_SECURITY, type Security } from './secured.js';
import { Target } from './target.js';
import { judge } from './verdict.js';

export interface Finished {
  readonly report: Report;
  readonly meter: Meter;
  /** The latencies of each load of the round, by its title. */
  readonly latencies: ReadonlyMap<string, Latency>;
}

async function onCluster(
  runner: Runner,
  options: BenchOptions,
  round: Round,
  security: Security,
): Promise<Judged> {
  const { endpoints, snapshotEntries, httpEngine } = options;
  const target =
    endpoints === null
      ? await Target.start(snapshotEntries, httpEngine, round.build?.command ?? null, security)
      : Target.at(endpoints);
  try {
    const run = await target.whileLed(runner(target, options, round));
    return { run, verdict: await judge(target, run.meters, run.isRepeating), nodes: target.nodes };
  } finally {
    await target.close();
  }
}

export async function runRound(options: BenchOptions, round: Round): Promise<Finished> {
  const { profile, endpoints, snapshotEntries, httpEngine } = options;
  const baseline = measureBaseline();
  const machineLoad = readLoad();
  const measure = (runner: Runner, security = NO_SECURITY): Promise<Judged> =>
    onCluster(runner, options, round, security);
  const ownRound = { peers: peersRound, security: securityRound }[profile];
  const { run, verdict, nodes } =
    ownRound !== undefined
      ? await ownRound(options, round, measure)
      : await measure(RUNNERS[profile] as Runner);
  const { window } = run;
  const shape = {
    connections: options.connections,
    inflight: options.inflight,
    rate: options.rate,
    duration_s: rounded(window.seconds, 1),
    ...run.shape,
  };
  const extra = {
    ...run.extra,
    ...(httpEngine === null ? {} : { http_engine: httpEngine }),
    renewals_logged: verdict.renewalsLogged,
    snapshot_entries: endpoints === null ? (snapshotEntries ?? SNAPSHOT_ENTRIES) : null,
    baseline,
    ratio_to_baseline: rounded(window.ops / window.seconds / baseline.append_fdatasync_per_second),
  };
  const judged = { ...verdict, checks: [...verdict.checks, ...run.checks] };
  return {
    report: reportOf(profile, machineLoad, nodes, shape, window, judged, extra),
    meter: window.meter,
    latencies: run.latencies ?? new Map([[profile, window.meter.total()]]),
  };
}
