/** The scenes that put a load on the cluster, most of them from the benchmark's own host. */
import { MS_PER_S } from '../../src/collections/units.js';
import { OWN_HOST } from '../../test/chaos/namespaces.js';
import { projectRoot } from '../../test/repo/paths.js';
import type { Target } from '../cluster/target.js';
import { MANY_CALLERS } from '../languages/plan.js';
import { goWorkerOf } from '../languages/programs.js';
import { WorkerLoad } from '../languages/worker-load.js';
import { LibraryLoad } from '../library/library-load.js';
import { LEASE_TTL_MS } from '../loads/load.js';
import type { Meter } from '../meters/meter.js';
import { runLoad, sleep, warmUp, warmUpMsFor } from '../meters/window.js';
import type { BenchOptions } from '../options.js';
import { PROFILES, type ProfileDefaults } from '../profiles/presets.js';
import { MIXED_RATE, mixedLoad } from '../profiles/run-mixed.js';
import type { OtherBuild } from '../rounds/other-build.js';
import type { Network } from './network.js';
import { CLIENT_HOSTS, cut, HOSTS, REGIONS, SERVERS } from './plan.js';
import { HoldfastService } from './services.js';
import type { Figures } from './timeline.js';

const STALL_MS = 250;
const STALL_EVERY_MS = 2_000;
export const INTERVIEW = PROFILES['interview'] as ProfileDefaults;

/** Suspends the leader again and again, under shipped clients with one request in flight each. */
export async function runStalls(
  network: Network,
  target: Target,
  { connections, durationS }: BenchOptions,
  build: OtherBuild | null,
): Promise<Figures> {
  const service = new HoldfastService(target);
  // With the leader first, no client needs a second handshake to connect.
  const at = (await service.leader()).nodeId - 1;
  const endpoints = [...target.endpoints.slice(at), ...target.endpoints.slice(0, at)];
  const nodes = { endpoints, secured: target.secured };
  const load = LibraryLoad.holdfast(nodes, connections, false, build, connections);
  await load.open();
  load.start();
  await warmUp(target, warmUpMsFor(durationS), 'leader-stalls');
  const stalls = Math.ceil((durationS * MS_PER_S) / STALL_EVERY_MS);
  const first = await service.leader();
  let leader = first;
  let dials = 0;
  const beganMs = performance.now();
  load.meter.isRecording = true;
  for (let stall = 0; stall < stalls; stall += 1) {
    const before = await network.traffic();
    process.kill(service.pid(leader.nodeId), 'SIGSTOP');
    await sleep(STALL_MS);
    process.kill(service.pid(leader.nodeId), 'SIGCONT');
    await sleep(STALL_EVERY_MS - STALL_MS);
    dials += (await network.traffic()).since(before).dials(OWN_HOST, SERVERS);
    leader = await service.leader();
  }
  load.meter.isRecording = false;
  const seconds = (performance.now() - beganMs) / MS_PER_S;
  await load.stop();
  await load.close();
  return { ...figuresOf(load.meter, seconds), stalls, dials, elections: leader.term - first.term };
}

/** The load of the profile `interview`, while two followers reach no other node. */
export async function runInterview(
  network: Network,
  target: Target,
  options: BenchOptions,
): Promise<Figures> {
  const { durationS } = options;
  const { nodeId } = await target.leader();
  await network.set(cut(SERVERS.filter((each) => each !== nodeId).slice(0, 2), HOSTS));
  const shape = { ...options, connections: INTERVIEW.connections };
  const load = await mixedLoad(target, shape, MIXED_RATE, durationS);
  const window = await target.watch.whileLed(() => runLoad(target, load, durationS, 'interview'));
  await network.heal();
  return { ...figuresOf(load.meter, window.seconds), lost: load.lost };
}

/** Callers of one Go client, each on its own lock, when all round trips take 70 ms. */
export async function runDistantCallers(
  network: Network,
  target: Target,
  { durationS }: BenchOptions,
  build: OtherBuild | null,
): Promise<Map<string, Figures>> {
  const worker = await goWorkerOf(build?.directory ?? projectRoot);
  const command = [...network.namespaces.prefix(CLIENT_HOSTS[0] as number), worker];
  const endpoints = await target.urls();
  const found = new Map<string, Figures>();
  await network.set(REGIONS);
  for (const callers of [MANY_CALLERS, 2]) {
    const title = `go_${callers}`;
    const load = new WorkerLoad({
      title,
      command,
      endpoints,
      callers,
      ttlS: LEASE_TTL_MS / MS_PER_S,
    });
    const { seconds } = await runLoad(target, load, durationS, title);
    found.set(title, figuresOf(load.meter, seconds));
  }
  await network.heal();
  return found;
}

function figuresOf(meter: Meter, seconds: number): Figures {
  const latency = meter.total();
  return {
    ops_per_second: meter.operations / seconds,
    p50_ms: latency.at(50),
    p99_ms: latency.at(99),
    errors: meter.errors + meter.refusals,
  };
}
