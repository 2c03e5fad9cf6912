/** Rolling upgrades to the newest feature level, from levels 3, 5 and 6. */
import path from 'node:path';
import t, { type Test } from 'tap';
import { type Client, connect } from '../../../src/client/index.js';
import { FEATURE_LEVEL_MAX } from '../../../src/schema/commands.js';
import { readIdentity } from '../../../src/storage/scrub/state-check.js';
import { runInProcess } from '../../cluster/harness/cli-in-process.js';
import { Cluster } from '../../cluster/harness/cluster.js';
import {
  json,
  memberArguments,
  scratch,
  startRestored,
} from '../../cluster/harness/restored-cluster.js';
import { waitFor } from '../../cluster/harness/wait-for.js';
import {
  buildOldCommit,
  LEVEL_5_COMMIT,
  LEVEL_6_COMMIT,
  testWithOldBuild,
  VERSION_0_1_COMMIT,
} from '../../model/older-build.js';
import { matchExactly } from '../../repo/match-exactly.js';
import { compiledFile } from '../../repo/paths.js';

const LONG = { ttlMs: 600_000 };
const WAIT = { ...LONG, waitMs: 600_000 };
const PERMITS = { mode: 'semaphore', capacity: 3, permits: 2 } as const;
const WHY = { actor: 'test', reason: 'upgrade' };
const NEWEST = Array(3).fill(FEATURE_LEVEL_MAX).join();
const DELAYED = { ...LONG, lockDelayMs: 600_000 };

t.setTimeout(0);

async function lead(cluster: Cluster, nodeId: number): Promise<void> {
  await waitFor(`node ${nodeId} to lead`, async () => {
    if ((await cluster.leader()) === nodeId) return true;
    await runInProcess(['transfer', String(nodeId)], cluster.endpointList);
    return false;
  });
}

/** One use of each primitive. In this order they leave a record of every kind. */
function primitives(client: Client): Record<string, () => Promise<unknown>> {
  return {
    shared: () => client.acquire('read', { ...LONG, mode: 'shared' }),
    semaphore: () => client.acquire('pool', { ...LONG, ...PERMITS }),
    set: () => client.acquireAll(['set/1', 'set/2'], LONG),
    owner: () => client.acquire('owned', { ...LONG, owner: 'me' }),
    'lock delay': () => client.acquire('delayed', { ...LONG, lockDelayMs: 5_000 }),
    'maximum hold': () => client.acquire('limited', { ...LONG, holdMsMax: 600_000 }),
    'minimum hold': async () => (await client.acquire('kept', { holdMsMin: 600_000 })).release(),
    policy: () => client.policies.set('short/', { ttlMsMax: 5_000 }, WHY),
  };
}

async function checkBackup(t: Test, cluster: Cluster, client: Client): Promise<void> {
  const waiting = client.acquireAll(['free', 'set/2'], { ...WAIT, askYield: true });
  waiting.catch(() => undefined);
  await waitFor('the set to wait', async () => (await client.get('free')).waiters === 1);
  const above = (await client.acquire('last', LONG)).token;
  const directory = scratch(t);
  const [from, to] = [path.join(directory, 'backup'), path.join(directory, 'restored')];
  await json('backup', '--to', from, '--endpoints', cluster.endpointList);
  await json('verify', '--backup', from);
  await json('restore', '--from', from, '--to', to, '--grace', '1s', ...memberArguments(1));
  const copy = await startRestored(t, 1, () => path.join(to, 'node-1'));
  await using second = await connect({ endpoints: copy.endpoints, deadlineMs: 60_000 });
  const all = await second.acquireAll(['read', 'pool', 'set/1', 'set/2', 'kept', 'free'], WAIT);
  t.ok(all.token > above, 'a restore frees every lock, and tokens go on');
  await t.rejects(second.acquire('short/job', LONG), { code: 'BAD_REQUEST' }, 'the policy stays');
}

async function checkRefusals(t: Test, client: Client, nodeId: number): Promise<void> {
  const code = nodeId > 1 ? /^UNSUPPORTED_VERSION$/ : /^(UNSUPPORTED_VERSION|BAD_REQUEST)$/;
  for (const [name, use] of Object.entries(primitives(client))) {
    await t.rejects(use(), { code }, `${name}, with ${nodeId - 1} new nodes`);
  }
}

/** Conversions do without their token, and no end skips the lock delay. */
async function checkLevel6(t: Test, cluster: Cluster, client: Client, nodeId: number) {
  const lease = await client.acquire(`given/${nodeId}`, DELAYED);
  await lease.downgrade();
  const { status } = await runInProcess(['lease', 'upgrade', lease.leaseId], cluster.endpointList);
  t.equal(status, 0);
  await t.rejects(lease.release({ unfinished: true }), { code: 'UNSUPPORTED_VERSION' });
  const session = await client.openSession(LONG);
  await client.acquire(`closed/${nodeId}`, { ...DELAYED, session });
  await session.close(60_000);
  for (const name of ['given', 'closed'])
    t.equal(await client.tryAcquire(`${name}/${nodeId}`), null);
}

async function upgrade(t: Test, commit: string, level: number): Promise<void> {
  const oldProgram = path.join(buildOldCommit('whole', commit), 'src/cli/main.js');
  const upgraded = new Set<number>();
  const cluster = await Cluster.start({
    test: t,
    nodes: 3,
    hasBallast: true, // version 0.1.0 has no --no-ballast
    hasHttp: false, // its HTTP server does not run on Node 24
    nodeProgram: (nodeId) => (upgraded.has(nodeId) ? compiledFile('src/cli/main.ts') : oldProgram),
  });
  const levels = async () => `${(await cluster.settled()).map((each) => each.featureLevel)}`;
  await waitFor('the old level', async () => (await levels()) === `${level},${level},${level}`);
  await using client = await connect({ endpoints: cluster.endpoints, deadlineMs: 60_000 });
  const session = await client.openSession(LONG);
  const held = await client.acquire('old', { session });
  const alone = await client.acquire('alone', { ...LONG, session: null });
  const waiter = client.acquire('old', { ...WAIT, session });
  await waitFor('the waiter', async () => (await client.get('old')).waiters === 1);

  t.comment('old and mixed clusters have one digest, keep their level and refuse what is new');
  for (const nodeId of cluster.nodeIds) {
    if (nodeId > 1) await lead(cluster, 1);
    await (level < 6 ? checkRefusals(t, client, nodeId) : checkLevel6(t, cluster, client, nodeId));
    await (await client.acquireInOrder(['order/1', 'order/2'], LONG)).release();
    t.equal(await levels(), `${level},${level},${level}`);
    t.equal(await cluster.terminate(nodeId), 'status 0');
    upgraded.add(nodeId);
    await cluster.restart(nodeId);
  }

  t.comment('the level rises with the last node');
  await waitFor('the newest level', async () => (await levels()) === NEWEST);
  for (const use of Object.values(primitives(client))) await use();
  matchExactly(t, await client.get('pool'), { capacity: 3, permitsTaken: 2 });
  matchExactly(t, await client.get('kept'), { holder: null, delay: 'hold_ms_min' });
  t.equal((await client.get('old')).holder?.token, held.token, 'the old lease is still held');
  await (await client.acquire('cut', DELAYED)).release({ unfinished: true });
  t.equal((await client.get('cut')).delay, 'lock_delay');
  await alone.downgrade();
  await client.acquire('alone', { ...LONG, mode: 'shared', waitMs: 0 });
  await held.release();
  t.ok((await waiter).token > alone.token, 'the old waiter is granted');
  await checkBackup(t, cluster, client);
  t.equal(await levels(), NEWEST);

  t.comment('the older build refuses the newest level');
  await client.close();
  await waitFor('the tail', () => readIdentity(cluster.dataDirectory(3)).state?.hasTail === true);
  await cluster.terminate(3);
  upgraded.delete(3);
  cluster.launchOnly(3);
  t.equal(await cluster.ended(3), 'status 74');
  t.match(cluster.output(3), 'the record has format 3, wanted 1');
  upgraded.add(3);
  await cluster.restart(3);
  t.equal(await levels(), NEWEST, 'the new build still runs on that directory');
}

testWithOldBuild(t, 'from version 0.1.0', (t) => upgrade(t, VERSION_0_1_COMMIT, 3));
testWithOldBuild(t, 'from feature level 5', (t) => upgrade(t, LEVEL_5_COMMIT, 5));
testWithOldBuild(t, 'from feature level 6', (t) => upgrade(t, LEVEL_6_COMMIT, 6));
