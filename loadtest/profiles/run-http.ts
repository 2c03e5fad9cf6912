/**
 * The profiles that autocannon drives. `http` asks the leader, in sessions. `http-batch` is `http`
 * with and without batches.
 */
import { defaultSettings } from '../../src/schema/settings.js';
import { readBatches } from '../../test/cluster/harness/batch-counts.js';
import type { Target } from '../cluster/target.js';
import type { Check } from '../cluster/verdict.js';
import { batchConnections } from '../loads/http-batch-load.js';
import { type OpenCaller, sessionCaller } from '../loads/http-callers.js';
import { connectionsOf, HttpLoad } from '../loads/http-load.js';
import { sessionTtlMs } from '../loads/load.js';
import { sampleOf } from '../meters/sample.js';
import { runLoad } from '../meters/window.js';
import { type BenchOptions, batchSizeOf } from '../options.js';
import { checksOf } from '../rounds/slices.js';
import { inTurn, type Judged, type Measured, type OnNodes, type Round } from './run.js';

const MS_PER_S = 1_000;

/** Stored results pile up until the first expire, so a shorter load may not be sustainable. */
export function retentionCheck({ settings, warmUpS, durationS }: BenchOptions): Check {
  const retentionS = { ...defaultSettings(), ...settings }.resultRetentionMs / MS_PER_S;
  const loadS = (warmUpS ?? 0) + durationS;
  const detail = `the load ran for ${loadS} s, and results are stored for ${retentionS} s`;
  if (loadS > retentionS) return { name: 'retention', isKept: true, detail };
  const advice = `for a sustained rate, give --duration ${Math.ceil(retentionS)}`;
  return { name: 'retention', isKept: null, detail: `SKIPPED: ${detail}; ${advice}` };
}

/** `batchSize` is 0 for requests that come alone. */
async function runWith(
  target: Target,
  options: BenchOptions,
  batchSize: number,
): Promise<Measured> {
  const { cluster } = target;
  if (cluster === null) throw new Error('only nodes that were started here have known HTTP ports');
  const { profile, connections, durationS } = options;
  const hosts = [new URL(cluster.httpUrl((await target.leader()).nodeId)).host];
  const inSession: OpenCaller = (host, meter) =>
    sessionCaller(host, meter, sessionTtlMs(durationS));
  const open =
    batchSize > 0
      ? batchConnections(batchSize, sessionTtlMs(durationS), options.hasSequences)
      : connectionsOf(inSession);
  const load = new HttpLoad(hosts, connections, open);
  const title = batchSize > 0 ? `batches of ${batchSize}` : profile;
  const window = await runLoad(target, load, durationS, title);
  const { sequences } = await readBatches(cluster);
  const detail = `autocannon counted ${load.faults} errors, time-outs, resets, other statuses`;
  return {
    window,
    meters: [load.meter],
    extra: {
      http: {
        connections,
        pipelining: 1,
        batch: batchSize,
        sequences,
      },
    },
    checks: [{ name: 'statuses', isKept: load.faults === 0, detail }, retentionCheck(options)],
    isRepeating: true,
    shape: { inflight: connections * Math.max(1, batchSize) },
  };
}

export function runHttp(target: Target, options: BenchOptions): Promise<Measured> {
  return runWith(target, options, 0);
}

/**
 * Each side has new nodes. The report itself is that of the batches, and counts operations. A
 * comparison of builds has only that side.
 */
export async function httpBatchRound(
  options: BenchOptions,
  round: Round,
  measure: OnNodes,
): Promise<Judged> {
  const size = batchSizeOf(options);
  if (options.against !== null) return measure((target) => runWith(target, options, size));
  const sides = new Map<number, Judged>();
  for (const each of inTurn([size, 0], round.index)) {
    sides.set(each, await measure((target) => runWith(target, options, each)));
  }
  const [own, alone] = [sides.get(size), sides.get(0)] as [Judged, Judged];
  const extra = { ...own.run.extra, unbatched: sampleOf(alone.run.window) };
  const checks = [...own.run.checks, ...checksOf('without batches', alone)];
  for (const check of alone.run.checks) checks.push({ ...check, name: `without: ${check.name}` });
  return { ...own, run: { ...own.run, extra, checks } };
}
