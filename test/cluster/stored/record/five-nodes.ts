/** Records the directories of five nodes that were killed at different points of one log. */
import assert from 'node:assert';
import fs from 'node:fs';
import path from 'node:path';
import type { Lease } from '../../../../src/client/index.js';
import type { Cluster } from '../../harness/cluster.js';
import { json } from '../../harness/restored-cluster.js';
import { waitFor } from '../../harness/wait-for.js';
import type { FiveContents } from '../archives.js';
import { LONG, type OldBuild, tokensOf } from './old-build.js';

const ALONE = { ...LONG, session: null };

/** Each node takes its snapshots at other entries, and drops the log before them. */
function snapshotFlags(nodeId: number): string[] {
  const entries = String(22 + 7 * nodeId);
  return ['--snapshot-entries', entries, '--log-tail-entries', '4', '--history-mib', '0'];
}

/** Replays a copy of a node's directory, so that the current build never touches the original. */
async function replayedRevision(cluster: Cluster, nodeId: number): Promise<number> {
  const copy = path.join(cluster.directory, `copy-${nodeId}`);
  fs.cpSync(cluster.dataDirectory(nodeId), copy, { recursive: true });
  const { state } = await json('verify', '--folder', copy);
  fs.rmSync(copy, { recursive: true });
  return (state as { revision: number }).revision;
}

export async function recordFiveNodes(build: OldBuild, directory: string): Promise<FiveContents> {
  const cluster = await build.start({ nodes: 5, nodeArguments: snapshotFlags });
  const ahead = await cluster.leader();
  const followers = cluster.nodeIds.filter((nodeId) => nodeId !== ahead);
  const [farBehind, behind, ...complete] = followers as [number, number, number, number];
  const client = await build.connect(cluster);
  const session = await client.openSession(LONG);
  const leases: Lease[] = [await client.acquire('wanted', ALONE)];
  const acquireUpTo = async (count: number): Promise<void> => {
    while (leases.length < count) {
      const options = leases.length % 3 === 0 ? { session } : ALONE;
      leases.push(await client.acquire(`held/${leases.length}`, options));
    }
  };
  const released = await client.acquire('released', ALONE);
  await cluster.settled();
  await cluster.kill(farBehind);
  await acquireUpTo(64);
  await cluster.settled();
  await cluster.kill(behind);
  await acquireUpTo(72);
  await released.release();
  const ticket = await (await client.acquire('sent', { ...LONG, detachable: true })).detach();
  client.acquire('wanted', { ...ALONE, waitMs: LONG.ttlMs }).catch(() => undefined);
  await waitFor('the waiter', async () => (await client.get('wanted')).waiters === 1);
  const { revision } = (await cluster.settled())[0]!;

  // The leader needs an election timeout to notice stopped followers, and logs requests until then.
  await Promise.all(complete.map((nodeId) => cluster.stop(nodeId)));
  client.acquire('uncommitted', ALONE).catch(() => undefined);
  await waitFor('the leader to step down', async () => !(await cluster.status(ahead)).isServing);
  for (const nodeId of [ahead, ...complete]) await cluster.kill(nodeId);

  const revisions = [];
  for (const nodeId of [...followers, ahead]) {
    revisions.push(await replayedRevision(cluster, nodeId));
    fs.renameSync(cluster.dataDirectory(nodeId), path.join(directory, `node-${nodeId}`));
  }
  console.log(`The directories replay to the revisions ${revisions.join(', ')}.`);
  // If the leader stepped down before the last request arrived, run the recorder again.
  assert.deepStrictEqual(revisions.slice(2), [revision, revision, revision + 1]);
  const nodeIds = { farBehind, behind, complete, ahead };
  return { revision, tokens: tokensOf(leases), leaseId: leases[0]!.leaseId, nodeIds, ticket };
}
