/** `holdfast certs`, `dev --tls`, and what a node says about certificates that it cannot use. */
import { X509Certificate } from 'node:crypto';
import { existsSync, readFileSync, statSync } from 'node:fs';
import path from 'node:path';
import t from 'tap';
import { connect } from '../../../src/client/index.js';
import { checkNodeCertificate, readTlsFiles } from '../../../src/net/tls/node-certificate.js';
import { startCluster } from '../../../src/testing/index.js';
import { matchExactly } from '../../repo/match-exactly.js';
import { runCli } from '../harness/cli.js';
import { runInProcess } from '../harness/cli-in-process.js';
import { Cluster } from '../harness/cluster.js';
import { startDev } from '../harness/dev-run.js';
import { reserveBasePort, reservePorts } from '../harness/ports.js';
import { ask, EXPIRED, type Pem, TestCa, tlsFlags, writePem } from '../harness/tls.js';
import { waitFor } from '../harness/wait-for.js';

t.test('certs creates a cluster’s files, and replaces none unless told to', async (t) => {
  const directory = t.testdir();
  const certs = (...words: string[]) => runInProcess(['certs', ...words, '--dir', directory]);
  const read = (name: string): string => readFileSync(path.join(directory, name), 'utf8');
  matchExactly(t, await certs('client', 'a'), { status: 64, err: /certs init creates a CA/ });
  matchExactly(t, await certs('init', '--node', '1=db:7401'), {
    status: 64,
    err: /without a port/,
  });
  const nodes = ['--node', '1=db-1,10.0.0.1,[::ffff:1.2.3.4],::1', '--node', '2=db-2'];
  matchExactly(t, await certs('init', ...nodes, '--client', 'a/b,c'), { status: 0 });
  const node = new X509Certificate(read('node-1.crt'));
  t.match(node.subjectAltName, /^DNS:db-1, IP Address:10.0.0.1, .*URI:urn:holdfast:node:1$/);
  t.ok(node.checkIP('::1') && node.checkIP('::ffff:1.2.3.4'));
  t.equal(new X509Certificate(read('client-a%2Fb%2Cc.crt')).toLegacyObject().subject.CN, 'a/b,c');
  const before = read('node-1.key');
  matchExactly(t, await certs('init'), { status: 64, err: /never replaced/ });
  matchExactly(t, await certs('node', '1', '--host', 'db-1'), { status: 64, err: /--force/ });
  t.equal(read('node-1.key'), before);
  matchExactly(t, await certs('node', '1', '--force'), { status: 0, err: /^$/ });
  t.equal(new X509Certificate(read('node-1.crt')).subjectAltName, node.subjectAltName);
  matchExactly(t, await certs('node', '3'), { status: 64, err: /name the hosts/ });
  matchExactly(t, await certs('node', '1', '--host', 'db-1', '--force'), {
    status: 0,
    err: /no longer names 10\.0\.0\.1, /,
  });
  t.not(read('node-1.key'), before);
  for (const key of ['ca.key', 'node-1.key', 'node-2.key']) {
    t.equal(statSync(path.join(directory, key)).mode & 0o777, 0o600, key);
  }
});

t.test('each unusable file is refused with its cause', async (t) => {
  const directory = t.testdir();
  const ca = await TestCa.create();
  const good = await ca.node(1);
  const future = { notBefore: new Date('2090'), notAfter: new Date('2091') };
  const cases: readonly (readonly [Pem, RegExp])[] = [
    [{ ...good, key: (await ca.node(1)).key }, /--tls-key .* does not match/],
    [await ca.node(1, EXPIRED), /expired at 2002/],
    [await ca.node(1, future), /not valid before 2090/],
    [{ ...good, ca: (await TestCa.create()).pair.cert }, /is not signed by a CA in --tls-ca/],
    [await ca.node(2), /is that of node 2; node 1 needs/],
    [await ca.client('a'), /is not a node certificate/],
    [{ ...good, cert: good.key }, /contains no PEM certificate/],
    [{ ...good, key: good.cert }, /contains no PEM private key/],
    [{ ...good, ca: good.ca + good.ca.slice(0, 200) }, /certificate 2 is damaged or incomplete/],
  ];
  for (const [pem, cause] of cases) {
    await t.rejects(checkNodeCertificate(await readTlsFiles(writePem(directory, pem)), 1), cause);
  }
  const [client, peer] = (await reservePorts(2)).map((port) => `127.0.0.1:${port}`);
  const data = path.join(directory, 'data');
  const serve = ['serve', '--node-id=1', `--data=${data}`, `--client=${client}`, `--peer=${peer}`];
  serve.push(`--clients=1=${client}`, `--peers=1=${peer}`);
  const missing = tlsFlags({ ...writePem(directory, good), key: path.join(directory, 'none') });
  matchExactly(t, await runCli(t, [...serve, ...missing]), {
    status: 78,
    out: /cannot be read \(ENOENT/,
  });
  t.notOk(existsSync(data), 'the refusal leaves no trace');
  matchExactly(t, await runInProcess([...serve, '--tls-required']), {
    status: 64,
    err: /--tls-cert/,
  });
});

t.test(
  'a node with a foreign certificate is not bootstrapped, and both ends say why',
  async (t) => {
    const directory = t.testdir();
    const [ca, foreign] = [await TestCa.create(), await TestCa.create()];
    const trusting = { ...(await foreign.node(2)), ca: ca.pair.cert + foreign.pair.cert };
    const files = [
      writePem(`${directory}/1`, await ca.node(1)),
      writePem(`${directory}/2`, trusting),
    ];
    const nodeArguments = (nodeId: number): string[] => tlsFlags(files[nodeId - 1]!);
    const cluster = await Cluster.start({
      test: t,
      nodes: 2,
      waitsForLeader: false,
      nodeArguments,
    });
    await waitFor('node 1', () => /node 2 at .*not signed by a trusted CA/.test(cluster.output(1)));
    await waitFor('node 2', () =>
      /node 1 at .*certificate was not accepted/.test(cluster.output(2)),
    );
    t.notMatch(cluster.output(1) + cluster.output(2), 'bootstrap record stored');
  },
);

t.test('a member that restarts with another CA is a warning on both sides', async (t) => {
  const directory = t.testdir();
  const [ca, foreign] = [await TestCa.create(), await TestCa.create()];
  const write = async (from: TestCa, id: number) =>
    writePem(`${directory}/${id}`, await from.node(id));
  const files = [await write(ca, 1), await write(ca, 2)];
  const nodeArguments = (nodeId: number): string[] => tlsFlags(files[nodeId - 1]!);
  const cluster = await Cluster.start({ test: t, nodes: 2, nodeArguments });
  await cluster.kill(2);
  await write(foreign, 2);
  cluster.launchOnly(2);
  for (const nodeId of [1, 2]) {
    const line = () => /^.*is unreachable: .*not signed.*$/m.exec(cluster.output(nodeId))?.[0];
    t.match(await waitFor('the log line', line), '"level":"warn"');
  }
});

t.test('dev --tls needs no preparation, and says where its CA is', async (t) => {
  const port = await reserveBasePort();
  const dev = await startDev(t, t.testdir(), port, ['--tls', '--nodes', '1']);
  const caFile = /^holdfast: TLS CA (.*)$/m.exec(dev.out)?.[1] ?? '';
  t.match(dev.out, `http https://127.0.0.1:${port + 101}`);
  const ca = readFileSync(caFile, 'utf8');
  matchExactly(t, await ask(`https://localhost:${port + 101}/v1/locks`, { ca }), { status: 200 });
  matchExactly(t, await ask(`http://127.0.0.1:${port + 101}/v1/locks`), { status: 403 });
  dev.signal('SIGTERM');
  t.equal((await dev.ended).status, 0);
});

t.test('startCluster can use TLS', async (t) => {
  await using cluster = await startCluster({ tls: true });
  await using client = await connect({ endpoints: cluster.endpoints, tls: cluster.tls });
  t.ok(await client.withLock('a', ({ token }) => token > 0));
  t.match(cluster.httpUrl, /^https:/);
});
