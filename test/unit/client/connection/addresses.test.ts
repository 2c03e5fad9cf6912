/** Every connection works through the given endpoints, and only to the client's own cluster. */

import t from 'tap';
import type { Client } from '../../../../src/client/client.js';
import { CommandKind } from '../../../../src/schema/commands.js';
import { ErrorCode } from '../../../../src/schema/errors.js';
import { FakeClock } from '../fake-clock.js';
import { FakeCluster } from '../fake-cluster.js';
import type { FakeServer, FakeWire } from '../fake-network.js';
import { advanced, connected, connectedTo, rejected } from '../fixture.js';

const FRONT = 'front.test:7400';

/** Five nodes that answer watches and audits; the addresses that they advertise lead nowhere. */
function behind(pick: () => number) {
  const clock = new FakeClock();
  const cluster = new FakeCluster(clock, 5);
  const { network } = cluster;
  const chosen = new WeakMap<FakeWire, FakeServer>();
  network.servers.set(FRONT, {
    onRequest: (request) => {
      const { wire } = request;
      if (!chosen.has(wire)) chosen.set(wire, network.servers.get(cluster.address(pick()))!);
      chosen.get(wire)?.onRequest(request);
    },
    onHangUp: () => undefined,
  });
  for (const address of cluster.endpoints) network.blackHole(address);
  serveStreams(cluster);
  return { clock, cluster };
}

function serveStreams(cluster: FakeCluster): void {
  cluster.interfere = ({ command }) => {
    if (command === CommandKind.Audit)
      return { reply: cluster.ok([[], 8, 1, 7, cluster.clusterId]) };
    if (command !== CommandKind.Watch) return undefined;
    return { reply: { ...cluster.ok([[], 7, null]), code: ErrorCode.Watching } };
  };
}

const STREAMS: Record<string, (client: Client) => AsyncIterable<unknown>> = {
  watch: (client) => client.watch('a'),
  audit: (client) => client.audit({ from: 1, deadlineMs: 900 }),
};

async function first(items: AsyncIterable<unknown>): Promise<unknown> {
  for await (const item of items) return item;
  throw new Error('the stream ended without an item');
}

for (const [name, open] of Object.entries(STREAMS)) {
  t.test(`${name} works through a forwarded port`, async (t) => {
    const { clock, cluster } = behind(() => 1);
    const client = await connectedTo(clock, cluster, { endpoints: [FRONT] });
    for (let count = 0; count < 6; count += 1) {
      t.ok(await advanced(clock, first(open(client)), 1_200));
    }
  });

  t.test(`${name} goes on at a member when the given endpoint is gone`, async (t) => {
    const clock = new FakeClock();
    const cluster = new FakeCluster(clock);
    const client = await connectedTo(clock, cluster, { endpoints: [cluster.address(1)] });
    serveStreams(cluster);
    cluster.elect(2, true);
    t.ok(await advanced(clock, first(open(client))));
  });

  t.test(`${name} is not sent to another cluster at the same addresses`, async (t) => {
    const { clock, cluster, client } = await connected();
    serveStreams(cluster);
    cluster.clusterId = new Uint8Array(16).fill(8);
    const error = await rejected(advanced(clock, first(open(client))), 'BAD_REQUEST');
    t.match(error.message, /is of cluster (08){16}, wanted (07){16}/);
    t.equal(cluster.seen(CommandKind.Watch).length + cluster.seen(CommandKind.Audit).length, 0);
  });
}

t.test('one search finds the leader behind a round-robin load balancer', async (t) => {
  let turn = 0;
  const { clock, cluster } = behind(() => {
    turn += 1;
    return (turn % 5) + 1;
  });
  const client = await connectedTo(clock, cluster, { endpoints: [FRONT] });
  t.equal(client.counters.seekFailures, 0);
});

t.test('the first answer fixes the cluster, also when that node does not lead', async (t) => {
  const clock = new FakeClock();
  const cluster = new FakeCluster(clock);
  cluster.leaderId = 0;
  const client = await connectedTo(clock, cluster, { needs: 'node' });
  t.equal(client.clusterId, '07'.repeat(16));
  cluster.clusterId = new Uint8Array(16).fill(8);
  cluster.leaderId = 1;
  await rejected(advanced(clock, client.acquire('a')), 'BAD_REQUEST');
  await rejected(connectedTo(clock, cluster, { clusterId: '07'.repeat(16) }), 'BAD_REQUEST');
});

t.test('endpoints of two clusters are refused, whichever answers first', async (t) => {
  const clock = new FakeClock();
  const [cluster, other] = [new FakeCluster(clock, 1), new FakeCluster(clock, 1)];
  other.clusterId = new Uint8Array(16).fill(8);
  other.address = () => FRONT;
  cluster.network.servers.set(FRONT, other.network.servers.get(cluster.address(1))!);
  const endpoints = [...cluster.endpoints, FRONT];
  for (let count = 0; count < 8; count += 1) {
    const error = await rejected(connectedTo(clock, cluster, { endpoints }), 'BAD_REQUEST');
    t.match(error.message, /endpoints lead to two clusters/);
  }
  t.equal(clock.timers + cluster.network.wires.size, 0);
  const clusterId = '07'.repeat(16);
  t.equal((await connectedTo(clock, cluster, { endpoints, clusterId })).clusterId, clusterId);
});

t.test('a path that takes 1.6 s for the handshake is usable', async (t) => {
  const clock = new FakeClock();
  const cluster = new FakeCluster(clock, 1);
  cluster.network.latencyMs = 800;
  const client = await connectedTo(clock, cluster);
  t.equal((await advanced(clock, client.acquire('a'))).state, 'held');
});
