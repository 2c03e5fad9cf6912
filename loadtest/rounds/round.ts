/** Runs one round of a profile on new nodes, checks it, and builds its report. */

import { SNAPSHOT_ENTRIES } from '../../src/limits.js';
import { type NodeChoices, Target } from '../cluster/target.js';
import { judge } from '../cluster/verdict.js';
import { javaRound } from '../java/java-round.js';
import { languagesRound } from '../languages/languages-round.js';
import { measureBaseline } from '../meters/baseline.js';
import type { Latency } from '../meters/latency.js';
import { readLoad } from '../meters/machine.js';
import type { Meter } from '../meters/meter.js';
import type { BenchOptions } from '../options.js';
import { peersRound } from '../peers/peers-round.js';
import type { Judged, OnNodes, Round, Runner } from '../profiles/run.js';
import { curveRound } from '../profiles/run-curve.js';
import { httpBatchRound } from '../profiles/run-http.js';
import { overloadRound } from '../profiles/run-overload.js';
import { securityRound } from '../profiles/run-security.js';
import { shardsRound } from '../profiles/run-shards.js';
import { RUNNERS } from '../profiles/runs.js';
import { References } from '../references/references.js';
import { type Report, reportOf, rounded } from '../reports/report.js';
import { slicedRound } from './sliced-builds.js';
import { WarmUps } from './warm-ups.js';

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
  choices: Partial<NodeChoices>,
): Promise<Judged> {
  const { endpoints, snapshotEntries, httpEngine, ioThreads, flushDelayMs, settings } = options;
  const program = round.build?.command ?? null;
  const nodes = Math.max(...options.nodes);
  const usual = { nodes, snapshotEntries, httpEngine, ioThreads, flushDelayMs, settings, program };
  const target =
    endpoints === null
      ? await Target.start({ ...usual, ...choices }, round.warmUps)
      : Target.at(endpoints, round.warmUps);
  try {
    const run = await target.watch.whileLed(() => runner(target, options, round));
    return { run, verdict: await judge(target, run.meters, run.isRepeating), nodes: target.nodes };
  } finally {
    await target.close();
  }
}

export async function runRound(
  options: BenchOptions,
  place: Omit<Round, 'warmUps'>,
): Promise<Finished> {
  const round = { ...place, warmUps: new WarmUps(options.warmUpS) };
  const { profile, endpoints, snapshotEntries, httpEngine } = options;
  const baseline = measureBaseline();
  const machineLoad = readLoad();
  const measure: OnNodes = (runner, choices = {}) => onCluster(runner, options, round, choices);
  const ownRound = options.isSliced
    ? slicedRound
    : {
        peers: peersRound,
        languages: languagesRound,
        java: javaRound,
        security: securityRound,
        shards: shardsRound,
        overload: overloadRound,
        'load-curve': curveRound,
        'http-batch': httpBatchRound,
      }[profile];
  const references = new References(options, round.warmUps);
  // They run once a round, before or after this build's nodes in turn.
  const hasReferences = round.build === null && !options.isSliced;
  if (hasReferences && round.index % 2 === 1) await references.measure();
  const { run, verdict, nodes } =
    ownRound !== undefined
      ? await ownRound(options, round, measure)
      : await measure(RUNNERS[profile] as Runner);
  if (hasReferences && round.index % 2 === 0) await references.measure();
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
    ...references.extra,
    ...(round.build && { commit: round.build.commit }),
    warm_up: round.warmUps.steps,
    flush_delay_ms: options.flushDelayMs ?? 0,
    io_threads: endpoints === null ? (options.ioThreads ?? 'auto') : null,
    settings: options.settings,
    ...(httpEngine === null ? {} : { http_engine: httpEngine }),
    renewals_logged: verdict.renewalsLogged,
    snapshot_entries: endpoints === null ? (snapshotEntries ?? SNAPSHOT_ENTRIES) : null,
    baseline,
    ratio_to_baseline: rounded(window.ops / window.seconds / baseline.append_fdatasync_per_second),
  };
  const judged = { ...verdict, checks: [...verdict.checks, ...run.checks, ...references.checks] };
  return {
    report: reportOf(profile, machineLoad, nodes, shape, window, judged, extra),
    meter: window.meter,
    latencies: run.latencies ?? new Map([[profile, window.meter.total()]]),
  };
}
