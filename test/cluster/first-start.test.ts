/** A node's first start: alone, or with one file for all nodes, probes and `holdfast init`. */
import fs from 'node:fs';
import { get } from 'node:http';
import path from 'node:path';
import t from 'tap';
import { issueInto } from '../../src/ops/certificates/certificate-directory.js';
import { startCluster } from '../../src/testing/index.js';
import { matchExactly } from '../repo/match-exactly.js';
import { Cli, runCli } from './harness/cli.js';
import { runInProcess } from './harness/cli-in-process.js';
import { Cluster } from './harness/cluster.js';
import { type Addresses, flagsOf, reserve, stop } from './harness/lone-node.js';
import { waitFor } from './harness/wait-for.js';

/** `STATUS BODY`, over a new connection and with a Host that no node knows. */
function probe({ http }: Addresses, route: string): Promise<string> {
  return new Promise((resolve, reject) => {
    const options = { agent: false, headers: { host: 'unknown.example' } };
    get(`http://${http}${route}`, options, async (response) => {
      resolve(`${response.statusCode} ${(await response.toArray()).join('')}`);
    }).on('error', reject);
  });
}

function untilReady(node: Addresses): Promise<boolean> {
  return waitFor('readiness', async () => (await probe(node, '/readyz')).startsWith('200'));
}

t.test('a node without peers waits for init, and then stays that cluster', async (t) => {
  const [at, other] = [await reserve(), await reserve()];
  const data = path.join(t.testdir(), 'data');
  const serve = ['serve', '--data', data, ...flagsOf(at)];
  const clusters: unknown[] = [];
  for (const isEmpty of [true, false]) {
    const node = new Cli(t, serve);
    if (isEmpty) {
      await waitFor('waiting', async () => /^503 .*holdfast init/.test(await probe(at, '/readyz')));
      t.match((await runInProcess(['init', '--data', data])).out, /^cluster \w{32} is created/);
    }
    await untilReady(at);
    clusters.push(await waitFor('the log', () => /"cluster":"(\w+)"/.exec(node.out)?.[1]));
    if (clusters.length === 1)
      matchExactly(t, await runCli(t, serve), { status: 78, out: /FOLDER_LOCKED/ });
    await stop(t, node);
  }
  t.equal(clusters[1], clusters[0]);
  const peers = [`--peers=1=${at.peer},2=${other.peer}`, '--node-id=1'];
  matchExactly(t, await runCli(t, [...serve, ...peers]), {
    status: 78,
    out: /single-node cluster/,
  });

  const growing = new Cli(t, serve);
  await untilReady(at);
  const add = ['member', 'add', '2', '--disk', 'ab'.repeat(16), '--reason', 'growth'];
  const added = await runInProcess(
    [...add, '--peer', other.peer, '--client', other.client],
    at.client,
  );
  t.equal(added.status, 0, added.err);
  await stop(t, growing);
  matchExactly(t, await runCli(t, serve), { status: 78, out: /a cluster of the nodes 1, 2/ });
  const member = new Cli(t, [...serve, ...peers]);
  await untilReady(at);
  await stop(t, member);
});

t.test('nodes with one file answer probes and wait, until init creates the cluster', async (t) => {
  const directory = t.testdir();
  const places = [await reserve(), await reserve()];
  const [first, second] = places as [Addresses, Addresses];
  const subjects = [1, 2].map((nodeId) => ({ nodeId, hosts: ['127.0.0.1'] }));
  await issueInto({ directory, subjects, isNewAuthority: true, replaces: false });
  const config = path.join(directory, 'holdfast.yaml');
  const list = (port: keyof Addresses): string => places.map((at) => at[port]).join(', ');
  fs.writeFileSync(
    config,
    `data: data-{node-id}\npeers: ${list('peer')}\nclients: ${list('client')}\nno-ballast: true
http-prefix: /locks\ntls:\n  cert: node-{node-id}.crt\n  key: node-{node-id}.key\n  ca: ca.crt
  required: true\n`,
  );
  const start = (nodeId: number, { http }: Addresses): Cli =>
    new Cli(t, ['serve', '--config', config], {
      HOLDFAST_NODE_ID: `${nodeId}`,
      HOLDFAST_HTTP: http,
    });
  const data = path.join(directory, 'data-1');
  const alone = ['serve', '--data', data, ...flagsOf(await reserve())];
  const init = (...flags: string[]) => runInProcess(['init', '--data', data, ...flags]);
  matchExactly(t, await init('--timeout=1ms'), { status: 69, err: /no node is running/ });

  const nodes = [start(1, first)];
  await waitFor('the reason', async () =>
    /^503 .*holdfast init/.test(await probe(first, '/readyz')),
  );
  t.equal(await probe(first, '/locks/livez'), '200 {"live":true,"node":1}');
  matchExactly(t, await runCli(t, alone), { status: 78, out: /was waiting for its cluster/ });
  const early = new Cli(t, ['init', '--config', config], { HOLDFAST_NODE_ID: '1' });
  await waitFor('init to name the missing node', () => /not reached yet: 2/.test(early.err));
  early.signal('SIGINT');
  t.equal((await early.ended).status, 69);

  nodes.push(start(2, second));
  for (const at of places) {
    await waitFor('waiting', async () => /^503 .*holdfast init/.test(await probe(at, '/readyz')));
  }
  const created = init();
  const answers = new Set<string>();
  // A refused connection rejects, and so fails the test.
  while (!(await probe(first, '/readyz')).startsWith('200'))
    answers.add(await probe(first, '/livez'));
  t.strictSame([...answers], ['200 {"live":true,"node":1}'], 'the probe has no gap');
  const { out } = await created;
  t.match(out, /^cluster \w{32} is created/);
  matchExactly(t, await init(), { status: 0, out: out.replace('is created', 'exists already') });
  t.notOk(fs.existsSync(path.join(data, 'init-request')));
  await untilReady(second);
  for (const node of nodes) await stop(t, node);
  matchExactly(t, await runCli(t, alone), {
    status: 78,
    out: /belongs to a cluster of the nodes 1, 2/,
  });
});

t.test('a joining node answers probes while it waits', async (t) => {
  const [at, other] = [await reserve(), await reserve()];
  const peers = `--peers=1=${other.peer},2=${at.peer}`;
  const data = path.join(t.testdir(), 'data');
  const node = new Cli(t, [
    'serve',
    '--join',
    '--node-id=2',
    peers,
    '--data',
    data,
    ...flagsOf(at),
  ]);
  await waitFor('the reason', async () => /^503 .*to be added/.test(await probe(at, '/readyz')));
  t.match(await probe(at, '/livez'), /^200/);
  t.match(await probe(at, '/v1/status'), /^503 .*NO_QUORUM/);
  const events = fetch(`http://${at.http}/v1/watch`, { headers: { accept: 'text/event-stream' } });
  await t.rejects(events, { cause: { code: 'UND_ERR_SOCKET' } }, 'an EventSource would try again');
  t.match(await probe(at, '/livez'), /^200/);
  await stop(t, node);
});

t.test('a test cluster ignores the variables that configure a node', async (t) => {
  const variables = { HOLDFAST_CONFIG: '/none', HOLDFAST_JOIN: 'true' };
  Object.assign(process.env, variables);
  t.teardown(() => {
    for (const name of Object.keys(variables)) delete process.env[name];
  });
  const cluster = await startCluster();
  t.equal((await fetch(`${cluster.httpUrl}/readyz`)).status, 200);
  await cluster.stop();
});

t.test('a joining node names its disk at every log level', async (t) => {
  const nodeArguments = (nodeId: number) => (nodeId === 2 ? ['--log-level', 'silent'] : []);
  const cluster = await Cluster.start({ test: t, nodes: 1, nodeArguments });
  const { disk } = await cluster.join(2);
  t.match(cluster.output(2), `holdfast member add 2 --disk ${disk}`);
});
