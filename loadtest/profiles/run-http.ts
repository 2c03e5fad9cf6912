/**
 * The profiles that autocannon drives. `http` asks the leader, in sessions. `http-fleet` spreads
 * callers without sessions over all nodes, as a load balancer would.
 */
import { defaultSettings } from '../../src/schema/settings.js';
import type { Target } from '../cluster/target.js';
import type { Check } from '../cluster/verdict.js';
import { type OpenCaller, plainCaller, sessionCaller } from '../loads/http-callers.js';
import { HttpLoad } from '../loads/http-load.js';
import { sessionTtlMs } from '../loads/load.js';
import { runLoad } from '../meters/window.js';
import type { BenchOptions } from '../options.js';
import type { Run } from './run.js';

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

export async function runHttp(target: Target, options: BenchOptions): Promise<Run> {
  const { cluster } = target;
  if (cluster === null) throw new Error('only nodes that were started here have known HTTP ports');
  const { profile, connections, durationS } = options;
  const isSpread = profile === 'http-fleet';
  const nodeIds = isSpread ? cluster.nodeIds : [(await target.leader()).nodeId];
  const hosts = nodeIds.map((id) => new URL(cluster.httpUrl(id)).host);
  const inSession: OpenCaller = (host, meter) =>
    sessionCaller(host, meter, sessionTtlMs(durationS));
  const load = new HttpLoad(hosts, connections, isSpread ? plainCaller : inSession);
  const window = await runLoad(target, load, durationS, profile);
  const detail = `autocannon counted ${load.faults} errors, time-outs, resets, other statuses`;
  return {
    window,
    meters: [load.meter],
    extra: { http: { node: isSpread ? 'all' : 'leader', connections, pipelining: 1 } },
    checks: [{ name: 'statuses', isKept: load.faults === 0, detail }, retentionCheck(options)],
    isRepeating: true,
    shape: { inflight: connections },
  };
}
