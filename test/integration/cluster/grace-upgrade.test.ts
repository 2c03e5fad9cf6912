/** A rolling upgrade from feature level 4, during the grace period of a restored cluster. */
import fs from 'node:fs';
import path from 'node:path';
import t, { type Test } from 'tap';
import { connect } from '../../../src/client/index.js';
import { FEATURE_LEVEL_MAX } from '../../../src/schema/commands.js';
import { runInProcess } from '../../cluster/harness/cli-in-process.js';
import { Cluster } from '../../cluster/harness/cluster.js';
import { json, memberArguments, scratch } from '../../cluster/harness/restored-cluster.js';
import { waitFor } from '../../cluster/harness/wait-for.js';
import { buildOldCommit, LEVEL_4_COMMIT, testWithOldBuild } from '../../model/older-build.js';
import { compiledFile } from '../../repo/paths.js';

const NODES = 3;
const HOUR_MS = 3_600_000;
const WHY = { actor: 'test', reason: 'upgrade' };

t.setTimeout(0);

/** Restores the backup of a cluster of level 4, and returns the directory of the new members. */
async function restoreLevel4(t: Test, oldProgram: string): Promise<string> {
  const directory = scratch(t);
  const [from, to] = [path.join(directory, 'backup'), path.join(directory, 'restored')];
  const source = await Cluster.start({ test: t, nodes: 1, nodeProgram: () => oldProgram });
  await waitFor('level 4', async () => (await source.status(1)).featureLevel === 4);
  await json('backup', '--to', from, '--endpoints', source.endpointList);
  await source.close();
  await json('restore', '--from', from, '--to', to, '--grace', '1h', ...memberArguments(NODES));
  return to;
}

async function lead(cluster: Cluster, nodeId: number): Promise<void> {
  await waitFor(`node ${nodeId} to lead`, async () => {
    if ((await cluster.leader()) === nodeId) return true;
    await runInProcess(['transfer', String(nodeId)], cluster.endpointList);
    return false;
  });
}

async function upgrade(t: Test): Promise<void> {
  const oldProgram = path.join(buildOldCommit('whole', LEVEL_4_COMMIT), 'src/cli/main.js');
  const restored = await restoreLevel4(t, oldProgram);
  const upgraded = new Set<number>();
  const cluster = await Cluster.start({
    test: t,
    nodes: NODES,
    nodeProgram: (nodeId) => (upgraded.has(nodeId) ? compiledFile('src/cli/main.ts') : oldProgram),
    prepareDirectory: (nodeId, directory) => {
      fs.renameSync(path.join(restored, `node-${nodeId}`), path.join(directory, 'data'));
    },
  });
  const levels = async () => new Set((await cluster.settled()).map((each) => each.featureLevel));
  const client = await connect({ endpoints: cluster.endpoints, deadlineMs: 60_000 });
  t.teardown(() => client.close());
  const session = await client.openSession({ ttlMs: 600_000 });
  const waiter = client.acquire('a', { session, waitMs: HOUR_MS });
  await waitFor('the waiter', async () => (await client.get('a')).waiters === 1);

  t.comment('old and mixed clusters have one digest, stay at level 4 and refuse the command');
  for (const nodeId of cluster.nodeIds) {
    await lead(cluster, 1);
    const why = nodeId === 1 ? 'the node runs a version' : 'the cluster is at 4, held by node';
    await t.rejects(client.admin.shortenGrace(0, WHY), {
      code: 'UNSUPPORTED_VERSION',
      message: new RegExp(`shorten_grace needs feature level 5; ${why}`),
    });
    t.strictSame(await levels(), new Set([4]));
    t.equal(await cluster.terminate(nodeId), 'status 0');
    upgraded.add(nodeId);
    await cluster.restart(nodeId);
  }

  t.comment('the level rises with the last node');
  await waitFor('the level', async () => `${[...(await levels())]}` === `${FEATURE_LEVEL_MAX}`);
  const { revision, graceMsLeft } = await client.admin.shortenGrace(0, WHY);
  t.equal(graceMsLeft, 0);
  t.equal((await waiter).token, revision + 1, 'the waiter of the old version is granted');
  t.strictSame(await levels(), new Set([FEATURE_LEVEL_MAX]));
  await client.close();

  t.comment('the older build refuses the new level');
  await cluster.terminate(NODES);
  upgraded.delete(NODES);
  cluster.launchOnly(NODES);
  t.equal(await cluster.ended(NODES), 'status 74');
  t.match(cluster.output(NODES), 'the record has format 3, wanted 1');
}

testWithOldBuild(t, 'a restored cluster of feature level 4 moves to the newest level', upgrade);
