/** Certificates of a company's CA, made by `openssl`: intermediates, names and usages. */
import { execFileSync } from 'node:child_process';
import { X509Certificate } from 'node:crypto';
import { mock } from 'node:test';
import t from 'tap';
import { connect } from '../../../src/client/index.js';
import { CertificateReloader } from '../../../src/net/tls/certificate-reloader.js';
import { runCli } from '../../cluster/harness/cli.js';
import { Cluster } from '../../cluster/harness/cluster.js';
import { type Issued, OpenSsl } from '../../cluster/harness/openssl.js';
import { ask, open, type Pem, tlsFlags, writePem } from '../../cluster/harness/tls.js';
import { waitFor } from '../../cluster/harness/wait-for.js';
import { matchExactly } from '../../repo/match-exactly.js';

const DAY_MS = 86_400_000;
const directory = t.testdir();
const openssl = new OpenSsl(directory);
const root = openssl.authority('Company root');
const own = openssl.authority('Cluster CA', { by: root, days: 100 });

function pemOf(leaf: Issued, sent: Issued[], trusted: Issued[]): Pem {
  const join = (all: Issued[]): string => all.map(({ cert }) => cert).join('');
  return { cert: join([leaf, ...sent]), key: leaf.key, ca: join(trusted) };
}

function load(pem: Pem): Promise<CertificateReloader> {
  return CertificateReloader.open(writePem(`${directory}/loaded`, pem), 1, { info: String });
}

async function afterDays<T>(days: number, work: () => T): Promise<T> {
  const thenMs = Date.now() + days * DAY_MS;
  const clock = mock.method(Date, 'now', () => thenMs);
  try {
    return await work();
  } finally {
    clock.mock.restore();
  }
}

t.test('an intermediate is trusted by itself, and its siblings are not', async (t) => {
  const files = [1, 2].map((id) => {
    const leaf = openssl.node({ by: own, names: `IP:127.0.0.1,URI:holdfast://node/${id}` });
    return writePem(`${directory}/${id}`, pemOf(leaf, id === 1 ? [own, root] : [], [own]));
  });
  const nodeArguments = (id: number) => tlsFlags(files[id - 1]!);
  const cluster = await Cluster.start({ test: t, nodes: 2, nodeArguments });
  const logIn = (by: Issued) => {
    const tls = pemOf(openssl.client('admin', { by }), [by, root], [own]);
    return connect({ endpoints: cluster.endpoints, tls });
  };
  await using client = await logIn(own);
  t.ok((await client.acquire('a')).token > 0);
  for (const by of [root, openssl.authority('Laptop CA', { by: root })]) {
    await t.rejects(logIn(by), { code: 'UNAUTHENTICATED' });
  }
  const { body } = await ask(`${cluster.httpUrl(1)}/metrics`);
  t.match(body, /^holdfast_tls_lifetime_seconds\{certificate="ca"\} 864000[01]$/m);
});

t.test('an expired copy of a renewed intermediate does not spoil a chain', async (t) => {
  const files = writePem(`${directory}/copy`, pemOf(openssl.node({ by: root }), [], [root]));
  const cluster = await Cluster.start({ test: t, nodes: 1, nodeArguments: () => tlsFlags(files) });
  const signer = ['-CA', `${root.stem}.crt`, '-CAkey', `${root.stem}.key`, '-set_serial', '7'];
  const input = execFileSync('openssl', [
    'req',
    '-new',
    '-key',
    `${own.stem}.key`,
    '-subj',
    '/CN=Cluster CA',
    '-addext',
    'basicConstraints=CA:true',
  ]);
  const words = ['x509', '-req', '-copy_extensions', 'copy', ...signer, '-days', '0'];
  const cert = execFileSync('openssl', words, { input, encoding: 'utf8', stdio: 'pipe' });
  await waitFor(
    'its expiry',
    () => Date.now() > Date.parse(new X509Certificate(cert).validTo) + 1_000,
  );
  const pem = pemOf(openssl.client('app', { by: own }), [{ ...own, cert }, own], [root]);
  const stream = await open(
    `${cluster.httpUrl(1).replace('http', 'https')}/v1/watch?prefix=a`,
    pem,
  );
  t.equal(stream.on('error', String).resume().statusCode, 200);
  const next = openssl.authority('Next root');
  writePem(`${directory}/copy`, pemOf(openssl.node({ by: next }), [], [next]));
  await waitFor('its connection to end with its CA', () => stream.destroyed);
});

t.test('the expiry of each certificate in the chain is a warning', async (t) => {
  const oldRoot = openssl.authority('Old root', { days: 100 });
  const lasting = openssl.authority('Lasting', { by: oldRoot });
  const cases = [
    [pemOf(openssl.node({ by: own }), [own], [root]), /^the intermediate certificate expires/],
    [pemOf(openssl.node({ by: own }), [], [own]), /^the CA certificate expires/],
    [pemOf(openssl.node({ by: lasting }), [], [lasting, oldRoot]), /^the CA certificate expires/],
  ] as const;
  for (const [pem, warning] of cases) {
    const reloader = await load(pem);
    t.strictSame(reloader.warnings, []);
    matchExactly(t, await afterDays(99, () => reloader.warnings), [warning]);
    await t.rejects(
      afterDays(101, () => load(pem)),
      /the CA "CN=.*" in the chain .* expired at/,
    );
  }
  const unrelated = await load(pemOf(openssl.node({ by: root }), [own], [oldRoot, root]));
  t.strictSame(await afterDays(101, () => unrelated.warnings), [], 'others do not count');
});

t.test('a refusal names the certificate that is at fault', async (t) => {
  const narrow = openssl.authority('Server CA', { by: root, usages: 'serverAuth' });
  const names = 'URI:urn:holdfast:node:1,URI:holdfast://node/2';
  const cases = [
    [openssl.node({ by: narrow }), /^the CA "CN=Server CA" in the chain .* must allow both/],
    [openssl.node({ by: root, usages: 'serverAuth' }), /^--tls-cert \S+ must allow both/],
    [openssl.node({ by: root, names }), /names several nodes \(1, 2\)/],
  ] as const;
  for (const [leaf, message] of cases) {
    await t.rejects(load(pemOf(leaf, [narrow], [root])), { message });
  }
});

t.test('a node may have its name in several forms', async (t) => {
  const names = 'URI:urn:holdfast:node:1,URI:holdfast://locks.example.com/node/1';
  await t.resolves(load(pemOf(openssl.node({ by: root, names }), [], [root])));
});

t.test('a server’s certificate in the variables never leads to plain text', async (t) => {
  const several = 'URI:urn:holdfast:node:1,URI:urn:holdfast:node:2';
  const check = ['serve', '--check', '--data', `${directory}/data`];
  const good = writePem(`${directory}/good`, pemOf(openssl.node({ by: root }), [], [root]));
  for (const terms of [{ usages: 'serverAuth' }, { usages: '' }, { names: several }]) {
    const { stem } = openssl.node({ by: root, names: 'DNS:locks.example.com', ...terms });
    const env = {
      HOLDFAST_TLS_CERT: `${stem}.crt`,
      HOLDFAST_TLS_KEY: `${stem}.key`,
      HOLDFAST_TLS_CA: good.ca,
    };
    const err = /is not a node certificate|names several nodes/;
    matchExactly(t, await runCli(t, check, env), { status: 78, err });
    matchExactly(t, await runCli(t, [...check, ...tlsFlags(good)], env), { status: 0 });
  }
  const misspelt = await runCli(t, check, { HOLDFAST_TLS_CERT_FILE: good.cert });
  t.not(misspelt.status, 0);
  const required = await runCli(t, [...check, ...tlsFlags(good)], { HOLDFAST_TLS_REQUIRE: 'true' });
  t.equal(required.status, misspelt.status);
  t.match(misspelt.err, /HOLDFAST_TLS_CERT_FILE.*did you mean HOLDFAST_TLS_CERT\?/);
});
