/** Certificates expire and are replaced while holders keep their leases. */
import { X509Certificate } from 'node:crypto';
import { renameSync, writeFileSync } from 'node:fs';
import t, { type Test } from 'tap';
import { connect } from '../../../src/client/index.js';
import { validFor } from '../../../src/ops/certificates/issue.js';
import { matchExactly } from '../../repo/match-exactly.js';
import { compiledFile } from '../../repo/paths.js';
import { Cli } from '../harness/cli.js';
import { runInProcess } from '../harness/cli-in-process.js';
import { Cluster } from '../harness/cluster.js';
import { ask, open, TestCa, tlsFlags, writePem } from '../harness/tls.js';
import { waitFor } from '../harness/wait-for.js';

const ca = await TestCa.create();
const trusting = { ca: ca.pair.cert };
const why = { actor: 'test', reason: 'a test' };
const LONG = { ttlMs: 600_000 };

async function start(t: Test, nodes: number) {
  const directory = t.testdir({ clock: '0' });
  const flags: string[][] = [];
  for (let id = 1; id <= nodes; id += 1) {
    flags[id] = tlsFlags(writePem(`${directory}/${id}`, await ca.node(id)));
  }
  const cluster = await Cluster.start({
    test: t,
    nodes,
    nodeArguments: (id) => flags[id]!,
    nodeFlags: [`--import=${compiledFile('test/cluster/harness/shifted-clock.ts')}`],
    nodeEnvironment: () => ({ TEST_CLOCK_FILE: `${directory}/clock` }),
  });
  const passDays = (days: number): void => {
    writeFileSync(`${directory}/clock.new`, String(days * 86_400_000));
    renameSync(`${directory}/clock.new`, `${directory}/clock`);
  };
  const urlOf = (id: number): string => cluster.httpUrl(id).replace('http', 'https');
  return { directory, cluster, endpoints: cluster.endpoints, passDays, urlOf };
}

t.test('a leader whose certificate expires hands over, and is unready until renewed', async (t) => {
  const { directory, cluster, endpoints, passDays, urlOf } = await start(t, 3);
  await using client = await connect({ endpoints, tls: trusting });
  const lease = await client.acquire('held', LONG);
  const leader = await cluster.leader();
  writePem(`${directory}/${leader}`, await ca.node(leader, validFor(1)));
  await waitFor('the reload', () => cluster.output(leader).includes('certificates reloaded'));
  passDays(2);
  await cluster.leaderOtherThan(leader);
  const probe = () => ask(`${cluster.httpUrl(leader)}/readyz`);
  matchExactly(t, await probe(), { status: 503, body: /has expired/ });
  matchExactly(t, await runInProcess(['status', '--require-healthy'], cluster.endpointList), {
    status: 1,
    out: /the node certificate expired at/,
  });
  await t.resolves(lease.renew());
  writePem(`${directory}/${leader}`, await ca.node(leader));
  await waitFor('readiness', async () => (await probe()).status === 200);
  t.equal((await ask(`${urlOf(leader)}/v1/locks`, trusting)).status, 200);
});

t.test(
  'a client certificate’s expiry ends its connections, and a renewal spares the lease',
  async (t) => {
    const { endpoints, passDays, urlOf } = await start(t, 1);
    const expiring = await ca.client('shop', validFor(1));
    let current = expiring;
    await using renewed = await connect({ endpoints, tls: async () => current });
    await using stale = await connect({ endpoints, tls: expiring });
    await renewed.auth.setPrincipal('shop', { roles: ['admin'] }, why);
    const { token: authToken } = await renewed.auth.createToken('shop', {}, why);
    await renewed.auth.enable({}, why);
    await using withToken = await connect({ endpoints, tls: expiring, authToken });
    const lease = await renewed.acquire('held', LONG);
    const stream = await open(`${urlOf(1)}/v1/watch?prefix=a`, expiring);
    t.equal(stream.on('error', String).resume().statusCode, 200);
    current = await ca.client('shop');
    passDays(2);
    await waitFor('the connections to end', () => {
      return (
        stream.destroyed && [renewed, stale].every((each) => each.counters.connectionsLost > 0)
      );
    });
    await withToken.get('held');
    t.equal(withToken.counters.connectionsLost, 0, 'a token does not depend on the certificate');
    await t.rejects(stale.get('held'), { code: 'UNAUTHENTICATED' });
    await t.resolves(lease.renew());
  },
);

t.test('a holder keeps its lease through a renewal and each step of a CA rotation', async (t) => {
  const { directory, cluster, endpoints } = await start(t, 3);
  const next = await TestCa.create();
  const both = ca.pair.cert + next.pair.cert;
  let tls = await ca.client('shop');
  await using client = await connect({ endpoints, tls: () => tls, deadlineMs: 60_000 });
  await client.auth.setPrincipal('shop', { roles: ['admin'] }, why);
  const { token } = await client.auth.createToken('shop', {}, why);
  cluster.credentials = { authToken: () => token };
  await client.auth.enable({}, why);
  const lease = await client.acquire('held', LONG);
  const steps = [
    [ca, ca.pair.cert],
    [ca, both],
    [next, both],
    [next, next.pair.cert],
  ] as const;
  for (const [signer, bundle] of steps) {
    tls = { ...(await signer.client('shop')), ca: bundle };
    const reload = async (id: number): Promise<void> => {
      const pem = { ...(await signer.node(id)), ca: bundle };
      writePem(`${directory}/${id}`, pem);
      const { serialNumber } = new X509Certificate(pem.cert);
      await waitFor('the reload', () => cluster.output(id).includes(serialNumber));
    };
    await Promise.all(cluster.nodeIds.map(reload));
    await cluster.restart(await cluster.leader());
    await cluster.leader();
    await lease.renew();
    t.equal((await client.get('held')).holder?.token, lease.token);
  }
});

t.test('a job keeps its lock through a CA rotation and a restart of the leader', async (t) => {
  const { directory, cluster } = await start(t, 1);
  const own = writePem(`${directory}/job`, await ca.client('job'));
  const script = 'echo started; until [ -e go ]; do sleep 0.1; done';
  const words = ['lock', 'a', '--ttl', '10m', '--endpoints', cluster.endpointList];
  const job = new Cli(t, [...words, ...tlsFlags(own), '--', 'sh', '-c', script], {}, directory);
  await waitFor('the job', () => job.out.includes('started'));
  const next = await TestCa.create();
  writePem(`${directory}/job`, await next.client('job'));
  writePem(`${directory}/1`, await next.node(1));
  await cluster.kill(1);
  await cluster.restart(1);
  await cluster.leader();
  writeFileSync(`${directory}/go`, '');
  const { status, err } = await job.ended;
  t.equal(status, 0);
  t.notMatch(err, 'not released');
});

t.test('a token takes precedence over a certificate that is not accepted', async (t) => {
  const { cluster, endpoints, urlOf } = await start(t, 1);
  await using first = await connect({ endpoints });
  await first.auth.setPrincipal('root', { roles: ['admin'] }, why);
  const { token } = await first.auth.createToken('root', {}, why);
  const tls = { ...(await (await TestCa.create()).client('root')), ...trusting };
  await using root = await connect({ endpoints, tls, authToken: token });
  await root.auth.grant('guest', { verbs: ['read'], prefix: '' }, why);
  await root.auth.enable({ anonymousRole: 'guest' }, why);
  t.equal((await root.auth.whoAmI()).principal, 'root');
  await t.rejects(connect({ endpoints, tls }), /certificate was not accepted/);
  await t.rejects(connect({ endpoints, tls, authToken: 'wrong' }), { code: 'UNAUTHENTICATED' });
  const statuses = [];
  for (const given of [token, 'wrong', undefined]) {
    statuses.push((await ask(`${urlOf(1)}/v1/auth/whoami`, tls, undefined, given)).status);
  }
  t.strictSame(statuses, [200, 401, 401]);
  await waitFor('the cause in the log', () => cluster.output(1).includes('UNABLE_TO_VERIFY'));
});
