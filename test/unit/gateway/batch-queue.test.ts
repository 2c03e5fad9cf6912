/** When queued batches start. */
import { once } from 'node:events';
import { type AddressInfo, connect, createServer } from 'node:net';
import { setImmediate as turn } from 'node:timers/promises';
import t, { type Test } from 'tap';
import { BatchQueue } from '../../../src/gateway/http/batches/batch-queue.js';
import {
  HTTP_BATCH_ITEMS_MAX,
  HTTP_BATCH_RUNNING_MAX,
  HTTP_BATCHES_QUEUED_MAX,
} from '../../../src/gateway/limits.js';
import { arrayAt } from '../../../src/wire/msgpack/reader.js';
import { waitFor } from '../../cluster/harness/wait-for.js';
import { matchExactly } from '../../repo/match-exactly.js';
import { loneShards } from '../client/shards/lone-shards.js';
import { loneGateways, serve } from './lone-gateways.js';

/** A frame has two elements before its requests. */
const requestsIn = (bytes: Uint8Array, start: number, end: number) =>
  arrayAt(bytes, start, end) - 2;

function fullQueue(): BatchQueue {
  const queue = new BatchQueue(() => undefined);
  for (let count = 0; count < HTTP_BATCH_RUNNING_MAX; count += 1) queue.count(1);
  return queue;
}

t.test('batches wait until items are answered, and tenants take turns', async (t) => {
  const queue = fullQueue();
  const started: string[] = [];
  for (const name of ['a1', 'a2', 'a3', 'b1', 'b2'])
    queue.add(name[0]!, false, () => started.push(name));
  await turn();
  t.strictSame([started, queue.isFree], [[], false]);
  queue.count(-1);
  t.strictSame(started, [], 'none starts inside the turn of the replica');
  await waitFor('the batches', () => started.length === 5);
  t.strictSame(started, ['a1', 'b1', 'a2', 'b2', 'a3']);
});

t.test('one tenant cannot fill the queue', async (t) => {
  const queue = fullQueue();
  const add = (tenant: string) => queue.add(tenant, false, () => undefined);
  const taken = Array.from({ length: HTTP_BATCHES_QUEUED_MAX }, () => add('a')).filter(Boolean);
  t.ok(taken.length < HTTP_BATCHES_QUEUED_MAX);
  t.ok(add('b'));
});

t.test('a flood of batches puts a bounded number of items ahead of a renewal', async (t) => {
  const { main } = loneShards();
  let [answered, arrived, isStalled] = [0, 0, true];
  const settle = main.node.settle.bind(main.node);
  main.node.settle = (...given) => (isStalled ? undefined : settle(...given));
  const { replica } = main.node;
  const receive = replica.receive.bind(replica);
  let most = 0;
  replica.receive = (...given) => {
    arrived += requestsIn(given[1], given[2], given[3]);
    most = Math.max(most, arrived - answered);
    return receive(...given);
  };
  const url = `http://${await serve(t, main, () => (answered += 1))}/v1/batch`;
  const release = { release: { lease_id: 'ab'.repeat(16) } };
  const body = JSON.stringify({ requests: Array(HTTP_BATCH_ITEMS_MAX).fill(release) });
  const headers = { 'content-type': 'application/json', 'holdfast-deadline-ms': '60000' };
  const send = () => fetch(url, { method: 'POST', headers, body });
  const batches = Array.from({ length: 24 }, send);
  await waitFor('the first batches', () => arrived >= HTTP_BATCH_RUNNING_MAX);
  // The gateway has read the other batches once it has answered this later request.
  await fetch(url.replace('/v1/batch', '/livez'));
  isStalled = false;
  for (const response of await Promise.all(batches)) {
    const { statuses } = (await response.json()) as { statuses: number[] };
    t.strictSame(statuses, Array(HTTP_BATCH_ITEMS_MAX).fill(410));
  }
  t.equal(most, HTTP_BATCH_RUNNING_MAX);
});

/** Fills a node with batches that it does not answer until `resume` is called. */
async function stalled(t: Test) {
  const { main, ask } = await loneGateways(t);
  let [arrived, isStalled] = [0, true];
  const settle = main.node.settle.bind(main.node);
  main.node.settle = (...given) => (isStalled ? undefined : settle(...given));
  const receive = main.node.replica.receive.bind(main.node.replica);
  main.node.replica.receive = (...given) => {
    arrived += requestsIn(given[1], given[2], given[3]);
    return receive(...given);
  };
  const send = (requests: unknown[], deadlineMs = 60_000) =>
    ask(main, 'POST /v1/batch', { requests }, { 'holdfast-deadline-ms': `${deadlineMs}` });
  const full = Array(HTTP_BATCH_ITEMS_MAX).fill({ release: { lease_id: 'ab'.repeat(16) } });
  const running = Array.from({ length: HTTP_BATCH_RUNNING_MAX / full.length }, () => send(full));
  await waitFor('the first batches', () => arrived >= HTTP_BATCH_RUNNING_MAX);
  const resume = () => {
    isStalled = false;
    return Promise.all(running);
  };
  return { main, ask, send, resume };
}

t.test('a queued batch is refused at its deadline, and never runs', async (t) => {
  const { main, ask, send, resume } = await stalled(t);
  const refusal = await send([{ acquire: { name: 'late' } }], 20);
  matchExactly(t, refusal, { error: { code: 'OVERLOADED', outcome: 'none' } });
  await resume();
  await send([{ acquire: { name: 'later' } }]);
  t.equal((await ask(main, 'GET /v1/locks/late')).last_revision, null);
});

t.test('a batch of releases goes before the queued acquires of its tenant', async (t) => {
  const queue = fullQueue();
  const started: string[] = [];
  for (const name of ['a1', 'a2', 'a3 releases', 'b1', 'a4 releases']) {
    queue.add(name[0]!, name.endsWith('releases'), () => started.push(name));
  }
  queue.count(-1);
  await waitFor('the batches', () => started.length === 5);
  t.strictSame(started, ['a3 releases', 'b1', 'a4 releases', 'a1', 'a2']);
});

t.test('new connections are accepted between queued batches', async (t) => {
  const server = createServer().listen(0, '127.0.0.1');
  await once(server, 'listening');
  t.teardown(() => server.close());
  let [accepted, started] = [0, 0];
  server.on('connection', (socket) => {
    accepted += 1;
    socket.destroy();
  });
  const queue = fullQueue();
  const { port } = server.address() as AddressInfo;
  for (let count = 0; count < 64; count += 1) {
    const socket = connect(port, '127.0.0.1').on('error', () => undefined);
    t.teardown(() => socket.destroy());
  }
  const acceptedBefore: number[] = [];
  const start = () => {
    acceptedBefore[started++] = accepted;
    // Each batch fills the node, and is answered in the next round.
    queue.count(1);
    setImmediate(() => queue.count(-1));
  };
  for (let count = 0; count < 8; count += 1) queue.add('a', false, start);
  queue.count(-1);
  await waitFor('the batches', () => started === 8);
  t.equal(acceptedBefore.at(-1), 64);
});
