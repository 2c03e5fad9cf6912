/** Disks that run full one after the other: leadership goes, new locks wait, what is held stays. */

import { existsSync, mkdirSync, statfsSync, statSync } from 'node:fs';
import path from 'node:path';
import t from 'tap';
import { connect } from '../../../../src/client/index.js';
import { LOG_FREE_BYTES_LOW } from '../../../../src/limits.js';
import { ErrorCode } from '../../../../src/schema/errors.js';
import { ballastFor } from '../../../../src/server/disk/disk-space.js';
import { SmallDisk } from '../../../chaos/small-disk.js';
import { HeldLocks } from '../../../cluster/acceptance/held-locks.js';
import { noteMeasurement } from '../../../cluster/acceptance/measurements.js';
import {
  acquireOperation,
  grantIn,
  releaseOperation,
  renewOperation,
} from '../../../cluster/acceptance/operations.js';
import { isFull } from '../../../cluster/acceptance/size.js';
import { runInProcess } from '../../../cluster/harness/cli-in-process.js';
import { Cluster } from '../../../cluster/harness/cluster.js';
import { LeaderCaller } from '../../../cluster/harness/leader-caller.js';
import { Runbook } from '../../../cluster/harness/runbook.js';
import { waitFor } from '../../../cluster/harness/wait-for.js';
import { matchExactly } from '../../../repo/match-exactly.js';

const MIB = 1 << 20;
const TTL_MS = 3_600_000;
/** The test waits for a background renewal, not for the TTL to pass. */
const OWN_TTL_MS = 15_000;
const HELD = 20;
/** Low, and far from full. */
const LEFT_BYTES = LOG_FREE_BYTES_LOW - 10 * MIB;

const disks = new Map<number, SmallDisk>();
const cluster = await Cluster.start({
  test: t,
  hasBallast: true,
  prepareDirectory: (nodeId, directory) => {
    // What a node prints is elsewhere: it has to say why it cannot go on.
    const data = path.join(directory, 'data');
    mkdirSync(data);
    const disk = SmallDisk.mount(data);
    if (typeof disk === 'string') throw new Error(`a small disk needs root: ${disk}`);
    disks.set(nodeId, disk);
  },
});
// Before the directories are removed: a mount point cannot be.
t.teardown(() => {
  for (const disk of disks.values()) disk.unmount();
});
const client = await connect({ endpoints: cluster.endpoints, deadlineMs: 60_000 });
t.teardown(() => client.close());
const caller = new LeaderCaller(cluster);
t.teardown(() => caller.close());
const held = new HeldLocks();

async function counterOf(nodeId: number, name: string): Promise<number> {
  return (await cluster.status(nodeId)).counters[name] ?? -1;
}

function ballastOf(nodeId: number): number {
  const file = path.join(cluster.dataDirectory(nodeId), 'ballast');
  return existsSync(file) ? statSync(file).size : 0;
}

/** Fills the disk until its node says that it is low, which it does without being asked. */
async function makeLow(nodeId: number): Promise<void> {
  disks.get(nodeId)?.fill(LEFT_BYTES);
  await waitFor(`node ${nodeId} to be low`, async () => {
    return (await counterOf(nodeId, 'disk_low')) === 1;
  });
}

t.test('each node has a ballast as soon as it runs', async (t) => {
  for (const nodeId of cluster.nodeIds) {
    await waitFor('its ballast', () => ballastOf(nodeId) === ballastFor(0));
    t.equal(await counterOf(nodeId, 'disk_low'), 0);
  }
});

t.test('the disk of the leader fills up: another leads, and no lease is lost', async (t) => {
  for (let at = 0; at < HELD; at += 1) {
    const name = `low/${at}`;
    held.note(name, grantIn(await caller.call(acquireOperation(name, name, TTL_MS))));
  }
  const leader = await cluster.leader();
  const filledAtMs = performance.now();
  await makeLow(leader);
  const next = await cluster.leaderOtherThan(leader);
  noteMeasurement(t, 'full to another leader', `${Math.round(performance.now() - filledAtMs)} ms`);
  t.equal(await counterOf(leader, 'low_hand_overs'), 1, `handed over to node ${next}`);
  await waitFor('its ballast to be given back', () => ballastOf(leader) === 0);
  t.equal(cluster.lastEnd(leader), '', 'it runs');
  t.strictSame(await held.missing(client), []);
  const lease = await client.acquire('low/after');
  await lease.release();
});

t.test('three of five are low: nothing new, renew and release pass', async (t) => {
  const own = await client.acquire('low/own', { ttlMs: OWN_TTL_MS });
  const leader = await cluster.leader();
  const roomy: number[] = [];
  for (const nodeId of cluster.nodeIds) {
    if (nodeId !== leader && (await counterOf(nodeId, 'disk_low')) === 0) roomy.push(nodeId);
  }
  for (const nodeId of roomy.slice(0, 2)) await makeLow(nodeId);
  await waitFor('the leader to know', async () => {
    return (await counterOf(await cluster.leader(), 'disks_short')) === 1;
  });

  const reply = await caller.call(acquireOperation('new', 'low/new', TTL_MS));
  t.equal(reply.code, ErrorCode.NoSpace);
  t.equal(reply.retryAfterMs, 1_000);
  // The client retries until its deadline, which has to leave time for one answer.
  if (isFull) {
    const hasty = { deadlineMs: 4_000, session: null };
    await t.rejects(client.acquire('low/new', hasty), { code: 'NO_SPACE', retryable: true });
  }
  const answer = await fetch(`${cluster.httpUrl(leader)}/v1/locks/low%2Fnew/acquire`, {
    method: 'POST',
    headers: { 'content-type': 'application/json', 'idempotency-key': 'new' },
    body: '{}',
  });
  t.equal(answer.status, 503);
  t.equal(answer.headers.get('retry-after'), '1');
  matchExactly(t, await answer.json(), { error: { code: 'NO_SPACE', outcome: 'none' } });

  const [renewed, released] = held.kept;
  if (renewed === undefined || released === undefined) throw new Error('nothing is held');
  t.equal((await caller.call(renewOperation(renewed.leaseId))).code, ErrorCode.Ok);
  released.isReleaseBegun = true;
  t.equal((await caller.call(releaseOperation('end', released.leaseId))).code, ErrorCode.Ok);
  let leftMs = own.remainingMs();
  await waitFor('the client to renew its lease', () => {
    const beforeMs = leftMs;
    leftMs = own.remainingMs();
    return leftMs > beforeMs;
  });
  t.equal(own.state, 'held');
  await own.release();
  t.strictSame(await held.missing(client), []);
});

t.test('the command of the runbook names the disks that are low', async (t) => {
  const { endpointList } = cluster;
  const runbook = new Runbook(t, 'New locks are refused', endpointList);
  const words = runbook.take('status', '--endpoints', endpointList);
  await waitFor('status to name three', async () => {
    return /low on disk space: node \d, \d, \d/.test((await runInProcess(words)).out);
  });
  t.strictSame(
    [...runbook.left, ...new Runbook(t, 'The disk is almost full', endpointList).left],
    [],
  );
});

t.test('a low node that is killed comes back, and says that it is low', async (t) => {
  const low: number[] = [];
  for (const nodeId of cluster.nodeIds) {
    if ((await counterOf(nodeId, 'disk_low')) === 1) low.push(nodeId);
  }
  const [victim = 0] = low;
  t.equal(low.length, 3);
  const before = cluster.output(victim).length;
  await cluster.restart(victim);
  await waitFor('it to say so', () => {
    return cluster.output(victim).slice(before).includes('not enough free space for the ballast');
  });
  t.equal(ballastOf(victim), 0);
});

t.test('space returns, and everything is as before', async (t) => {
  for (const disk of disks.values()) disk.empty();
  await waitFor('a new lock', async () => {
    const reply = await caller.call(acquireOperation('new', 'low/new', TTL_MS));
    return reply.code === ErrorCode.Ok;
  });
  for (const nodeId of cluster.nodeIds) {
    await waitFor('its ballast', () => ballastOf(nodeId) === ballastFor(0));
    await waitFor('room', async () => (await counterOf(nodeId, 'disk_low')) === 0);
  }
  t.strictSame(await held.missing(client), []);
  t.equal(new Set((await cluster.settled(60_000)).map(({ digest }) => digest)).size, 1);
});

t.test('a disk without a byte left is started from, by its ballast', async (t) => {
  const leader = await cluster.leader();
  const victim = cluster.nodeIds.find((nodeId) => nodeId !== leader) ?? 0;
  await cluster.kill(victim);
  disks.get(victim)?.fill(0);
  t.equal(statfsSync(cluster.dataDirectory(victim)).bavail, 0);
  t.equal(ballastOf(victim), ballastFor(0), 'what its last life has left');
  await cluster.restart(victim);
  t.equal(ballastOf(victim), 0);
  await waitFor('it to be low', async () => (await counterOf(victim, 'disk_low')) === 1);
  t.equal((await cluster.settled(60_000)).length, 5, 'it is a full member');
  t.strictSame(await held.missing(client), []);
});
