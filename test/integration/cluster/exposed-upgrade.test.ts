/**
 * An open and a secured cluster of the last release, both beyond loopback, upgrade node by node by
 * the changelog's steps and go back, under load. They run in namespaces with no other network.
 */
import { execFileSync } from 'node:child_process';
import path from 'node:path';
import t, { type Test } from 'tap';
import { type ConnectOptions, connect } from '../../../src/client/index.js';
import { runInProcess } from '../../cluster/harness/cli-in-process.js';
import { Cluster } from '../../cluster/harness/cluster.js';
import { waitFor } from '../../cluster/harness/wait-for.js';
import { LONG, Turns } from '../../cluster/stored/turns.js';
import {
  buildOldCommit,
  LAST_RELEASE_COMMIT,
  LAST_RELEASE_LEVEL,
  testWithOldBuild,
} from '../../model/older-build.js';
import { compiledFile } from '../../repo/paths.js';
import { isIsolated } from '../isolated.js';

const HOST = '192.0.2.1';
const why = { actor: 'test', reason: 'a test', deadlineMs: LONG.deadlineMs };

/** Secures it as security.md does, so that no node has --tls-required or --auth-required. */
async function secure(cluster: Cluster): Promise<Pick<ConnectOptions, 'tls' | 'authToken'>> {
  const { tls } = cluster.credentials;
  await using client = await connect({
    endpoints: cluster.endpoints,
    tls,
    deadlineMs: why.deadlineMs,
  });
  await client.auth.setPrincipal('root', { roles: ['admin'] }, why);
  const { token } = await client.auth.createToken('root', {}, why);
  const words = ['settings', 'set', 'tls=required', `--tls-ca=${cluster.certsDirectory}/ca.crt`];
  await waitFor('TLS', async () => (await runInProcess(words, cluster.endpointList)).status === 0);
  await client.auth.enable({}, why);
  cluster.credentials = { ...cluster.credentials, authToken: () => token };
  return { tls, authToken: token };
}

async function upgradeAndBack(t: Test, isSecured: boolean): Promise<void> {
  const released = path.join(buildOldCommit('whole', LAST_RELEASE_COMMIT), 'src/cli/main.js');
  const upgraded = new Set<number>();
  let isInsecure = false;
  const cluster = await Cluster.start({
    test: t,
    nodes: 3,
    ...(isSecured && { tls: 'optional' }),
    settings: { sessionTtlMsDefault: LONG.ttlMs },
    nodeHost: () => HOST,
    nodeEnvironment: () => ({ HOLDFAST_INSECURE: isInsecure ? 'true' : '' }),
    nodeArguments: () => ['--feature-level-max', String(LAST_RELEASE_LEVEL)],
    nodeProgram: (nodeId) => (upgraded.has(nodeId) ? compiledFile('src/cli/main.ts') : released),
  });
  const credentials = isSecured ? await secure(cluster) : {};
  const options = { endpoints: cluster.endpoints, deadlineMs: LONG.deadlineMs, ...credentials };
  await using holder = await connect(options);
  await using rival = await connect(options);
  const lease = await holder.acquire('held', LONG);
  const turns = new Turns([holder, rival]);

  if (!isSecured) {
    await cluster.terminate(1);
    upgraded.add(1);
    cluster.launchOnly(1);
    await waitFor('the refusal', () => cluster.output(1).includes('set HOLDFAST_INSECURE=true'));
    await turns.more();
    isInsecure = true;
  }
  for (const isUpgrade of [true, false]) {
    for (const nodeId of cluster.nodeIds) {
      await cluster.terminate(nodeId);
      if (isUpgrade) upgraded.add(nodeId);
      else upgraded.delete(nodeId);
      await cluster.restart(nodeId);
      await turns.more();
      await t.rejects(rival.acquire('held', { ...LONG, waitMs: 0 }), { code: 'LOCK_BUSY' });
      await cluster.settled();
    }
  }
  await turns.stop();
  t.equal(turns.overlaps, 0);
  await t.resolves(lease.renew({ deadlineMs: LONG.deadlineMs }));
  await lease.release();
}

if (isIsolated(import.meta.url)) {
  execFileSync('sh', ['-c', `PATH=$PATH:/usr/sbin ip address add ${HOST}/32 dev lo`]);
  testWithOldBuild(t, 'an open cluster needs the variable', (t) => upgradeAndBack(t, false));
  testWithOldBuild(t, 'a secured cluster needs no step', (t) => upgradeAndBack(t, true));
}
