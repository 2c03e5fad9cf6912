/** A rolling upgrade to feature level 4, from the last commit that does not know it. */
import path from 'node:path';
import t, { type Test } from 'tap';
import { connect } from '../../../src/client/index.js';
import { Commands } from '../../../src/schema/commands.js';
import { ErrorCode } from '../../../src/schema/errors.js';
import { operationOf } from '../../../src/wire/client/encode.js';
import type { Reply } from '../../../src/wire/client/reply-decoder.js';
import { Cluster } from '../../cluster/harness/cluster.js';
import { compact, NO_LOG_TAIL } from '../../cluster/harness/compact.js';
import { waitFor } from '../../cluster/harness/wait-for.js';
import { Wire } from '../../cluster/security/wire.js';
import { buildOldCommit, LEVEL_3_COMMIT, testWithOldBuild } from '../../model/older-build.js';
import { compiledFile } from '../../repo/paths.js';
import { hashesOf } from '../../unit/storage/encryption/disk-contents.js';

const LEASE = { ttlMs: 600_000 };
const UP_TO_4 = ['--feature-level-max', '4'];
const WHY = { actor: 'test', reason: 'upgrade' };

t.setTimeout(0);

/** Asks a node, which is made the leader first, to create a principal. */
async function createPrincipal(cluster: Cluster, nodeId: number): Promise<Reply> {
  const operation = operationOf(Commands.PrincipalSet, { subject: 'a', ...WHY }, { request: 'a' });
  const transfer = operationOf(Commands.Transfer, { nodeId });
  return waitFor(`node ${nodeId} to lead, and to know the levels of the others`, async () => {
    const leader = await cluster.leader();
    const wire = Wire.tcp(cluster.endpoint(leader));
    await wire.hello(null);
    const reply = await wire.call(leader === nodeId ? operation : transfer);
    wire.close();
    const isFinal = reply.code === ErrorCode.Ok || reply.code === ErrorCode.UnsupportedVersion;
    return leader === nodeId && isFinal ? reply : null;
  });
}

/** The node's directory is of level 4, and its program is the older build. */
async function checkRefused(t: Test, cluster: Cluster, nodeId: number): Promise<void> {
  const files = () => hashesOf(cluster.dataDirectory(nodeId)).filter((line) => !/lock/i.test(line));
  const before = files();
  cluster.launchOnly(nodeId);
  t.equal(await cluster.ended(nodeId), 'status 78');
  t.match(cluster.output(nodeId), /is of feature level 4; this build knows up to 3/);
  t.strictSame(files(), before, 'the directory is left as it was');
}

async function upgrade(t: Test): Promise<void> {
  const oldProgram = path.join(buildOldCommit('whole', LEVEL_3_COMMIT), 'src/cli/main.js');
  const upgraded = new Set<number>();
  const cluster = await Cluster.start({
    test: t,
    nodes: 3,
    nodeProgram: (nodeId) => (upgraded.has(nodeId) ? compiledFile('src/cli/main.ts') : oldProgram),
    nodeArguments: (nodeId) => [...NO_LOG_TAIL, ...(upgraded.has(nodeId) ? UP_TO_4 : [])],
  });
  const restartUpgraded = async (nodeId: number): Promise<void> => {
    t.equal(await cluster.terminate(nodeId), 'status 0');
    upgraded.add(nodeId);
    await cluster.restart(nodeId);
  };
  const levels = async () => (await cluster.settled()).map(({ featureLevel }) => featureLevel);
  await waitFor('level 3', async () => `${await levels()}` === '3,3,3');
  const client = await connect({ endpoints: cluster.endpoints, deadlineMs: 60_000 });
  t.teardown(() => client.close());
  const session = await client.openSession(LEASE);
  const leases = [await client.acquire('in-snapshot', { session, metadata: 'm'.repeat(300) })];
  await client.admin.disable({ prefix: 'off/' }, WHY);
  await compact(cluster);
  leases.push(await client.acquire('in-log', { ...LEASE, session: null }));

  t.comment('a mixed cluster has one digest, stays at level 3 and refuses the new commands');
  for (const [nodeId, older] of [
    [1, '2, 3'],
    [2, '3'],
  ] as const) {
    await restartUpgraded(nodeId);
    const { code, message } = await createPrincipal(cluster, nodeId);
    t.equal(code, ErrorCode.UnsupportedVersion);
    const why = `the cluster is at 3, held by node ${older}`;
    t.equal(message, `principal_set needs feature level 4; ${why}`);
    leases.push(await client.acquire(`led-by-${nodeId}`, LEASE));
    t.strictSame(await levels(), [3, 3, 3]);
  }

  t.comment('the level rises with the last node');
  await restartUpgraded(3);
  await waitFor('level 4', async () => `${await levels()}` === '4,4,4');
  t.equal((await createPrincipal(cluster, 1)).code, ErrorCode.Ok);

  t.comment('the older build refuses level 4 in a log (node 2) and in a snapshot (node 3)');
  await compact(cluster, [3]);
  for (const nodeId of [2, 3]) {
    await cluster.settled();
    await cluster.terminate(nodeId);
    upgraded.delete(nodeId);
    await checkRefused(t, cluster, nodeId);
    upgraded.add(nodeId);
    await cluster.restart(nodeId);
  }
  t.strictSame(await levels(), [4, 4, 4]);
  for (const { name, token } of leases) t.equal((await client.get(name))?.holder?.token, token);
  await client.close();
}

testWithOldBuild(t, 'a cluster of feature level 3 moves to level 4', upgrade);
