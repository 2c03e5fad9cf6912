/** A company's CA for clients, URI names and revocation lists, all made by `openssl`. */
import { writeFileSync } from 'node:fs';
import t from 'tap';
import { connect } from '../../../src/client/index.js';
import { CertificateReloader } from '../../../src/net/tls/certificate-reloader.js';
import { Cluster } from '../../cluster/harness/cluster.js';
import { type Issued, OpenSsl } from '../../cluster/harness/openssl.js';
import { ask, open, type Pem, tlsFlags, writePem } from '../../cluster/harness/tls.js';
import { waitFor } from '../../cluster/harness/wait-for.js';
import { Matrix } from '../../cluster/security/matrix.js';
import { MATRIX_SETTINGS, matrixCallers } from '../../cluster/security/matrix-callers.js';
import { Operator } from '../../cluster/security/operator.js';

const directory = t.testdir();
const openssl = new OpenSsl(directory);
const company = openssl.authority('Company root');
const own = openssl.authority('Cluster CA', { by: company });
const mesh = openssl.authority('Mesh CA', { by: company });
const [clientCa, crl] = [`${directory}/clients.crt`, `${directory}/revoked.crl`];

function pemOf({ cert, key }: Issued, by = mesh): Pem {
  return { cert: cert + by.cert, key, ca: by === own ? own.cert : company.cert };
}

function workload(name: string, by = mesh): Issued {
  return openssl.client('', { by, names: `URI:spiffe://test/${name}` });
}

const leaves = [1, 2, 3].map((id) =>
  openssl.node({ by: own, names: `IP:127.0.0.1,URI:urn:holdfast:node:${id}` }),
);
const files = leaves.map((leaf, at) => writePem(`${directory}/${at}`, pemOf(leaf, own)));
const revoked = workload('administrator');
writeFileSync(clientCa, company.cert);
writeFileSync(crl, openssl.revocations(mesh, [revoked]));
writeFileSync(`${directory}/empty.crl`, openssl.revocations(own, []));
const cluster = await Cluster.start({
  test: t,
  nodes: 3,
  settings: MATRIX_SETTINGS,
  nodeArguments: (id) => [
    ...tlsFlags(files[id - 1]!),
    `--tls-client-ca=${clientCa}`,
    `--tls-crl=${crl}`,
    `--tls-crl=${directory}/empty.crl`,
  ],
});
const operator = await Operator.of(t, cluster);
const callers = await matrixCallers(cluster, operator);
const url = cluster.httpUrl(1).replace('http', 'https');
const statusAs = async (pem: Pem) => (await ask(`${url}/v1/auth/whoami`, pem)).status;

async function watchAs(pem: Pem) {
  const stream = await open(`${url}/v1/watch?prefix=a`, pem);
  if (stream.statusCode !== 200) throw new Error(`the watch got ${stream.statusCode}`);
  return stream.on('error', String).resume();
}

t.test('a certificate can do exactly what its principal can', async (t) => {
  const named = callers.filter(({ name }) => /^(only-lock|only-auth|administrator)$/.test(name));
  for (const { name } of named) {
    await operator.change(`/v1/auth/principals/${name}/bind`, { value: `spiffe://test/${name}` });
  }
  await operator.change('/v1/auth/principals/root', { login: 'token' });
  await operator.applied();
  const strangers = {
    revoked,
    unbound: workload('administrator2'),
    'for tokens only': openssl.client('root', { by: mesh }),
    'the name of a principal with any login': openssl.client('administrator', { by: mesh }),
    'a node of the client CA': openssl.node({ by: mesh }),
  };
  const matrix = new Matrix(cluster, operator.http);
  await matrix.run([
    ...named.map((each) => ({ ...each, token: null, tls: pemOf(workload(each.name)) })),
    ...Object.entries(strangers).map(([name, leaf]) => ({
      ...named[0]!,
      name,
      token: null,
      verbs: null,
      tls: pemOf(leaf),
    })),
  ]);
  t.strictSame(matrix.holes, []);
  t.match(cluster.output(1), 'a CA of --tls-client-ca cannot vouch for a node');
});

t.test('a common name of the client CA needs the login certificate, at every node', async (t) => {
  await operator.change('/v1/auth/principals/billing', {});
  await operator.applied();
  const [foreign, ours] = [mesh, own].map((by) => pemOf(openssl.client('billing', { by }), by));
  const statusesAs = (pem: Pem) =>
    Promise.all(
      [1, 2, 3].map(async (id) => {
        const base = cluster.httpUrl(id).replace('http', 'https');
        return (await ask(`${base}/v1/auth/whoami`, pem)).status;
      }),
    );
  t.strictSame(await statusesAs({ ...ours!, ca: company.cert }), [200, 200, 200]);
  t.strictSame(await statusesAs(foreign!), [401, 401, 401]);
  await operator.change('/v1/auth/principals/billing', { login: 'certificate' });
  await operator.applied();
  t.strictSame(await statusesAs(foreign!), [200, 200, 200]);
});

t.test('a revocation ends open connections, and a new certificate keeps the lease', async (t) => {
  const [first, second] = [workload('administrator'), workload('administrator')];
  let tls = pemOf(first);
  await using client = await connect({ endpoints: cluster.endpoints, tls: () => tls });
  const lease = await client.acquire('held');
  const [ended, spared] = [await watchAs(tls), await watchAs(pemOf(second))];
  tls = pemOf(second);
  const pem = openssl.revocations(mesh, [revoked, first]);
  writeFileSync(crl, Buffer.from(pem.replace(/-----.*/g, ''), 'base64'));
  await waitFor('the ends', () => ended.destroyed && client.counters.connectionsLost > 0);
  await t.resolves(lease.renew());
  t.strictSame([spared.destroyed, await statusAs(pemOf(first))], [false, 401]);
  await client.close();
  writeFileSync(crl, pem + openssl.revocations(company, [mesh]));
  await waitFor('the end of the intermediate', () => spared.destroyed);
  t.equal(await statusAs(tls), 401);
});

t.test('removing a CA ends the connections that it vouched for', async (t) => {
  const pem = pemOf(workload('administrator', company), company);
  const stream = await watchAs(pem);
  writeFileSync(clientCa, openssl.authority('Another').cert);
  await waitFor('the end', () => stream.destroyed);
  t.equal(await statusAs(pem), 401);
});

t.test(
  'a revoked member is cut off in both directions, until it has a new certificate',
  async (t) => {
    const [leader, id] = [await cluster.leader(), await cluster.follower()];
    writeFileSync(crl, openssl.revocations(own, [leaves[id - 1]!]));
    for (const text of ['is not accepted: CERT_REVOKED', `CERT_REVOKED, node ${id}`]) {
      await waitFor(text, () => cluster.output(leader).includes(text));
    }
    await waitFor('its warning', () => cluster.output(id).includes('this node is revoked'));
    await using client = await connect({ endpoints: cluster.endpoints, authToken: operator.token });
    const { token } = await client.acquire('unseen');
    t.ok((await cluster.status(id)).revision < token);
    const names = `IP:127.0.0.1,URI:urn:holdfast:node:${id}`;
    writePem(`${directory}/${id - 1}`, pemOf(openssl.node({ by: own, names }), own));
    await waitFor('it to catch up', async () => (await cluster.status(id)).revision >= token);
  },
);

t.test('a list that is empty, cut off or forged is refused', async (t) => {
  const load = (text: string | Buffer) => {
    writeFileSync(`${directory}/bad`, text);
    return CertificateReloader.open({ ...files[0]!, crls: [`${directory}/bad`] }, 1, {
      info: String,
    });
  };
  const good = openssl.revocations(own, []);
  t.strictSame((await load(good.replaceAll('\n', '\r\n'))).warnings, []);
  const forms = [Buffer.from(good), Buffer.from(good.replace(/-----.*/g, ''), 'base64')];
  await t.rejects(load(Buffer.from(`\ufeff${good}`, 'utf16le')), /is UTF-16/);
  for (const first of forms) {
    for (const second of forms) {
      const loading = load(Buffer.concat([first, second]));
      await (first === second ? t.resolves(loading) : t.rejects(loading, /not UTF-8|damaged/));
    }
  }
  await t.rejects(load(''), /contains no revocation list/);
  await t.rejects(load(good + good.slice(0, 120)), /list 2 is damaged/);
  await t.rejects(load(openssl.revocations(openssl.authority('Cluster CA'), [])), /not signed by/);
});
