/** Snapshots on real nodes: the log stays short, a node that was away comes back by one. */

import t, { type Test } from 'tap';
import { acquireOperation, type Grant, grantIn } from '../acceptance/operations.js';
import { Cluster } from '../harness/cluster.js';
import { waitForCompaction } from '../harness/compact.js';
import { LeaderCaller } from '../harness/leader-caller.js';

const TTL_MS = 3_600_000;
const SNAPSHOT_ENTRIES = 60;
const TAIL_ENTRIES = 20;

const WORDS = [
  '--snapshot-entries',
  String(SNAPSHOT_ENTRIES),
  '--log-tail-entries',
  String(TAIL_ENTRIES),
];

/** Acquires one lock after the other, each in an entry of its own, and notes every grant. */
async function acquireMany(cluster: Cluster, grants: Map<string, Grant>, count: number) {
  const caller = new LeaderCaller(cluster);
  for (let at = 0; at < count; at += 1) {
    const name = `snap/${grants.size + 1}`;
    grants.set(name, grantIn(await caller.call(acquireOperation(name, name, TTL_MS))));
  }
  caller.close();
}

async function counter(cluster: Cluster, nodeId: number, name: string): Promise<number> {
  return (await cluster.status(nodeId)).counters[name] ?? -1;
}

/** Asks for every grant again under its request id: same lease, same token. */
async function demandSameGrants(t: Test, cluster: Cluster, grants: ReadonlyMap<string, Grant>) {
  const caller = new LeaderCaller(cluster);
  const operations = [...grants.keys()].map((name) => acquireOperation(name, name, TTL_MS));
  t.strictSame((await caller.callAll(operations)).map(grantIn), [...grants.values()]);
  caller.close();
}

t.test('snapshots shorten the log, re-seed who was away, and keep every result', async (t) => {
  const settings = { resultRetentionMs: TTL_MS };
  const cluster = await Cluster.start({ test: t, nodes: 3, settings, nodeArguments: () => WORDS });
  const grants = new Map<string, Grant>();
  await acquireMany(cluster, grants, 3 * SNAPSHOT_ENTRIES);
  for (const nodeId of cluster.nodeIds) {
    await waitForCompaction(cluster, nodeId, (count) => count('log_base_index') > SNAPSHOT_ENTRIES);
    t.equal(await counter(cluster, nodeId, 'snapshots_discarded'), 0);
    t.equal(await counter(cluster, nodeId, 'snapshots_failed'), 0);
  }
  const leader = await cluster.leader();
  const away = cluster.nodeIds.find((nodeId) => nodeId !== leader) as number;
  await cluster.kill(away);
  const last = await counter(cluster, leader, 'last_index');
  await acquireMany(cluster, grants, 3 * SNAPSHOT_ENTRIES);
  for (const nodeId of cluster.runningIds) {
    await waitForCompaction(cluster, nodeId, (count) => count('log_base_index') > last);
  }
  await cluster.restart(away);
  await waitForCompaction(cluster, away, (count) => count('snapshots_installed') > 0);
  await cluster.settled();
  t.equal(await counter(cluster, away, 'snapshots_discarded'), 0);

  await acquireMany(cluster, grants, 2 * SNAPSHOT_ENTRIES);
  await waitForCompaction(cluster, away, (count) => count('snapshots_taken') > 0);
  await Promise.all(cluster.nodeIds.map((nodeId) => cluster.kill(nodeId)));
  await Promise.all(cluster.nodeIds.map((nodeId) => cluster.restart(nodeId)));
  await cluster.leader();
  await cluster.settled();
  for (const nodeId of cluster.nodeIds) {
    t.match(cluster.output(nodeId), /restored a snapshot/, `node ${nodeId} started from one`);
  }
  await demandSameGrants(t, cluster, grants);
  const tokens = [...grants.values()].map(({ token }) => token);
  t.strictSame(
    tokens,
    [...new Set(tokens)].sort((a, b) => a - b),
    'tokens rise',
  );
  await acquireMany(cluster, grants, 1);
  const newest = [...grants.values()].at(-1) as Grant;
  t.ok(newest.token > Math.max(...tokens), 'and go on rising');
});
