/** The nodes and the load of each profile that compares two builds with `--slices`. */
import { HASH_SLOTS } from '../../src/schema/shards/hash-slot.js';
import { Cluster } from '../../test/cluster/harness/cluster.js';
import type { Target } from '../cluster/target.js';
import { LibraryLoad } from '../library/library-load.js';
import { Hot } from '../loads/hot.js';
import { sessionCaller } from '../loads/http-callers.js';
import { connectionsOf, HttpLoad } from '../loads/http-load.js';
import { type Load, sessionTtlMs } from '../loads/load.js';
import type { BenchOptions } from '../options.js';
import type { OtherBuild } from '../rounds/other-build.js';
import type { OnNodes, Runner } from './run.js';
import { closedLoop, warmed } from './run-closed.js';
import { EXTENSION_S_MAX } from './run-node-cpu.js';
import { join } from './run-shards.js';

/** A bound on the time that a round takes, with both slices and the waits after them. */
const ROUND_S_MAX = 60;
const SNAPSHOT_ROUND_S_MAX = 3 * EXTENSION_S_MAX;

/** Makes the nodes the shard main, beside an idle shard of one node of the same build. */
function asShard(runner: Runner, program: string | null | undefined): Runner {
  return async (target, options, round) => {
    const build = program ? { nodeProgram: () => program } : {};
    const second = await Cluster.start({ nodes: 1, hasBallast: false, logLevel: 'warn', ...build });
    try {
      await join([target.cluster as Cluster, second]);
      return await runner(target, options, round);
    } finally {
      await second.close();
    }
  };
}

export function slicedNodes({ profile }: BenchOptions, measure: OnNodes): OnNodes {
  const security = { hasTlsAndAuth: profile === 'security', hasEncryption: false };
  return (runner, choices) => {
    if (profile === 'shards') return measure(asShard(runner, choices?.program), choices);
    return measure(profile === 'hot' ? warmed(runner) : runner, { ...choices, security });
  };
}

/** `build` has the client; null is this checkout. */
export async function slicedLoad(
  target: Target,
  options: BenchOptions,
  build: OtherBuild | null,
): Promise<Load> {
  const { profile, connections } = options;
  const inflight = options.inflight ?? 1;
  const durationS = options.rounds * (profile === 'node-cpu' ? SNAPSHOT_ROUND_S_MAX : ROUND_S_MAX);
  const ttlMs = sessionTtlMs(durationS);
  const leader = await target.leader();
  if (profile === 'client') return LibraryLoad.holdfast(target, inflight, false, build);
  if (profile === 'hot')
    return new Hot({ leader, connections, waiters: inflight, sessionTtlMs: ttlMs });
  if (profile === 'http') {
    const { host } = new URL((target.cluster as Cluster).httpUrl(leader.nodeId));
    const inSession = connectionsOf((_, meter) => sessionCaller(host, meter, ttlMs));
    return new HttpLoad([host], connections, inSession);
  }
  // A move gives the lowest slots first, so main keeps the upper half.
  const firstSlot = profile === 'shards' ? HASH_SLOTS / 2 : 0;
  return closedLoop(target, { connections, inflight, durationS }, 'load', firstSlot);
}
