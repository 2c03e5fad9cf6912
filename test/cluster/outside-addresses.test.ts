/**
 * A cluster whose advertised client addresses do not work from here: two lead nowhere, and one to
 * another cluster. It is reached through a load balancer, or through one forwarded port.
 */

import { existsSync } from 'node:fs';
import net from 'node:net';
import path from 'node:path';
import t from 'tap';
import { connect } from '../../src/client/index.js';
import { runInProcess } from './harness/cli-in-process.js';
import { Cluster } from './harness/cluster.js';
import { reservePorts } from './harness/ports.js';

const other = await Cluster.start({ test: t, nodes: 1 });
const [nowhere2, nowhere3] = await reservePorts(2);
const advertised = `1=${other.endpoint(1)},2=127.0.0.1:${nowhere2},3=127.0.0.1:${nowhere3}`;
const cluster = await Cluster.start({
  test: t,
  nodes: 3,
  nodeArguments: () => ['--clients', advertised],
});
const directory = t.testdir();

/** A TCP proxy to the client port of the node that `pick` names for each connection. */
async function proxy(pick: () => number): Promise<string> {
  const server = net.createServer((near) => {
    const far = net.connect(Number(cluster.endpoint(pick()).split(':')[1]), '127.0.0.1');
    near
      .on('error', () => undefined)
      .on('close', () => far.destroy())
      .pipe(far);
    far
      .on('error', () => undefined)
      .on('close', () => near.destroy())
      .pipe(near);
  });
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
  server.unref();
  return `127.0.0.1:${(server.address() as net.AddressInfo).port}`;
}

let turn = 0;
const balancer = await proxy(() => {
  turn += 1;
  return (turn % 3) + 1;
});
const follower = await cluster.follower();
const forwarded = await proxy(() => follower);
await using client = await connect({ endpoints: balancer, deadlineMs: 60_000 });
await client.acquire('mine', { ttlMs: 600_000, deadlineMs: 60_000 });

async function run(words: string, endpoints: string) {
  const end = await runInProcess([...words.split(' '), '--json', '--timeout', '60s'], endpoints);
  return { ...end, json: JSON.parse(end.out || end.err) };
}

await t.test('every node forwards an HTTP request over the leader’s peer address', async (t) => {
  for (const nodeId of cluster.nodeIds) {
    const url = `${cluster.httpUrl(nodeId)}/v1/locks/at-${nodeId}/acquire`;
    const headers = { 'content-type': 'application/json' };
    const answer = await fetch(url, { method: 'POST', headers, body: '{"ttl_ms":600000}' });
    t.equal(answer.status, 200, await answer.text());
    t.not((await client.get(`at-${nodeId}`)).holder, null);
  }
});

await t.test('status and verify find every node behind a load balancer', async (t) => {
  const { status, json } = await run('status', `${balancer}, `);
  t.equal(status, 0);
  t.equal(json.cluster_id, client.clusterId);
  t.strictSame(
    json.nodes.map((node: { reachable: boolean }) => node.reachable),
    [true, true, true],
  );
  const verified = await run('verify', balancer);
  t.strictSame(verified.json.digests.compared, [1, 2, 3]);
  t.equal(verified.status, 0, verified.out);
});

await t.test('status through a follower’s port finds that the cluster serves', async (t) => {
  const { status, json } = await run('status', forwarded);
  t.equal(status, 0);
  t.equal(json.leader, await cluster.leader());
});

await t.test('backup and snapshot learn the peers from the cluster of the endpoints', async (t) => {
  const backup = await run(`backup --to ${path.join(directory, 'right')}`, forwarded);
  t.equal(backup.status, 0, backup.out);
  t.equal(backup.json.cluster_id, client.clusterId);
  const { snapshots } = (await run('snapshot', balancer)).json;
  t.strictSame(snapshots.map((each: { node_id: number }) => each.node_id).sort(), [1, 2, 3]);
});

await t.test('a peer or HTTP port of another cluster is refused', async (t) => {
  const to = path.join(directory, 'wrong');
  const peers = `--peers ${other.peerEndpoint(1)}`;
  const http = `--http ${new URL(other.httpUrl(1)).host}`;
  for (const words of [`backup --to ${to} ${peers}`, `snapshot ${peers}`, `verify ${http}`]) {
    const { status, json } = await run(words, balancer);
    t.not(status, 0, words);
    t.match(json.error.message, new RegExp(`is of cluster [0-9a-f]{32}, .*${client.clusterId}`));
  }
  t.notOk(existsSync(to));
});

await t.test('reads work through a follower’s port', async (t) => {
  for (const words of ['get mine', 'ls', 'explain mine', 'admin ls sessions', 'member list']) {
    const { status, err } = await run(words, forwarded);
    t.equal(status, 0, `${words}: ${err}`);
  }
});

await t.test('transfer works through a load balancer', async (t) => {
  const { status, json } = await run(`transfer ${follower}`, balancer);
  t.equal(status, 0);
  t.equal(json.leader, follower);
});
