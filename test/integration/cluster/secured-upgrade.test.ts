/** A cluster with TLS, authentication and encryption moves to feature level 8, node by node. */
import { randomBytes } from 'node:crypto';
import path from 'node:path';
import t, { type Test } from 'tap';
import { connect } from '../../../src/client/index.js';
import { FEATURE_LEVEL_MAX } from '../../../src/schema/commands.js';
import { Cluster } from '../../cluster/harness/cluster.js';
import { TERMS, TestIssuer } from '../../cluster/harness/issuer.js';
import { ask } from '../../cluster/harness/tls.js';
import { waitFor } from '../../cluster/harness/wait-for.js';
import {
  buildOldCommit,
  LEVEL_6_COMMIT,
  LEVEL_7_COMMIT,
  testWithOldBuild,
} from '../../model/older-build.js';
import { compiledFile } from '../../repo/paths.js';

const why = { actor: 'test', reason: 'upgrade' };
const issuer = new TestIssuer();
const terms = { ...TERMS, jwks: issuer.jwks };

t.setTimeout(0);

async function upgrade(t: Test, commit: string, level: number): Promise<void> {
  const oldProgram = path.join(buildOldCommit('whole', commit), 'src/cli/main.js');
  const key = `${t.testdir({ key: randomBytes(32).toString('hex') })}/key`;
  const upgraded = new Set<number>();
  const cluster = await Cluster.start({
    test: t,
    nodes: 3,
    tls: 'required',
    nodeArguments: () => ['--encryption-key-file', key, '--snapshot-entries', '8'],
    nodeProgram: (nodeId) => (upgraded.has(nodeId) ? compiledFile('src/cli/main.ts') : oldProgram),
  });
  const isAt = async (wanted: number) =>
    (await cluster.settled()).every((each) => each.featureLevel === wanted);
  await waitFor('the old level', () => isAt(level));
  const options = {
    endpoints: cluster.endpoints,
    tls: cluster.credentials.tls!,
    deadlineMs: 60_000,
  };
  const first = await connect(options);
  await first.auth.setPrincipal('root', { roles: ['admin'] }, why);
  const { token } = await first.auth.createToken('root', {}, why);
  await first.close();
  cluster.credentials = { ...cluster.credentials, authToken: () => token };
  await using root = await connect({ ...options, authToken: token });
  await root.auth.grant('jobs', { verbs: ['lock'], prefix: 'jobs/' }, why);
  await root.auth.setPrincipal('worker', { roles: ['jobs'] }, why);
  await root.policies.set('jobs/', { ttlMsMax: 600_000 }, why);
  await root.settings.set({ tls: 'required' }, why);
  await root.auth.enable({}, why);
  const authToken = (await root.auth.createToken('worker', {}, why)).token;
  await using worker = await connect({ ...options, authToken });
  const session = await worker.openSession({ ttlMs: 600_000 });
  const lease = await worker.acquire('jobs/a', { session, ttlMs: 600_000 });

  for (const nodeId of cluster.nodeIds) {
    await cluster.leader();
    t.ok(await isAt(level));
    await t.rejects(root.auth.setIssuer('ci', terms, why), { code: 'UNSUPPORTED_VERSION' });
    const url = `${cluster.httpUrl(1)}/v1/auth/principals/p${nodeId}`;
    await waitFor('a change', async () => (await ask(url, options.tls, why, token)).status === 200);
    await cluster.terminate(nodeId);
    upgraded.add(nodeId);
    await cluster.restart(nodeId);
  }

  await waitFor('the new level', () => isAt(FEATURE_LEVEL_MAX));
  await root.auth.setIssuer('ci', terms, why);
  await root.auth.bind('worker', { issuerName: 'ci', value: 'job' }, why);
  await root.settings.set({ encryption: 'required' }, why);
  await lease.renew();
  await using job = await connect({ ...options, authToken: issuer.token('job') });
  t.equal((await job.get('jobs/a')).holder?.token, lease.token);
  await t.resolves(job.acquire('jobs/b', { lockDelayMs: 86_400_000 }), 'the policy is as it was');
}

testWithOldBuild(t, 'from feature level 6', (t) => upgrade(t, LEVEL_6_COMMIT, 6));
testWithOldBuild(t, 'from feature level 7', (t) => upgrade(t, LEVEL_7_COMMIT, 7));
