/** The `failover` profile: the outage around each of many kills of the leader. */
import type { Target } from '../cluster/target.js';
import { Failover } from '../loads/failover.js';
import { Latency } from '../meters/latency.js';
import { record, say, sleep, WARM_UP_MS, warmUp } from '../meters/window.js';
import type { BenchOptions } from '../options.js';
import type { Measured } from './run.js';

const MS_PER_S = 1_000;
const FAILOVER_STEADY_MS = 1_500;
const FAILOVER_MS_MAX = 30_000;
const FAILOVER_SETTLE_MS = 1_000;

export async function runFailover(target: Target, options: BenchOptions): Promise<Measured> {
  const { cluster } = target;
  if (cluster === null) throw new Error('failover kills nodes: it wants a cluster of its own');
  const load = new Failover(target.endpoints, options.inflight ?? 1);
  load.start();
  await warmUp(target, WARM_UP_MS, options.profile);
  target.watch.expectsElections = true;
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
