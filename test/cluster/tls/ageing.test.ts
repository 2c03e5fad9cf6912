/** Certificates expire and are replaced while holders keep their leases. */
import { X509Certificate } from 'node:crypto';
import { writeFileSync } from 'node:fs';
import t from 'tap';
import { connect } from '../../../src/client/index.js';
import { validFor } from '../../../src/ops/certificates/issue.js';
import { matchExactly } from '../../repo/match-exactly.js';
import { Cli } from '../harness/cli.js';
import { runInProcess } from '../harness/cli-in-process.js';
import { ask, TestCa, tlsFlags, writePem } from '../harness/tls.js';
import { waitFor } from '../harness/wait-for.js';
import { ca, LONG, start, trusting, why } from './ageing-cluster.js';

t.test('a leader whose certificate expires hands over, and is unready until renewed', async (t) => {
  const { directory, cluster, endpoints, passDays, urlOf } = await start(t, 3);
  await using client = await connect({ endpoints, tls: trusting });
  await using lease = await client.acquire('held', LONG);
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
  await using lease = await client.acquire('held', LONG);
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
