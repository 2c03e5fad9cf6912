/** A running node reloads its certificates, also behind a link that is swapped. */
import { X509Certificate } from 'node:crypto';
import { renameSync, symlinkSync } from 'node:fs';
import path from 'node:path';
import t from 'tap';
import { connect } from '../../../src/client/index.js';
import { matchExactly } from '../../repo/match-exactly.js';
import { Cluster } from '../harness/cluster.js';
import { ask, type Pem, TestCa, tlsFlags, writePem } from '../harness/tls.js';
import { waitFor } from '../harness/wait-for.js';

const directory = t.testdir();
const [old, next] = [await TestCa.create(), await TestCa.create()];
const both = old.pair.cert + next.pair.cert;
const link = path.join(directory, 'current');
let versions = 0;

function mount(pem: Pem): void {
  versions += 1;
  writePem(path.join(directory, `v${versions}`), pem);
  symlinkSync(`v${versions}`, `${link}.new`);
  renameSync(`${link}.new`, link);
}

mount(await old.node(1));
const files = { cert: `${link}/cert`, key: `${link}/key`, ca: `${link}/ca` };
const cluster = await Cluster.start({ test: t, nodes: 1, nodeArguments: () => tlsFlags(files) });
const url = cluster.httpUrl(1).replace('http', 'https');
const { endpoints } = cluster;

t.test('the CA and the certificate change under a held lease', async (t) => {
  await using client = await connect({ endpoints, tls: { ca: both } });
  const lease = await client.acquire('held');
  const [oldClient, nextClient] = [await old.client('a'), await next.client('a')];
  const statusAs = async (pem: Pem) => (await ask(`${url}/livez`, { ...pem, ca: both })).status;
  t.equal(await statusAs(nextClient), 401);
  mount({ ...(await old.node(1)), ca: both });
  await waitFor('the second CA', async () => (await statusAs(nextClient)) === 200);
  t.equal(await statusAs(oldClient), 200);
  mount(await next.node(1));
  await waitFor('the first CA to go', async () => (await statusAs(oldClient)) === 401);
  await (await connect({ endpoints, tls: nextClient })).close();
  await lease.renew();
  t.equal(client.counters.connectionsLost, 0);
});

t.test('bad files keep the previous certificate, and the operator is told why', async (t) => {
  mount({ ...(await next.node(1)), key: (await next.node(1)).key });
  await waitFor('the log', () =>
    /stay in use: --tls-key .* does not match/.test(cluster.output(1)),
  );
  const { body } = await ask(`${url}/metrics`, { ca: next.pair.cert });
  t.match(body, 'holdfast_tls_reloads_total{outcome="failed"} 1');
  t.match(body, 'holdfast_tls_reloads_total{outcome="loaded"} 2');
});

t.test('a near expiry is a warning and a metric', async (t) => {
  const notAfter = new Date(Date.now() + 86_400_000);
  const pem = await next.node(1, { notBefore: new Date('2020'), notAfter });
  mount(pem);
  await waitFor('the log', () => cluster.output(1).includes('the node certificate expires at'));
  const status = JSON.parse((await ask(`${url}/v1/cluster/status`, { ca: both })).body);
  matchExactly(t, status, {
    tls: 'optional',
    warnings: { length: 1, 0: /certificate expires at/ },
  });
  const seconds = Date.parse(new X509Certificate(pem.cert).validTo) / 1_000;
  const { body } = await ask(`${url}/metrics`, { ca: both });
  t.match(body, `holdfast_tls_expiry_time_seconds{certificate="node"} ${seconds}`);
});
