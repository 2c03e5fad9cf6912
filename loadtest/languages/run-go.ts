/** The profile `go`: the Go client of a build on its nodes, so that two builds can be compared. */
import { formatEndpoint } from '../../src/wire/client/transport.js';
import { readBatches } from '../../test/cluster/harness/batch-counts.js';
import type { Cluster } from '../../test/cluster/harness/cluster.js';
import { projectRoot } from '../../test/repo/paths.js';
import type { Target } from '../cluster/target.js';
import { LEASE_TTL_MS } from '../loads/load.js';
import { sampleOf } from '../meters/sample.js';
import { runLoad, runUnrecorded, WARM_UP_MS, type Window } from '../meters/window.js';
import type { BenchOptions } from '../options.js';
import { inTurn, type Measured, plain, type Round } from '../profiles/run.js';
import { GO_CASES } from './plan.js';
import { goWorkerOf } from './programs.js';
import { type Work, WorkerLoad } from './worker-load.js';

type Case = Pick<Work, 'title' | 'callers' | 'isContended'> & { readonly key: string };

const WORKER_WARM_UP_MS = 1_000;

/** The HTTP addresses, with the leader's first. */
export async function urlsFromLeader(target: Target): Promise<string[]> {
  const all = target.httpEndpoints.map((endpoint) => `http://${formatEndpoint(endpoint)}`);
  const leaderAt = (await target.leader()).nodeId - 1;
  return [...all.slice(leaderAt), ...all.slice(0, leaderAt)];
}

export async function runGo(
  target: Target,
  options: BenchOptions,
  round: Round,
): Promise<Measured> {
  const worker = await goWorkerOf(round.build?.directory ?? projectRoot);
  const command = ['env', `WORKER_SEQUENCES=${options.hasSequences}`, worker];
  const endpoints = await urlsFromLeader(target);
  const counted = () => readBatches(target.cluster as Cluster);
  const loadOf = (each: Case): WorkerLoad =>
    new WorkerLoad({ ...each, command, endpoints, ttlS: LEASE_TTL_MS / 1_000 });
  const callers = options.inflight ?? 0;
  const cases: readonly Case[] =
    callers > 0 ? [{ key: 'chosen', title: `${callers} callers`, callers }] : GO_CASES;
  const main = cases[0] as Case;
  const meters = [await runUnrecorded(target, loadOf(main), WARM_UP_MS, 'new nodes')];
  const windows = new Map<Case, Window>();
  const go: Record<string, unknown> = {};
  for (const each of inTurn(cases, round.index)) {
    const [load, before] = [loadOf(each), await counted()];
    const window = await runLoad(target, load, options.durationS, each.title, WORKER_WARM_UP_MS);
    const after = await counted();
    const items = after.items - before.items;
    const batchSize = items / Math.max(1, after.batches - before.batches);
    go[each.key] = {
      ...sampleOf(window),
      items_per_batch: batchSize,
      sequences: after.sequences - before.sequences,
    };
    meters.push(load.meter);
    windows.set(each, window);
  }
  const latencies = new Map([...windows].map(([{ title }, { meter }]) => [title, meter.total()]));
  const shape = { connections: main.callers, inflight: main.callers };
  return {
    ...plain(windows.get(main) as Window, { go }),
    meters,
    shape,
    latencies,
    isRepeating: true,
  };
}
