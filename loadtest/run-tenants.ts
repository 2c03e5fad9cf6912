/**
 * The `tenants` profile: the latency of a quiet tenant's open loop, on one cluster where it is alone
 * and on one where another tenant sends every command at its most expensive within a quota.
 */

import { once } from 'node:events';
import { Worker } from 'node:worker_threads';
import { connect, type Verb } from '../src/client/index.js';
import type { Cluster } from '../test/cluster/harness/cluster.js';
import { NOISY_PREFIX, NOISY_QUOTA, NOISY_VERBS } from '../test/cluster/security/noisy-tenant.js';
import { NAMES_DEFAULT, sessionTtlMs } from './load.js';
import { CLIENT_COMMANDS } from './log-count.js';
import { Meter } from './meter.js';
import type { NoisyCounts, NoisyOptions } from './noisy-thread.js';
import { OpenLoop } from './open-loop.js';
import type { BenchOptions } from './options.js';
import { inTurn, type Judged, type OnNodes, plain, type Round, type Run } from './run.js';
import { sampleOf } from './sample.js';
import type { Target } from './target.js';
import { runLoad } from './window.js';

const WHY = { actor: 'bench', reason: 'a benchmark' };
const SECURITY = { hasTlsAndAuth: true, hasEncryption: false };
/** The quiet tenant's leases that are renewed, and its callers that acquire and release. */
const HELD = 200;
const CHURNING = 2_000;

async function runQuiet(target: Target, options: BenchOptions, label: string): Promise<Run> {
  const third = (options.rate ?? 0) / 3;
  const load = new OpenLoop({
    leader: await target.leader(),
    connections: options.connections,
    sessions: options.connections,
    names: NAMES_DEFAULT,
    sessionTtlMs: sessionTtlMs(options.durationS),
    acquiresPerSecond: third,
    renewalsPerSecond: third,
    held: HELD,
    churning: CHURNING,
  });
  const window = await runLoad(target, load, options.durationS, label);
  const { refusals } = load.meter;
  const detail = `${refusals} refusals, ${load.lost} leases lost`;
  const check = { name: 'quiet tenant', isKept: refusals + load.lost === 0, detail };
  return { ...plain(window), checks: [check] };
}

/** Starts the noisy tenant. Its quota begins once it holds its locks. */
async function startNoisy(target: Target): Promise<Worker> {
  const cluster = target.cluster as Cluster;
  await using client = await connect({ endpoints: cluster.endpoints, ...cluster.credentials });
  await client.auth.grant('noisy', { verbs: NOISY_VERBS as Verb[], prefix: NOISY_PREFIX }, WHY);
  await client.auth.setPrincipal('noisy', { roles: ['noisy'], tenant: 'noisy' }, WHY);
  const { token } = await client.auth.createToken('noisy', {}, WHY);
  const { nodeId, credentials } = await target.leader();
  const workerData: NoisyOptions = {
    endpoint: cluster.endpoint(nodeId),
    ca: credentials?.ca ?? '',
    token,
  };
  const worker = new Worker(new URL('./noisy-thread.js', import.meta.url), { workerData });
  await once(worker, 'message');
  await client.quotas.set({ scope: 'tenant', subject: 'noisy' }, NOISY_QUOTA, WHY);
  worker.postMessage('start');
  return worker;
}

async function runBeside(target: Target, options: BenchOptions): Promise<Run> {
  const worker = await startNoisy(target);
  const quiet = runQuiet(target, options, 'beside').finally(() => worker.postMessage('stop'));
  const [run, [counts]] = await Promise.all([quiet, once(worker, 'message')]);
  const { rounds, answered, limited } = counts as NoisyCounts;
  const meter = new Meter([]);
  for (const kind of CLIENT_COMMANDS) {
    meter.answered[kind] = answered[kind] ?? 0;
    meter.unlogged[kind] = limited[kind] ?? 0;
  }
  const sum = (all: number[]): number => all.reduce((left, right) => left + right, 0);
  const noisy = { rounds, requests: sum(answered), limited: sum(limited) };
  return { ...run, meters: [...run.meters, meter], extra: { noisy } };
}

export async function tenantsRound(
  options: BenchOptions,
  round: Round,
  measure: OnNodes,
): Promise<Judged> {
  const runAlone = (target: Target): Promise<Run> => runQuiet(target, options, 'alone');
  const results: Judged[] = [];
  for (const runner of inTurn([runAlone, runBeside], round.index)) {
    results.push(await measure(runner, { security: SECURITY }));
  }
  const [alone, beside] = inTurn(results, round.index) as [Judged, Judged];
  const others = [...alone.verdict.checks, ...alone.run.checks].map((check) => {
    return { ...check, name: `alone: ${check.name}` };
  });
  const extra = { ...beside.run.extra, alone: sampleOf(alone.run.window) };
  return { ...beside, run: { ...beside.run, extra, checks: [...beside.run.checks, ...others] } };
}
