/**
 * For each profile, which loads run in which order and what is reported. A run has exclusive use of
 * its cluster.
 */
import { CommandKind } from '../../src/schema/commands.js';
import { Expiry } from '../loads/expiry.js';
import { Failover } from '../loads/failover.js';
import { Hot } from '../loads/hot.js';
import { Latency } from '../meters/latency.js';
import { NAMES_DEFAULT, sessionTtlMs } from '../loads/load.js';
import { OpenLoop } from '../loads/open-loop.js';
import { type BenchOptions, RECOVERY_S_MAX } from '../options.js';
import { acquireP99 } from '../reports/report.js';
import { plain, type Run, type Runner } from './run.js';
import { runClient, runFleet } from './run-client.js';
import { closedLoop, runClosed, warmed } from './run-closed.js';
import { runConnections } from './run-connections.js';
import { runFanOut } from './run-fan-out.js';
import { runHttp } from './run-http.js';
import { runIdle } from './run-idle.js';
import { runOpen, scheduleCheck } from './run-open.js';
import { runSnapshot } from './run-snapshot.js';
import type { Target } from '../cluster/target.js';
import type { Check } from '../cluster/verdict.js';
import { record, runLoad, say, sleep, WARM_UP_MS, type Window, warmUp } from '../meters/window.js';
import { ZipfLoad } from '../loads/zipf.js';

const MS_PER_S = 1_000;

const HELD = 20_000;
const MIXED_SESSIONS = 400;
const MIXED_CLIENTS = 16_384;
/** Acquires, releases and renewals each are a third of the mixed workload's rate. */
const MIXED_KINDS = 3;
const MIXED_RATE = 6_000;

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

async function mixedLoad(target: Target, options: BenchOptions, rate: number, seconds: number) {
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

async function runMixed(target: Target, options: BenchOptions): Promise<Run> {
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

async function runBurst(target: Target, options: BenchOptions): Promise<Run> {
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
    // A slow recovery misses a target. Discarding such runs would publish only the good ones.
    isKept: lastBad + 1 <= RECOVERY_S_MAX ? true : null,
    detail: `${lastBad + 1} s after the burst, to ${limitMs.toFixed(1)} ms or less`,
  };
  return { ...plain(window, extra), checks: [leaseCheck(load), back] };
}

const ZIPF_PARKED = 16_384;

async function runZipf(target: Target, options: BenchOptions): Promise<Run> {
  const sliceS = options.durationS / 2;
  const slices: Window[] = [];
  const headline = async (stem: string): Promise<void> => {
    const load = await closedLoop(target, options, stem);
    slices.push(await runLoad(target, load, sliceS, 'headline'));
  };
  await headline('before');
  const load = new ZipfLoad({
    leader: await target.leader(),
    connections: options.connections,
    inflight: options.inflight ?? 1,
    parked: ZIPF_PARKED,
    names: NAMES_DEFAULT,
    sessionTtlMs: sessionTtlMs(options.durationS),
  });
  const window = await runLoad(target, load, options.durationS, 'zipf');
  await headline('after');
  const rates = slices.map((slice) => slice.ops / slice.seconds);
  const beside = rates.reduce((sum, rate) => sum + rate, 0) / rates.length;
  return {
    ...plain(window, {
      headline_ops_per_second: rates.map(Math.round),
      ratio_to_headline: Number((window.ops / window.seconds / beside).toFixed(3)),
      waits_timed_out: load.meter.refusals,
      waiting_most: load.parkedMost,
    }),
    meters: [...slices.map((slice) => slice.meter), load.meter],
  };
}

async function runHot(target: Target, options: BenchOptions): Promise<Run> {
  const waiters = options.inflight ?? 1;
  const load = new Hot({
    leader: await target.leader(),
    connections: options.connections,
    waiters,
    sessionTtlMs: sessionTtlMs(options.durationS),
  });
  const window = await runLoad(target, load, options.durationS, options.profile);
  return plain(window, {
    waiters,
    hand_overs_per_second: Math.round(load.handOvers / window.seconds),
  });
}

/** The load beside the expiring leases is measured alone for this long first. */
const QUIET_S = 5;
/** … and the nodes' counters are read this long before the first deadline, since that is slow. */
const BEFORE_WINDOW_MS = 1_500;
const SAMPLE_EVERY = 50;
/** The first expiry in the life of a node runs in code that is not compiled yet. */
const WARM_UP_LEASES = 20_000;

async function takeExpiring(
  target: Target,
  options: BenchOptions,
  leases: number,
): Promise<Expiry> {
  const expiry = new Expiry({
    leader: await target.leader(),
    connections: options.connections,
    leases,
    sampleEvery: SAMPLE_EVERY,
    sessionTtlMs: sessionTtlMs(options.durationS),
  });
  say(`taking ${leases} leases`);
  await expiry.open();
  return expiry;
}

async function runExpiry(target: Target, options: BenchOptions): Promise<Run> {
  const beside = await closedLoop(target, options, 'beside');
  await beside.open();
  beside.start();
  await warmUp(target, WARM_UP_MS, 'closed loop');
  const scenarioRun = await takeExpiring(target, options, Math.min(options.leases, WARM_UP_LEASES));
  await scenarioRun.freed();
  await scenarioRun.close();
  await record(target, beside, QUIET_S, 'alone ');
  const alone = beside.meter.total();
  const expiry = await takeExpiring(target, options, options.leases);
  await sleep(Math.max(0, expiry.untilWindowMs - BEFORE_WINDOW_MS));
  beside.meter.restart();
  let isWatchedWhole = false;
  const window = await record(target, beside, 0, 'expiry', async () => {
    isWatchedWhole = expiry.untilWindowMs > 0;
    await expiry.freed();
    await sleep(MS_PER_S);
  });
  await beside.stop();
  await expiry.close();
  await beside.close();
  const freedMs = expiry.freedMs - expiry.lastDeadlineMs;
  const granted = `${expiry.lateness.count} of ${expiry.waiterCount} granted`;
  return {
    window,
    meters: [beside.meter, scenarioRun.meter, expiry.meter],
    extra: {
      expiry: {
        leases: options.leases,
        is_watched_whole: isWatchedWhole,
        within_one_second: expiry.inWindow,
        waiters: expiry.waiterCount,
        window_ms: expiry.lastDeadlineMs - expiry.firstDeadlineMs,
        last_freed_late_ms: freedMs,
        lateness_ms: expiry.lateness.summarize(),
        others_p99_ms_alone: alone.at(99),
        others_p99_ms: beside.meter.total().at(99),
      },
    },
    checks: [
      {
        name: 'freed',
        isKept: expiry.freedMs > 0 && expiry.lateness.count === expiry.waiterCount,
        detail: `${granted}, the last ${freedMs} ms late`,
      },
    ],
    isRepeating: false,
  };
}

const FAILOVER_STEADY_MS = 1_500;
const FAILOVER_MS_MAX = 30_000;
const FAILOVER_SETTLE_MS = 1_000;

async function runFailover(target: Target, options: BenchOptions): Promise<Run> {
  const { cluster } = target;
  if (cluster === null) throw new Error('failover kills nodes: it wants a cluster of its own');
  const load = new Failover(target.endpoints, options.inflight ?? 1);
  load.start();
  await warmUp(target, WARM_UP_MS, options.profile);
  const gaps = new Latency();
  const each: number[] = [];
  const handle = {
    meter: load.meter,
    get bytes() {
      return load.bytes;
    },
    open: () => Promise.resolve(),
    start: () => undefined,
    stop: () => load.stop(FAILOVER_MS_MAX),
    close: () => Promise.resolve(),
  };
  const untilMs = performance.now() + options.durationS * MS_PER_S;
  const window = await record(target, handle, options.durationS, options.profile, async () => {
    while (performance.now() < untilMs) {
      const gapMs = await failOnce(target, load);
      gaps.record(gapMs);
      each.push(Math.round(gapMs));
    }
  });
  await load.stop(FAILOVER_MS_MAX);
  return {
    // Processes and connections were restarted, so their counters do not cover the window.
    window: { ...window, leader: null, followers: null, peerBytes: null },
    meters: [load.meter],
    extra: {
      failover_ms: { count: gaps.count, p50: gaps.at(50), p99: gaps.at(99), max: gaps.maxMs },
      failovers_ms: each,
      answered_from_a_stored_result: load.repeats,
    },
    checks: [],
    isRepeating: true,
  };
}

/** Kills the leader, waits until others serve, starts it again. Returns the gap in ms. */
async function failOnce(target: Target, load: Failover): Promise<number> {
  const { cluster } = target;
  if (cluster === null) return 0;
  await sleep(FAILOVER_STEADY_MS);
  const leader = await cluster.leader();
  load.watch();
  const before = load.acknowledged;
  await cluster.kill(leader);
  const killedMs = performance.now();
  const isServed = (): boolean => load.acknowledged > before && load.sinceLastAckMs() < 100;
  // The first replies after the kill may have been in flight already, so keep measuring.
  while (performance.now() - killedMs < FAILOVER_SETTLE_MS || !isServed()) {
    await sleep(5);
    if (performance.now() - killedMs > FAILOVER_MS_MAX) throw new Error('nobody serves');
  }
  const gapMs = load.longestGapMs();
  say(`node ${leader} killed: ${gapMs.toFixed(0)} ms without an acknowledged operation`);
  await cluster.restart(leader);
  return gapMs;
}

export const RUNNERS: Readonly<Record<string, Runner>> = {
  headline: runClosed,
  client: runClient,
  saturated: runClosed,
  'inflight-1024': runClosed,
  latency: warmed(runClosed),
  unpipelined: warmed(runClosed),
  connections: runConnections,
  fleet: runFleet,
  idle: runIdle,
  'open-loop': runOpen,
  interview: runMixed,
  burst: runBurst,
  zipf: runZipf,
  hot: warmed(runHot),
  expiry: runExpiry,
  failover: runFailover,
  snapshot: runSnapshot,
  http: runHttp,
  'http-fleet': runHttp,
  'watch-fanout': runFanOut,
};
