/** A CI platform as a node meets it: keys behind a proxy, several claims, short-lived tokens. */
import { execFile } from 'node:child_process';
import { once } from 'node:events';
import { renameSync, writeFileSync } from 'node:fs';
import http from 'node:http';
import https from 'node:https';
import net, { type AddressInfo, type Server } from 'node:net';
import { pipeline } from 'node:stream';
import { promisify } from 'node:util';
import t from 'tap';
import { connect } from '../../../src/client/index.js';
import { compiledFile } from '../../repo/paths.js';
import { runInProcess } from '../harness/cli-in-process.js';
import { Cluster } from '../harness/cluster.js';
import { TERMS, TestIssuer } from '../harness/issuer.js';
import { OpenSsl } from '../harness/openssl.js';
import { json, memberArguments } from '../harness/restored-cluster.js';
import { waitFor } from '../harness/wait-for.js';
import { bearer, Operator } from './operator.js';

async function listen(server: Server): Promise<number> {
  await once(server.listen(0, '127.0.0.1').unref(), 'listening');
  return (server.address() as AddressInfo).port;
}

const nowMs = Date.now() + 60_000;
const directory = t.testdir({ clock: `=${nowMs}` });
const openssl = new OpenSsl(directory);
const ca = openssl.authority('Provider CA');
const issuer = new TestIssuer();
let published = issuer.jwks;
const { cert, key } = openssl.node({ by: ca, names: 'DNS:ci.test' });
const providerPort = await listen(
  https.createServer({ cert, key }, (_, answer) => answer.end(published)),
);
/** It leads every name to the provider. */
const proxy = http.createServer().on('connect', (_, socket) => {
  socket.write('HTTP/1.1 200 OK\r\n\r\n');
  pipeline(socket, net.connect(providerPort, '127.0.0.1'), socket, () => undefined);
});
const proxyUrl = `http://127.0.0.1:${await listen(proxy)}`;
const cluster = await Cluster.start({
  test: t,
  nodes: 1,
  nodeFlags: [`--import=${compiledFile('test/cluster/harness/shifted-clock.ts')}`],
  nodeEnvironment: () => ({
    TEST_CLOCK_FILE: `${directory}/clock`,
    NODE_EXTRA_CA_CERTS: `${ca.stem}.crt`,
    https_proxy: proxyUrl,
    no_proxy: 'other.test',
  }),
});
const operator = await Operator.of(t, cluster);
await operator.grant('jobs', 'lock');
for (const name of ['worker', 'deployer']) await operator.principal(name, 'jobs');
await operator.enable();
writeFileSync(`${directory}/root`, operator.token);

function cli(line: string) {
  const words = [...line.split(' '), '--auth-token-command', `cat ${directory}/root`];
  return runInProcess(words, cluster.endpointList);
}

async function whoIs(claims: object): Promise<string | number> {
  const headers = bearer(issuer.token('job', claims));
  const url = `${cluster.httpUrl(1)}/v1/auth/whoami`;
  const { status, json } = await operator.http.get(url, { headers });
  return status === 200 ? json.principal : status;
}

t.test('keys come through the proxy, and only with the provider’s certificate', async (t) => {
  const set = `auth issuer set ci --issuer ${TERMS.issuer} --audience holdfast --jwks-url`;
  const lists = (text: RegExp) =>
    waitFor(`${text}`, async () => text.test((await cli('auth issuer list')).out));
  await cli(`${set} https://wrong.test/keys`);
  t.ok(await lists(/ERR_TLS_CERT_ALTNAME_INVALID, through https_proxy/));
  await cli(`${set} https://ci.test/keys`);
  t.ok(await lists(/holdfast +1 +https:\/\/ci.test\/keys\n/));
});

t.test('two bindings are reported as alternatives, and --and requires both claims', async (t) => {
  const [repository, ref] = ['repository --value shop/a', 'ref --value main'];
  const bind = (claim: string, call = 'bind') =>
    cli(`auth ${call} worker --issuer ci --claim ${claim}`);
  t.equal((await bind(repository)).err, '');
  t.match((await bind(ref)).err, /are alternatives.*--and/);
  for (const claim of [repository, ref]) await bind(claim, 'unbind');
  t.equal((await bind(`${repository} --and protected=true --and-prefix ref=heads/`)).err, '');
  const listed =
    'protected is true and whose ref begins with heads/ and whose repository is shop/a';
  t.match((await cli('auth bindings')).out, listed);
  const good = { repository: 'shop/a', ref: 'heads/main', protected: true };
  const tokens = [good, { ...good, repository: 'stranger/a' }, { ...good, protected: false }];
  t.strictSame(await Promise.all(tokens.map(whoIs)), ['worker', 401, 401]);
  t.equal(
    (await bind(`protected --value true --and repository=shop/a --and-prefix ref=heads/`, 'unbind'))
      .status,
    0,
  );
  t.equal(await whoIs(good), 401);
});

t.test('a backup keeps all claims of a binding', async (t) => {
  await cli('auth bind deployer --issuer ci --value deploy --and ref=main');
  t.equal((await cli(`backup --to ${directory}/backup`)).status, 0);
  const places = ['--from', `${directory}/backup`, '--to', `${directory}/restored`];
  await json('restore', ...places, '--copy', ...memberArguments(1));
  const token = ['--auth-token-file', `${directory}/restored/restore.token`];
  const restored = await Cluster.start({
    test: t,
    nodes: 1,
    waitsForLeader: false,
    prepareDirectory: (_, own) => renameSync(`${directory}/restored/node-1`, `${own}/data`),
  });
  const listed = await waitFor(
    'the list',
    async () =>
      (await runInProcess(['auth', 'bindings', ...token], restored.endpointList)).out || null,
  );
  t.match(listed, 'whose ref is main and whose sub is deploy');
  await cli('auth unbind deployer --issuer ci --value deploy --and ref=main');
});

t.test('a binding that takes a running workload from its principal is reported', async (t) => {
  await cli('auth bind worker --issuer ci --prefix job:');
  await using client = await connect({
    endpoints: cluster.endpoints,
    authToken: issuer.token('job:1'),
  });
  const lease = await client.acquire('held', { ttlMs: 600_000 });
  const exact = 'deployer --issuer ci --value job:1';
  t.match((await cli(`auth bind ${exact}`)).err, /outranks that of worker.*leases 1/);
  await waitFor('the log', () => cluster.output(1).includes('is now bound to deployer'));
  await cli(`auth unbind ${exact}`);
  await lease.release();
});

t.test('holdfast lock runs its token command again, and warns about a fixed token', async (t) => {
  // The node's clock stands still, so this token always has four seconds left.
  writeFileSync(`${directory}/token`, issuer.token('job:1', { exp: nowMs / 1_000 + 4 }));
  const lock = (flag: string, value: string, job: string) => {
    const words = ['lock', 'job', '--endpoints', cluster.endpointList, flag, value];
    const main = compiledFile('src/cli/main.ts');
    return promisify(execFile)(process.execPath, [main, ...words, '--', 'sh', '-c', job]);
  };
  const fixed = await lock('--auth-token-file', `${directory}/token`, 'echo started >&2');
  t.match(fixed.stderr, /the token expires in .*--auth-token-command.*started/s);
  const runs = `${directory}/runs`;
  const untilRun = `: > ${runs}; until [ -s ${runs} ]; do sleep 0.1; done; echo done`;
  const fetching = `echo >> ${runs}; cat ${directory}/token`;
  const renewed = await lock('--auth-token-command', fetching, untilRun);
  t.equal(renewed.stdout, 'done\n');
  t.notMatch(renewed.stderr, /--auth-token-command/);
});

t.test('a provider that withdraws all its keys ends its tokens', async (t) => {
  t.equal(await whoIs({ sub: 'job:1' }), 'worker');
  published = '{"keys":[]}';
  // A token with an unknown key makes the node fetch.
  const headers = bearer(new TestIssuer().token('job:1'));
  await operator.http.get(`${cluster.httpUrl(1)}/v1/auth/whoami`, { headers });
  await waitFor('the refusal', async () => (await whoIs({ sub: 'job:1' })) === 401);
  await waitFor('the warning', async () =>
    /ci publishes no usable/.test(JSON.stringify(await cli('status'))),
  );
});
