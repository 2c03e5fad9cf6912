import fs from 'node:fs';
import path from 'node:path';
import t, { type Test } from 'tap';
import { type Client, connect } from '../../../src/client/index.js';
import { buildOldCommit, LAST_RELEASE_COMMIT, testWithOldBuild } from '../../model/older-build.js';
import { matchExactly } from '../../repo/match-exactly.js';
import { compiledFile } from '../../repo/paths.js';
import { damageLastRecord, filesContaining } from '../../unit/storage/encryption/disk-contents.js';
import { runInProcess } from '../harness/cli-in-process.js';
import { Cluster } from '../harness/cluster.js';
import { compact, NO_LOG_TAIL, takeSnapshots } from '../harness/compact.js';
import { json, memberArguments, scratch } from '../harness/restored-cluster.js';
import { waitFor } from '../harness/wait-for.js';
import type { Contents } from '../stored/archives.js';
import { Unpacked } from '../stored/unpacked.js';

const LEASE = { ttlMs: 600_000, metadata: 'payroll-host' };
const MARK = 'payroll';

/** A cluster of the last release, whose nodes move to this one when they get key flags. */
async function startOld(t: Test) {
  const old = path.join(buildOldCommit('whole', LAST_RELEASE_COMMIT), 'src/cli/main.js');
  const flags = new Map<number, readonly string[]>();
  const cluster = await Cluster.start({
    test: t,
    nodes: 3,
    nodeProgram: (nodeId) => (flags.has(nodeId) ? compiledFile('src/cli/main.ts') : old),
    nodeArguments: (nodeId) => [...NO_LOG_TAIL, ...(flags.get(nodeId) ?? [])],
  });
  const client = await connect({ endpoints: cluster.endpoints, deadlineMs: 60_000 });
  const directory = scratch(t);
  const newKey = async (name: string): Promise<string> => {
    await json('key', 'generate', path.join(directory, name));
    return path.join(directory, name);
  };
  const restartWith = async (nodeId: number, ...given: string[]): Promise<void> => {
    flags.set(nodeId, given);
    t.equal(await cluster.terminate(nodeId), 'status 0');
    await cluster.restart(nodeId);
    await cluster.leader();
  };
  return { cluster, client, directory, newKey, restartWith };
}

/** Stops a node until the others have dropped the entries that it lacks. */
async function forceInstall(t: Test, cluster: Cluster, client: Client, nodeId: number) {
  await cluster.terminate(nodeId);
  await client.acquire(`${MARK}/without-${nodeId}`, LEASE);
  await compact(cluster);
  await cluster.restart(nodeId);
  await cluster.settled();
  t.equal((await cluster.status(nodeId)).counters['snapshots_installed'], 1);
}

/** Repairs a stopped node, while the others take the snapshots that it waits for. */
async function repair(cluster: Cluster, nodeId: number, key: readonly string[]) {
  let isDone = false;
  const words = ['repair', '--folder', cluster.dataDirectory(nodeId), '--json', ...key];
  const repairing = runInProcess(words, cluster.endpointList).finally(() => {
    isDone = true;
  });
  await waitFor('the repair', async () => isDone || (await takeSnapshots(cluster, [3])) < 0);
  return repairing;
}

async function fromReleased(t: Test): Promise<void> {
  const { cluster, client, directory, newKey, restartWith } = await startOld(t);
  t.teardown(() => client.close());
  const [first, second, third] = [await newKey('1'), await newKey('2'), await newKey('3')];
  const lease = await client.acquire(`${MARK}/held`, LEASE);
  await compact(cluster);
  await client.acquire(`${MARK}/in-the-log`, LEASE);
  t.ok(filesContaining(cluster.dataDirectory(1), MARK).length > 0);

  t.comment('nodes 1 and 2 get different keys, and node 3 stays old and plain');
  await restartWith(1, '--encryption-key-file', first);
  await restartWith(2, '--encryption-key-command', `cat '${second}'`);
  await forceInstall(t, cluster, client, 3);
  await forceInstall(t, cluster, client, 1);

  t.comment('a rotation, and repairs from the plain node');
  const key = ['--encryption-key-file', third];
  await restartWith(1, ...key, '--previous-encryption-key-file', first);
  const data = cluster.dataDirectory(1);
  for (const damage of [
    () => damageLastRecord(path.join(data, 'log')),
    () => fs.rmSync(path.join(data, 'KEYS')),
  ]) {
    await client.acquire(`${MARK}/more`, LEASE).then((more) => more.release());
    await cluster.settled();
    await cluster.terminate(1);
    damage();
    await cluster.leader();
    matchExactly(t, await repair(cluster, 1, key), { status: 0, out: /"from_node":3/ });
    await cluster.restart(1);
  }
  await cluster.settled();
  await lease.renew();
  t.equal((await client.get(lease.name))?.holder?.token, lease.token, 'no lease was lost');
  await client.close({ releaseAll: true });
  await Promise.all(cluster.nodeIds.map((nodeId) => cluster.kill(nodeId)));
  for (const nodeId of [1, 2])
    t.strictSame(filesContaining(cluster.dataDirectory(nodeId), MARK), []);

  t.comment('the encrypted directory is recovered under another key');
  const to = path.join(directory, 'recovered');
  await json(
    'unsafe-recover',
    '--folder',
    data,
    '--to',
    to,
    '--reason',
    MARK,
    ...memberArguments(1),
    '--encryption-key-file',
    second,
    '--previous-encryption-key-file',
    third,
    '--i-know-that-acknowledged-operations-may-be-lost',
  );
  t.strictSame(filesContaining(to, MARK), []);
  const verified = await json(
    'verify',
    '--folder',
    path.join(to, 'node-1'),
    '--encryption-key-file',
    second,
  );
  t.equal(verified['sound'], true);
}

testWithOldBuild(t, 'the last release moves to encryption by rolling restart', fromReleased);

t.test('a stored directory of the first feature level is encrypted', async (t) => {
  const stored = new Unpacked<Contents>(t, 'level-1');
  const name = 'held/alone';
  t.ok(filesContaining(stored.at('data'), name).length > 0);
  await json('key', 'generate', stored.at('key'));
  const cluster = await stored.start('data', undefined, [
    '--encryption-key-file',
    stored.at('key'),
  ]);
  const client = await connect({ endpoints: cluster.endpoints, deadlineMs: 60_000 });
  t.equal((await client.get(name)).holder?.token, stored.contents.tokens[name]);
  await client.close();
  await cluster.terminate(1);
  t.strictSame(filesContaining(cluster.dataDirectory(1), name), []);
});
