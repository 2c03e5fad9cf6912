/** Moves clusters of older versions to encryption, beside nodes that stay plain and old. */
import { execFile } from 'node:child_process';
import fs from 'node:fs';
import path from 'node:path';
import t, { type Test } from 'tap';
import { type Client, connect } from '../../../src/client/index.js';
import {
  buildOldCommit,
  OLD_COMMIT,
  testWithOldBuild,
  VERSION_0_1_COMMIT,
} from '../../model/older-build.js';
import { matchExactly } from '../../repo/match-exactly.js';
import { compiledFile } from '../../repo/paths.js';
import {
  damageLastRecord,
  filesContaining,
  hashesOf,
} from '../../unit/storage/encryption/disk-contents.js';
import { runInProcess } from '../harness/cli-in-process.js';
import { Cluster } from '../harness/cluster.js';
import { compact, NO_LOG_TAIL, takeSnapshots } from '../harness/compact.js';
import { json, memberArguments, scratch } from '../harness/restored-cluster.js';
import { waitFor } from '../harness/wait-for.js';

const LEASE = { ttlMs: 600_000, metadata: 'payroll-host' };
const MARK = 'payroll';

/** A cluster of an old version, whose nodes move to this one when they get key flags. */
async function startOld(t: Test, commit: string, nodes: number) {
  const old = path.join(buildOldCommit('whole', commit), 'src/cli/main.js');
  const flags = new Map<number, readonly string[]>();
  const cluster = await Cluster.start({
    test: t,
    nodes,
    hasBallast: true, // older versions have no --no-ballast
    hasHttp: false, // their HTTP server does not run on Node 24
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
  const runOld = (...args: string[]) =>
    new Promise<string>((resolve) => {
      execFile(process.execPath, [old, ...args], (error, out, err) =>
        resolve(`${error?.code ?? 0} ${out}${err}`),
      );
    });
  return { cluster, client, directory, flags, newKey, restartWith, runOld };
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
  const { cluster, client, directory, newKey, restartWith, runOld } = await startOld(
    t,
    VERSION_0_1_COMMIT,
    3,
  );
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
  const backup = [
    'backup',
    '--to',
    path.join(directory, 'backup'),
    '--endpoints',
    cluster.endpointList,
  ];
  const refused = await runOld(...backup, '--peers', cluster.peerEndpoint(2), '--wait', '1s');
  t.match(refused, /^69 .*it encrypts its data/s, 'the old command gets no plain backup');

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
  await client.close();
  await Promise.all(cluster.nodeIds.map((nodeId) => cluster.kill(nodeId)));
  for (const nodeId of [1, 2])
    t.strictSame(filesContaining(cluster.dataDirectory(nodeId), MARK), []);

  t.comment('the old version does not repair it, and this one recovers from it');
  const dataFiles = () => hashesOf(data).filter((line) => !line.startsWith('LOCK'));
  const before = dataFiles();
  t.match(await runOld('repair', '--folder', data), /BEYOND_REPAIR.*has format 2, wanted 1/);
  t.strictSame(dataFiles(), before);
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

async function fromFirstLevel(t: Test): Promise<void> {
  const { cluster, client, flags, newKey, restartWith } = await startOld(t, OLD_COMMIT, 1);
  t.teardown(() => client.close());
  const lease = await client.acquire(`${MARK}/held`, LEASE);
  await restartWith(1, '--encryption-key-file', await newKey('1'), '--feature-level-max', '1');
  await lease.renew();
  await client.close();
  await cluster.terminate(1);
  const data = cluster.dataDirectory(1);
  t.strictSame(filesContaining(data, MARK), []);

  const dataFiles = () => hashesOf(data).filter((line) => !line.includes('lock.mdb'));
  const before = dataFiles();
  flags.clear();
  cluster.launchOnly(1);
  t.equal(await cluster.ended(1), 'status 74');
  t.match(cluster.output(1), /has format 2, wanted 1/);
  t.strictSame(dataFiles(), before, 'the old version refuses the directory and leaves it whole');
}

testWithOldBuild(t, 'version 0.1.0 moves to encryption by rolling restart', fromReleased);
testWithOldBuild(t, 'a directory of the first feature level is encrypted', fromFirstLevel);
