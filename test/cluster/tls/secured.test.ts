/** A cluster that was bootstrapped with --tls-required, as its clients and operators use it. */
import { once } from 'node:events';
import { writeFileSync } from 'node:fs';
import path from 'node:path';
import t from 'tap';
import { WebSocket } from 'ws';
import { connect } from '../../../src/client/index.js';
import { askIdentity, offerBootstrapRecord } from '../../../src/net/peers/bootstrap-client.js';
import { dialForward } from '../../../src/net/peers/forward-client.js';
import { fetchManifest } from '../../../src/net/peers/snapshot-client.js';
import { identifyPeer } from '../../../src/ops/recovery/backup.js';
import { matchExactly } from '../../repo/match-exactly.js';
import { endpointOf } from '../acceptance/raw-connection.js';
import { runCli } from '../harness/cli.js';
import { runInProcess } from '../harness/cli-in-process.js';
import { Cluster } from '../harness/cluster.js';
import { NO_LOG_TAIL } from '../harness/compact.js';
import { damageLog } from '../harness/damage.js';
import { joiningWords } from '../harness/member-cli.js';
import { ask, EXPIRED, open, type Pem, TestCa } from '../harness/tls.js';
import { waitFor } from '../harness/wait-for.js';

const cluster = await Cluster.start({
  test: t,
  nodes: 3,
  tls: 'required',
  nodeArguments: (nodeId) => [
    ...NO_LOG_TAIL,
    '--http-engine',
    ['auto', 'uws'][nodeId - 1] ?? 'node',
  ],
});
const ca = TestCa.read(cluster.certsDirectory);
const foreign = await TestCa.create();
const tls = { ca: ca.pair.cert };
const caFile = path.join(cluster.certsDirectory, 'ca.crt');
const endpoints = cluster.endpoints;

const root = await ca.client('root');
/** Gets a token once authentication is on. */
const flags = ['--tls-ca', caFile, '--timeout', '60s'];

async function post(route: string, body: object = {}): Promise<Record<string, string>> {
  const url = `${cluster.httpUrl(await cluster.leader())}/v1/auth/${route}`;
  const answer = await ask(url, root, { ...body, actor: 'test', reason: 'test' });
  if (answer.status !== 200) throw new Error(answer.body);
  return JSON.parse(answer.body);
}

function holdfast(...words: string[]): ReturnType<typeof runInProcess> {
  return runInProcess([...words, ...flags], cluster.endpointList);
}

t.test('a client finds the leader through a follower, locks and watches', async (t) => {
  const follower = cluster.endpoint(await cluster.follower());
  await using client = await connect({ endpoints: [follower], tls: { ca: Buffer.from(tls.ca) } });
  const lease = await client.acquire('watched');
  for await (const item of client.watch('watched', { fromRevision: lease.revision })) {
    if (item.type === 'progress') continue;
    matchExactly(t, item, { name: 'watched', token: lease.token });
    break;
  }
});

t.test('HTTPS, SSE and WSS work with every --http-engine, and are forwarded', async (t) => {
  for (const nodeId of cluster.nodeIds) {
    const url = `${cluster.httpUrl(nodeId)}/v1/locks/web-${nodeId}`;
    const stream = await open(`${url}/watch`, tls);
    let events = '';
    stream.on('data', (chunk) => (events += chunk)).on('error', () => undefined);
    const socket = new WebSocket(`${url.replace('https', 'wss')}/watch`, tls);
    let messages = '';
    await once(
      socket.on('message', (data) => (messages += data)),
      'open',
    );
    await waitFor('both streams to begin', () => events.includes('revision') && messages !== '');
    matchExactly(t, await ask(`${url}/acquire`, tls, {}), {
      status: 200,
      body: /"fencing_token":\d/,
    });
    await waitFor('the event', () => [events, messages].every((all) => all.includes('granted')));
    stream.destroy();
    socket.terminate();
  }
  t.match(cluster.output(2), "--http-engine uws is ignored, and Node's engine serves");
});

t.test('plain text is refused on every port with a reason, except for the probes', async (t) => {
  await t.rejects(connect({ endpoints }), {
    code: 'UNAUTHENTICATED',
    message: /only TLS.*--tls-ca/,
  });
  matchExactly(t, await runInProcess(['status'], cluster.endpointList), {
    status: 77,
    err: /only TLS/,
  });
  const url = cluster.httpUrl(1).replace('https', 'http');
  for (const route of ['/metrics', '/v1/locks/livez', '/']) {
    matchExactly(t, await ask(url + route), { status: 403, body: /use https/ }, route);
  }
  for (const route of ['/livez', '/readyz'])
    matchExactly(t, await ask(url + route), { body: /"node":1/ });
  await t.rejects(askIdentity(endpointOf(cluster.peerEndpoint(1))), /accepts only TLS/);
  const { body } = await ask(`${cluster.httpUrl(1)}/metrics`, tls);
  for (const port of ['client', 'http', 'peer']) {
    t.match(body, `holdfast_connections_refused_total{port="${port}",reason="plain_text"}`);
  }
});

t.test('a client says why it does not trust a node', async (t) => {
  const untrusted = { retryable: false, message: /not signed by a trusted CA.*tls\.ca/ };
  await t.rejects(connect({ endpoints, tls: true }), untrusted);
  await t.rejects(connect({ endpoints, tls: { ca: foreign.pair.cert } }), untrusted);
  await t.rejects(connect({ endpoints, tls: { ...tls, servername: 'db' } }), /other host names/);
});

t.test('a client certificate is optional, and one that does not verify is refused', async (t) => {
  const url = `${cluster.httpUrl(1)}/v1/locks`;
  const good = await ca.client('billing');
  await (await connect({ endpoints, tls: good })).close();
  matchExactly(t, await ask(url, good), { status: 200 });
  for (const bad of [await foreign.client('billing'), await ca.client('billing', EXPIRED)]) {
    const refusal = { code: 'UNAUTHENTICATED', message: /certificate was not accepted/ };
    await t.rejects(connect({ endpoints, tls: { ...bad, ...tls } }), refusal);
    matchExactly(t, await ask(url, { ...bad, ...tls }), { status: 401 });
  }
  await waitFor('the cause in the log', () => cluster.output(1).includes('CERT_HAS_EXPIRED'));
});

t.test('only the certificate of a member acts as that member', async (t) => {
  const address = endpointOf(cluster.peerEndpoint(1));
  const as = (pem: Partial<Pem>) => ({ tls: { ...pem, ...tls }, isTlsRequired: true });
  const own = as(await ca.node(2));
  const { bootstrapRecord, hello: anonymous } = await identifyPeer(address, undefined, own);
  const hello = { ...anonymous, nodeId: 2, diskId: bootstrapRecord.members[1]!.diskId };
  const record = (await askIdentity(address, undefined, own)).record!;
  const { signal } = new AbortController();
  const others = [{}, await foreign.node(2), await ca.client('2'), await ca.node(9)];
  for (const credentials of others.map(as)) {
    const refusal = { name: 'CredentialsRefused' };
    await t.rejects(fetchManifest({ address, hello, leastIndex: 0, credentials }), refusal);
    await t.rejects(offerBootstrapRecord(address, record, undefined, credentials), refusal);
    t.equal(await dialForward(address, hello, credentials, signal), null);
  }
  const asThree = { address, hello, leastIndex: 0, credentials: as(await ca.node(3)) };
  await t.rejects(fetchManifest(asThree), /needs the certificate of node 2/);
  await t.rejects(fetchManifest({ ...asThree, credentials: own }), /has no snapshot/);
  await t.rejects(askIdentity({ ...address, nodeId: 2 }, undefined, own), /that of node 1, not 2/);
});

t.test('commands reach the client, HTTP and peer ports', async (t) => {
  const http = cluster.nodeIds.map((id) => cluster.httpUrl(id).replace('https://', '')).join(',');
  matchExactly(t, await holdfast('status'), {
    status: 0,
    out: /level +tls +version\n.* required +\d/,
  });
  matchExactly(t, await holdfast('verify', '--http', http, '--scrub'), {
    status: 0,
    out: /\d segments?,/,
  });
  matchExactly(t, await holdfast('backup', '--to', path.join(cluster.directory, 'backup')), {
    status: 0,
  });
  matchExactly(t, await holdfast('explain', 'web-1'), { status: 0 });
  matchExactly(t, await holdfast('admin', 'ls', 'connections'), { status: 0 });
  const token = path.join(cluster.directory, 'token');
  writeFileSync(token, '\ufeffsome-token\r\n');
  const environment = { HOLDFAST_TLS_CA: caFile, HOLDFAST_ENDPOINTS: cluster.endpointList };
  const lock = ['lock', '--auth-token-file', token, 'job', '--', 'echo', 'ran'];
  matchExactly(t, await runCli(t, lock, environment), { status: 0, out: 'ran\n' });
});

t.test('a revoked token ends calls and watches, and a function supplies the next', async (t) => {
  await post('principals/root', { roles: 'admin' });
  const [first, second] = [
    await post('principals/root/tokens'),
    await post('principals/root/tokens'),
  ];
  cluster.credentials = { tls: root };
  await post('enable');
  await cluster.settled();
  const refusal = { code: 'UNAUTHENTICATED' };
  await t.rejects(connect({ endpoints, tls, authToken: 'wrong' }), refusal);
  let authToken = first['token'] ?? '';
  await using fixed = await connect({ endpoints, tls, authToken });
  await using rotating = await connect({ endpoints, tls, authToken: () => authToken });
  const lease = await rotating.acquire('rotating');
  const watch = fixed.watch('rotating', { snapshot: true })[Symbol.asyncIterator]();
  await watch.next();
  authToken = second['token'] ?? '';
  await post(`tokens/${first['token_id']}/revoke`);
  await cluster.settled();
  await t.rejects(fixed.acquire('other', { deadlineMs: 60_000 }), refusal);
  await t.rejects(async () => {
    while (!(await watch.next()).done);
  }, refusal);
  await t.resolves(lease.renew());
  await t.rejects(
    askIdentity(endpointOf(cluster.peerEndpoint(1)), undefined, { tls, isTlsRequired: true }),
    /may take backups/,
  );
  matchExactly(t, await holdfast('snapshot'), { status: 77 });
  writeFileSync(path.join(cluster.directory, 'token'), authToken);
  flags.push('--auth-token-file', path.join(cluster.directory, 'token'));
  t.notMatch(cluster.nodeIds.map((nodeId) => cluster.output(nodeId)).join(), 'hf_');
});

t.test('a follower asks the other members for their health as a node', async (t) => {
  const url = `${cluster.httpUrl(await cluster.follower())}/v1/cluster/health`;
  const health = await waitFor('all members to be up', async () => {
    const json = JSON.parse((await ask(url, root)).body);
    return json.members_up === 3 ? json : null;
  });
  t.equal(health.leader_id, await cluster.leader());
  t.equal((await ask(url, tls)).status, 401);
});

t.test('a new member joins and fetches a snapshot', async (t) => {
  await waitFor('the logs to be cut', async () => {
    await ask(`${cluster.httpUrl(1)}/v1/locks/filler/acquire`, root, { wait_ms: 0 });
    await holdfast('snapshot');
    const statuses = await cluster.settled();
    return statuses.every(({ counters }) => (counters['log_base_index'] ?? 0) > 0);
  });
  const joining = await cluster.join(4);
  matchExactly(
    t,
    await holdfast('member', 'add', '4', ...joiningWords(joining), '--reason', 'test'),
    {
      status: 0,
    },
  );
  await waitFor(
    'the snapshot',
    async () => (await cluster.status(4)).counters['snapshots_installed'] === 1,
  );
});

t.test('repair fetches a snapshot without the certificate of the node', async (t) => {
  const nodeId = await cluster.follower();
  await ask(`${cluster.httpUrl(nodeId)}/v1/locks/to-be-damaged/acquire`, root, {});
  await cluster.settled();
  // A scrub seals the log's segment.
  await holdfast('verify', '--scrub', '--http', cluster.httpUrl(nodeId).replace('https://', ''));
  await cluster.terminate(nodeId);
  damageLog(cluster.dataDirectory(nodeId), 'to-be-damaged');
  const repaired = await holdfast('repair', '--folder', cluster.dataDirectory(nodeId));
  matchExactly(t, repaired, { status: 0, out: /has the snapshot of index/ });
});
