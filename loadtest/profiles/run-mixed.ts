/** The profiles `interview` and `burst`: held leases, renewals and acquires, with a node down. */
import { CommandKind } from '../../src/schema/commands.js';
import type { Target } from '../cluster/target.js';
import type { Check } from '../cluster/verdict.js';
import { NAMES_DEFAULT, sessionTtlMs } from '../loads/load.js';
import { OpenLoop } from '../loads/open-loop.js';
import { record, runLoad, say, sleep, WARM_UP_MS, warmUp } from '../meters/window.js';
import type { BenchOptions } from '../options.js';
import { acquireP99 } from '../reports/report.js';
import { type Measured, plain } from './run.js';
import { scheduleCheck } from './run-open.js';

const MS_PER_S = 1_000;
const HELD = 20_000;
const MIXED_SESSIONS = 400;
const MIXED_CLIENTS = 16_384;
/** Acquires, releases and renewals each are a third of the mixed workload's rate. */
const MIXED_KINDS = 3;
export const MIXED_RATE = 6_000;

/** Stops a follower of a cluster that we started. Returns its id, or 0 if there is none. */
async function endReplica(target: Target): Promise<number> {
  const { cluster } = target;
  if (cluster === null) {
    say('one replica down: SKIPPED, the cluster is somebody else’s');
    return 0;
  }
  const { nodeId } = await target.leader();
  const victim = cluster.nodeIds.find((id) => id !== nodeId) ?? 0;
  await cluster.kill(victim);
  say(`node ${victim} is down`);
  return victim;
}

export async function mixedLoad(
  target: Target,
  options: BenchOptions,
  rate: number,
  seconds: number,
) {
  return new OpenLoop({
    leader: await target.leader(),
    connections: options.connections,
    sessions: MIXED_SESSIONS,
    names: NAMES_DEFAULT,
    sessionTtlMs: sessionTtlMs(seconds),
    acquiresPerSecond: rate / MIXED_KINDS,
    renewalsPerSecond: rate / MIXED_KINDS,
    held: HELD,
    churning: MIXED_CLIENTS,
  });
}

function leaseCheck(load: OpenLoop): Check {
  return {
    name: 'leases',
    isKept: load.lost === 0,
    detail: `${HELD} held all the time, ${load.lost} lost`,
  };
}

function renewals(load: OpenLoop, seconds: number) {
  const { meter } = load;
  const inWindow = meter.latencyOf(CommandKind.Renew).count;
  return {
    leases: HELD,
    sessions: MIXED_SESSIONS,
    acknowledged: meter.answered[CommandKind.Renew],
    per_second: Math.round(inWindow / seconds),
    lost_leases: load.lost,
  };
}

export async function runMixed(target: Target, options: BenchOptions): Promise<Measured> {
  const rate = options.rate ?? MIXED_RATE;
  const down = await endReplica(target);
  const load = await mixedLoad(target, options, rate, options.durationS);
  const window = await runLoad(target, load, options.durationS, options.profile);
  return {
    ...plain(window, {
      replica_down: down,
      acquire_p99_ms: acquireP99(load.meter),
      renewals: renewals(load, window.seconds),
    }),
    checks: [leaseCheck(load), scheduleCheck(window, rate)],
  };
}

const CALM_S = 10;
const RECOVERY_S_MAX = 5;
/**
 * Tail latency has recovered when it is within this factor of the median second before the burst.
 */
const BACK_FACTOR = 2;
/** … or below this floor, since latency varies even on an idle machine. */
const BACK_MS_MIN = 20;

function medianP99(rows: readonly { readonly p99Ms: number }[]): number {
  const sorted = rows.map((row) => row.p99Ms).sort((left, right) => left - right);
  return sorted[Math.floor(sorted.length / 2)] ?? 0;
}

export async function runBurst(target: Target, options: BenchOptions): Promise<Measured> {
  const rate = options.rate ?? 1;
  const down = await endReplica(target);
  const wholeS = options.durationS + 2 * CALM_S;
  const load = await mixedLoad(target, options, MIXED_RATE, wholeS);
  await load.open();
  load.start();
  await warmUp(target, WARM_UP_MS, options.profile);
  let calmRows = 0;
  let burstRows = 0;
  const window = await record(target, load, wholeS, options.profile, async () => {
    await sleep(CALM_S * MS_PER_S);
    calmRows = load.meter.seconds.length;
    say(`burst: ${rate}/s from now on`);
    load.setLoad(rate / MIXED_RATE);
    await sleep(options.durationS * MS_PER_S);
    burstRows = load.meter.seconds.length;
    say(`burst: back to ${MIXED_RATE}/s`);
    load.setLoad(1);
    await sleep(CALM_S * MS_PER_S);
  });
  await load.stop();
  await load.close();
  const { seconds } = load.meter;
  const calmMs = medianP99(seconds.slice(0, calmRows));
  const limitMs = Math.max(BACK_MS_MIN, calmMs * BACK_FACTOR);
  const after = seconds.slice(burstRows);
  const lastBad = after.findLastIndex((row) => row.p99Ms > limitMs);
  const during = seconds.slice(calmRows + 1, burstRows);
  const burstOps = during.reduce((sum, row) => sum + row.ops, 0);
  const extra = {
    replica_down: down,
    burst: {
      rate,
      ops_per_second: Math.round(burstOps / Math.max(1, during.length)),
      p99_ms_before: calmMs,
      p99_ms_during: medianP99(during),
      p99_back_after_s: lastBad + 1,
      p99_back_limit_ms: limitMs,
      refusals: load.meter.refusals,
    },
    renewals: renewals(load, window.seconds),
    seconds,
  };
  const back: Check = {
    name: 'p99 back',
    // A slow recovery is a result. Discarding such runs would report only the good ones.
    isKept: lastBad + 1 <= RECOVERY_S_MAX ? true : null,
    detail: `${lastBad + 1} s after the burst, to ${limitMs.toFixed(1)} ms or less`,
  };
  return { ...plain(window, extra), checks: [leaseCheck(load), back] };
}
