/**
 * The `tenants` profile: the latency of a quiet tenant's open loop, alone and while another tenant
 * sends every command at its most expensive within a quota.
 */

import { once } from 'node:events';
import { Worker } from 'node:worker_threads';
import { connect, type Verb } from '../../src/client/index.js';
import type { Cluster } from '../../test/cluster/harness/cluster.js';
import {
  NOISY_PREFIX,
  NOISY_QUOTA,
  NOISY_VERBS,
} from '../../test/cluster/security/noisy-tenant.js';
import { CLIENT_COMMANDS } from '../cluster/log-count.js';
import type { Target } from '../cluster/target.js';
import type { Check } from '../cluster/verdict.js';
import { NAMES_DEFAULT, sessionTtlMs } from '../loads/load.js';
import { OpenLoop } from '../loads/open-loop.js';
import { Meter } from '../meters/meter.js';
import { sampleOf } from '../meters/sample.js';
import { runLoad, type Window } from '../meters/window.js';
import type { BenchOptions } from '../options.js';
import type { NoisyCounts, NoisyOptions } from './noisy-thread.js';
import { inTurn, type Judged, type Measured, type OnNodes, plain, type Round } from './run.js';

const WHY = { actor: 'bench', reason: 'a benchmark' };
const SECURITY = { hasTlsAndAuth: true, hasEncryption: false };
/** The quiet tenant's leases that are renewed, and its callers that acquire and release. */
const HELD = 200;
const CHURNING = 2_000;

async function quietLoad(target: Target, options: BenchOptions): Promise<OpenLoop> {
  const third = (options.rate ?? 0) / 3;
  return new OpenLoop({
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
}

/** Prepares the noisy tenant. Its quota begins once it holds its locks. */
async function prepareNoisy(target: Target): Promise<Worker> {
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
  return worker;
}

/** Lets the check of the log account for the noisy tenant's operations. */
function meterOf({ answered, limited }: NoisyCounts): Meter {
  const meter = new Meter([]);
  for (const kind of CLIENT_COMMANDS) {
    meter.answered[kind] = answered[kind] ?? 0;
    meter.unlogged[kind] = limited[kind] ?? 0;
  }
  return meter;
}

async function runTenants(target: Target, options: BenchOptions, round: Round): Promise<Measured> {
  const worker = await prepareNoisy(target);
  const stopped = once(worker, 'message');
  const windows: Window[] = [];
  const checks: Check[] = [];
  for (const side of inTurn(['alone', 'beside'], round.index)) {
    const load = await quietLoad(target, options);
    if (side === 'beside') worker.postMessage('start');
    windows.push(await runLoad(target, load, options.durationS, side));
    const { refusals } = load.meter;
    const detail = `${refusals} refusals, ${load.lost} leases lost`;
    checks.push({ name: `quiet tenant, ${side}`, isKept: refusals + load.lost === 0, detail });
    if (side === 'alone') continue;
    worker.postMessage('stop');
    await stopped;
  }
  const [counts] = (await stopped) as [NoisyCounts];
  const [alone, beside] = inTurn(windows, round.index) as [Window, Window];
  const extra = { alone: sampleOf(alone), noisy: { rounds: counts.rounds } };
  return { ...plain(beside, extra), meters: [alone.meter, beside.meter, meterOf(counts)], checks };
}

export function tenantsRound(
  _options: BenchOptions,
  _round: Round,
  measure: OnNodes,
): Promise<Judged> {
  return measure(runTenants, { security: SECURITY });
}
