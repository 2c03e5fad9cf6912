/** The profile `interview`: held leases, renewals and acquires, with a node down. */
import { CommandKind } from '../../src/schema/commands.js';
import type { Target } from '../cluster/target.js';
import type { Check } from '../cluster/verdict.js';
import { NAMES_DEFAULT, sessionTtlMs } from '../loads/load.js';
import { OpenLoop } from '../loads/open-loop.js';
import { runLoad, say } from '../meters/window.js';
import type { BenchOptions } from '../options.js';
import { acquireP99 } from '../reports/report.js';
import { type Measured, plain } from './run.js';
import { scheduleCheck } from './run-open.js';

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
