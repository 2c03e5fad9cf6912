/** A restored cluster and the one that it replaces never both grant, once they have met. */
import fs from 'node:fs';
import path from 'node:path';
import t from 'tap';
import { Caller } from '../../../src/views/restore-status.js';
import { matchExactly } from '../../repo/match-exactly.js';
import { runInProcess } from '../harness/cli-in-process.js';
import { CLUSTER_START_MS_MAX, Cluster } from '../harness/cluster.js';
import { json, memberArguments, scratch } from '../harness/restored-cluster.js';
import { waitFor } from '../harness/wait-for.js';
import { Sharded } from '../shards/sharded.js';

const directory = scratch(t);
const at = (...names: string[]) => path.join(directory, ...names);
const PATIENT = ['--timeout', '60s'];

/** Restores a cluster of one node at the addresses of a node that is down, and starts it there. */
async function restoreAt(cluster: Cluster, nodeId: number, backup: string): Promise<void> {
  const peers = ['--peers', `${nodeId}=${cluster.peerEndpoint(nodeId)}`];
  const clients = ['--clients', `${nodeId}=${cluster.endpoint(nodeId)}`];
  await json('restore', '--from', at(backup), '--to', at(`${backup}-new`), ...peers, ...clients);
  fs.rmSync(cluster.dataDirectory(nodeId), { recursive: true });
  fs.renameSync(at(`${backup}-new`, `node-${nodeId}`), cluster.dataDirectory(nodeId));
}

t.test('old nodes stop when they meet it, unless it is a rehearsal beside them', async (t) => {
  const flags: string[] = [];
  const cluster = await Cluster.start({ test: t, nodes: 3, nodeArguments: () => flags });
  const run = (...words: string[]) => runInProcess([...words, ...PATIENT], cluster.endpoint(1));
  const grants = async (nodeId: number) =>
    (await runInProcess(['lock', 'job', ...PATIENT, '--', 'true'], cluster.endpoint(nodeId)))
      .status === 0;
  await json('backup', '--to', at('a'), '--endpoints', cluster.endpointList);
  const elsewhere = ['restore', '--from', at('a'), ...memberArguments(1), '--to'];
  const beside = await runInProcess([...elsewhere, at('copy')]);
  matchExactly(t, beside, { status: 1, err: /a node of the old cluster answers at/ });
  const inPlace = [...elsewhere, at('copy'), '--copy', '--peers', `1=${cluster.peerEndpoint(1)}`];
  matchExactly(t, await runInProcess(inPlace), { status: 1, err: /addresses of its own/ });
  t.equal((await runInProcess([...elsewhere, at('copy'), '--copy'])).status, 0);

  t.comment('a rehearsal without --copy, at the address of a member that is down');
  for (const nodeId of cluster.nodeIds) await cluster.kill(nodeId);
  await restoreAt(cluster, 1, 'a');
  for (const nodeId of [2, 3]) await cluster.restart(nodeId);
  t.ok((await grants(2)) && (await grants(3)));
  await cluster.restart(1);
  const callerAt1 = async () => (await cluster.status(1)).counters['restore_caller'];
  await waitFor('the calls of production', async () => (await callerAt1()) === Caller.Node);
  const STILL = { status: 1, err: /nodes of the old cluster still run/ };
  matchExactly(t, await run('admin', 'open', '--trust-estimate'), STILL);
  matchExactly(t, await run('admin', 'shorten-grace', '0', '--reason', 'a test'), STILL);
  t.ok(await grants(2), 'production goes on');

  t.comment('an old node that boots stops before it serves');
  for (const nodeId of [2, 3]) await cluster.kill(nodeId);
  const again = await runInProcess([...elsewhere, at('second')]);
  matchExactly(t, again, { status: 1, err: /a node of an earlier restore answers at/ });
  cluster.launchOnly(2);
  t.equal(await cluster.ended(2), 'status 78');
  await waitFor('the silence', async () => (await callerAt1()) === 0);
  t.equal((await run('admin', 'shorten-grace', '0', '--reason', 'a test')).status, 0);
  cluster.launchOnly(3);
  t.equal(await cluster.ended(3), 'status 78');
  t.match(cluster.output(3), /a restored cluster has replaced.*--resume-replaced/);
  t.ok(await grants(1));

  t.comment('they stay stopped, and have lost nothing');
  await cluster.kill(1);
  cluster.launchOnly(3);
  t.equal(await cluster.ended(3), 'status 78');
  flags.push('--resume-replaced');
  for (const nodeId of [2, 3]) await cluster.restart(nodeId);
  t.ok(await grants(3));
});

t.test('a backup of main from before a shard that still runs is not opened', async (t) => {
  const shards = await Sharded.start({ test: t }, 1);
  await shards.json('backup', '--to', at('b'));
  await shards.add('s1');
  await shards.main.kill(1);
  await restoreAt(shards.main, 1, 'b');
  await shards.main.restart(1);
  await shards.main.leader(CLUSTER_START_MS_MAX);
  const caller = async () => (await shards.main.status(1)).counters['restore_caller'];
  await waitFor('the call of s1', async () => (await caller()) === Caller.Shard);
  for (const words of [
    ['open', '--trust-estimate'],
    ['shorten-grace', '0'],
  ]) {
    const end = await shards.run('admin', ...words, '--reason', 'a test');
    matchExactly(t, end, { status: 1, err: /a shard of the old cluster.*--layout-from/ });
  }
});
