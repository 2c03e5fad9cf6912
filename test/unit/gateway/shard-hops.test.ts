/** A request's hops, against scripted shards on loopback. */
import { once } from 'node:events';
import http from 'node:http';
import https from 'node:https';
import type { AddressInfo } from 'node:net';
import { PassThrough } from 'node:stream';
import { mock } from 'node:test';
import type { TLSSocket } from 'node:tls';
import t, { type Test } from 'tap';
import { HttpCall, type ResponsePort } from '../../../src/gateway/http/requests/http-call.js';
import { RequestHead } from '../../../src/gateway/http/requests/request-head.js';
import { matchRoute } from '../../../src/gateway/http/requests/route-match.js';
import type { HopReply } from '../../../src/gateway/shards/hop.js';
import { openMerged } from '../../../src/gateway/shards/merged-stream.js';
import { place } from '../../../src/gateway/shards/placement.js';
import { RemoteHops } from '../../../src/gateway/shards/remote-hops.js';
import { RoutedExchange } from '../../../src/gateway/shards/routed-exchange.js';
import { type RoutedRequest, readRequest } from '../../../src/gateway/shards/routed-request.js';
import { relay } from '../../../src/gateway/shards/stream-relay.js';
import { NO_CREDENTIALS } from '../../../src/net/peers/node-socket.js';
import { NO_CREDENTIAL, OPEN } from '../../../src/replica/connections/identity.js';
import { ErrorCode } from '../../../src/schema/errors.js';
import { SHARD_METRICS } from '../../../src/server/shard-metrics.js';
import { type Pem, TestCa } from '../../cluster/harness/tls.js';
import { matchExactly } from '../../repo/match-exactly.js';
import { recordOf, shardsOf } from './shard-map.js';

const CALLER = {
  token: Buffer.from('t'),
  credential: NO_CREDENTIAL,
  identity: OPEN,
  isPrincipal: true,
};
const refusal = (code: string, more = {}) =>
  JSON.stringify({ error: { code, outcome: 'none', ...more } });
const sendTo = (shard: number, epoch: number) =>
  refusal('WRONG_SHARD', { shard, owner_shard: shard, epoch, checked_epoch: epoch });

/** A node that gives these answers in turn, and then succeeds. At null it hangs up. */
async function scripted(t: Test, answers: ([number, string] | null)[] = [], pem?: Pem) {
  const requests: http.IncomingMessage[] = [];
  const server = pem
    ? https.createServer({ ...pem, requestCert: true, rejectUnauthorized: false })
    : http.createServer();
  const node = { requests, address: '', state: 'ready', streams: [] as http.ServerResponse[] };
  server.on('request', (request, response) => {
    const isProbe = request.url === '/readyz';
    if (node.state === 'silent') return void (isProbe || requests.push(request));
    if (isProbe) return void response.writeHead(node.state === 'ready' ? 200 : 503).end();
    if (request.url?.includes('/observe')) {
      node.streams.push(response.writeHead(200, { 'holdfast-node': 1 }));
      return void response.write('event: leader\ndata: {}\n\n');
    }
    const answer = answers[requests.push(request) - 1];
    if (answer === null) response.destroy();
    else response.writeHead(answer?.[0] ?? 200, { 'holdfast-node': 1 }).end(answer?.[1] ?? '{}');
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  t.teardown(() => void server.close().closeAllConnections());
  return Object.assign(node, { address: `127.0.0.1:${(server.address() as AddressInfo).port}` });
}

function arrive(method: string, path: string) {
  const call = new HttpCall(new RequestHead(method, path, ''), {} as ResponsePort);
  const { route, subject } = matchRoute(method, path);
  const request = readRequest(call, { route: route!, subject, isSocket: false }, Buffer.alloc(0));
  return { call, request: request as RoutedRequest };
}

/** An acquire at main, which names the shard `next` whenever it is asked itself. */
function acquire(
  nodes: { address: string }[],
  { credentials = NO_CREDENTIALS, deadlineMs = 60_000, next = 1 } = {},
) {
  const map = shardsOf({ 'eu/': 1 });
  map.shards = [
    recordOf(0),
    recordOf(
      1,
      nodes.map(({ address }) => address),
    ),
  ];
  const remote = new RemoteHops(1, () => credentials);
  const serve = (inner: HttpCall): void => inner.answer(421, [], sendTo(next, 7));
  const { call, request } = arrive('POST', '/v1/locks/eu%2Fa/acquire');
  const parts = { map: () => map, remote, serve };
  const exchange = new RoutedExchange(
    parts,
    call,
    CALLER,
    request,
    { shard: next, isFixed: false },
    deadlineMs,
  );
  return exchange.run().finally(() => remote.close());
}

t.test('a slot without an owner is retried under one id, until the deadline', async (t) => {
  const target = await scripted(t, Array(3).fill([421, sendTo(0, 0)]));
  matchExactly(t, await acquire([target]), { status: 200 });
  const keys = target.requests.map(({ headers }) => headers['idempotency-key']);
  t.strictSame(keys, Array(4).fill(String(keys[0])));
  matchExactly(t, await acquire([], { next: 0, deadlineMs: 1 }), { code: ErrorCode.ShardMoving });
});

t.test('a write goes to the next node only if it had no effect', async (t) => {
  const [unfit, good] = [
    await scripted(t, [[503, refusal('NOT_LEADER')], null]),
    await scripted(t),
  ];
  matchExactly(t, await acquire([unfit, good]), { status: 200 });
  matchExactly(t, await acquire([unfit, good]), { code: ErrorCode.UnknownOutcome });
  t.equal(good.requests.length, 1);
});

/** Sends hops to a shard of two nodes, from a gateway that prefers the first. */
async function twoNodes(t: Test) {
  const [first, second] = [await scripted(t), await scripted(t)];
  const remote = new RemoteHops(1, () => NO_CREDENTIALS);
  t.teardown(() => remote.close());
  const send = (method: string, path: string, deadlineMs = 60_000) => {
    const { call, request } = arrive(method, path);
    const shard = recordOf(1, [first.address, second.address]);
    const reply = remote.send(call, shard, request.hop, performance.now() + deadlineMs);
    return Object.assign(reply, { call });
  };
  return { first, second, send };
}

const [ACQUIRE, OBSERVE] = ['/v1/locks/a/acquire', '/v1/elections/a/observe'];

t.test('the nodes of another shard are judged by their /readyz', async (t) => {
  t.jobs = 5;
  t.test('no request goes to a node that is not ready while another is', async (t) => {
    for (const state of ['unready', 'silent']) {
      const { first, second, send } = await twoNodes(t);
      first.state = state;
      matchExactly(t, await send('POST', ACQUIRE), { status: 200 });
      t.strictSame([first.requests.length, second.requests.length], [0, 1]);
    }
  });

  t.test(
    'a stream ends when its node stops being ready, and the next goes elsewhere',
    async (t) => {
      const { first, second, send } = await twoNodes(t);
      const { rest } = (await send('GET', OBSERVE)) as HopReply;
      first.state = 'unready';
      await new Promise((resolve) => rest?.on('close', resolve));
      await send('GET', OBSERVE);
      t.strictSame([first.streams.length, second.streams.length], [1, 1]);
    },
  );

  t.test('without a ready node, a request is tried, but no stream begins', async (t) => {
    const { first, second, send } = await twoNodes(t);
    first.state = second.state = 'unready';
    matchExactly(t, await send('POST', ACQUIRE), { status: 200 });
    matchExactly(t, await send('GET', OBSERVE, 1), { reason: 'no node of it is ready' });
    const waiting = send('GET', OBSERVE);
    second.state = 'ready';
    matchExactly(t, await waiting, { status: 200 });
    t.equal(first.streams.length, 0);
  });

  t.test('a read leaves a node that falls silent, and a write is not sent twice', async (t) => {
    const { first, second, send } = await twoNodes(t);
    await send('GET', '/v1/locks/a');
    first.state = 'silent';
    const [read, write] = await Promise.all([send('GET', '/v1/locks/a'), send('POST', ACQUIRE)]);
    matchExactly(t, [read, write], [{ status: 200 }, { mayHaveTakenEffect: true }]);
    t.strictSame([first.requests.length, second.requests.length], [3, 1]);
  });

  t.test('a silent node is left even if every caller gives up first', async (t) => {
    const { first, second, send } = await twoNodes(t);
    await send('GET', '/v1/locks/a');
    first.state = 'silent';
    while (second.requests.length === 0) {
      const reply = send('GET', '/v1/locks/a');
      setTimeout(() => reply.call.disconnected(), 200);
      await reply;
    }
    t.ok(first.requests.length > 1);
  });
});

t.test('a merged watch adds the owners that its parts name, and needs them all', async (t) => {
  const messageOf = (owners?: string[]) =>
    `event: progress\ndata: ${JSON.stringify({ owners })}\n\n`;
  const map = shardsOf({});
  const names = [0, 1].map((number) => recordOf(number).name);
  const other = await scripted(t, [
    [200, messageOf(names)],
    [200, messageOf()],
    [503, refusal('SHARD_MOVING')],
  ]);
  map.shards = [recordOf(0), recordOf(1, [other.address])];
  const remote = new RemoteHops(1, () => NO_CREDENTIALS);
  t.teardown(() => remote.close());
  const serve = (inner: HttpCall): void => {
    inner.beginStream([], () => undefined);
    inner.write(messageOf(names));
  };
  const open = () => {
    const { call, request } = arrive('GET', '/v1/watch');
    return openMerged({ map: () => map, remote, serve }, call, CALLER, request, {
      nodeId: 1,
      leaderId: 1,
    });
  };
  const merged = (await open()) as HopReply;
  merged.rest?.destroy();
  t.strictSame([merged.status, other.requests.length], [200, 1]);
  matchExactly(t, await open(), { code: ErrorCode.CrossShard }, 'a released node names no owners');
  matchExactly(t, await open(), { status: 503 });
});

t.test('a token goes only to a node of the CA, and without this node’s certificate', async (t) => {
  const [ca, other] = [await TestCa.create(), await TestCa.create()];
  const credentials = { tls: await ca.node(1), isTlsRequired: true };
  const pems = [undefined, await other.node(1), await ca.client('alice'), await ca.node(2)];
  const nodes = await Promise.all(pems.map((pem) => scripted(t, [], pem)));
  matchExactly(t, await acquire(nodes, { credentials }), { status: 200 });
  t.strictSame(
    nodes.map(({ requests }) => requests.length),
    [0, 0, 0, 1],
  );
  const { headers, socket } = nodes[3]!.requests[0]!;
  matchExactly(t, headers, { authorization: 'Bearer t', host: 'localhost' });
  t.equal((socket as TLSSocket).authorized, false);
});

t.test('without TLS, a token may go only to loopback', async (t) => {
  const remote = new RemoteHops(1, () => NO_CREDENTIALS);
  const shard = recordOf(1, ['db.invalid:1', '127.0.0.1:2']);
  t.strictSame(remote.endpointsOf(shard, true), [{ host: '127.0.0.1', port: 2 }]);
  t.equal(remote.endpointsOf(shard, false).length, 2);
});

t.test('a detached shard owns nothing, and asks another one about names', async (t) => {
  const map = Object.assign(shardsOf({}), { isAttached: false });
  const placeOf = (path: string) =>
    place(arrive('GET', path).request, map, OPEN.rights, () => false);
  t.strictSame(placeOf('/v1/locks/a'), { shard: 1, isFixed: false });
  matchExactly(t, placeOf('/v1/locks'), { code: ErrorCode.ShardMoving });
  t.strictSame(
    SHARD_METRICS.map(({ read }) => read(map)[0]?.value),
    [1, 65_536, 0],
  );
});

t.test('a relay pauses for a slow reader, and drops half a message', async (t) => {
  const rest = new PassThrough({ encoding: 'utf8' });
  const sent: unknown[] = [];
  const send = (event: string, revision: number) => void sent.push([event, revision]);
  const sink = { isBlocked: true, send, end: () => sent.push('end'), fail: () => t.fail() };
  relay(':\n\nevent: snapshot\ndata: {"revision":4}\n\nid: 5\nev', rest, sink);
  t.ok(rest.isPaused());
  sink.isBlocked = false;
  await once(rest.end('ent: granted\ndata: {}\n\nid: 6\nevent: ended\ndata: {'), 'close');
  t.strictSame(sent, [['snapshot', 4], ['granted', 5], 'end']);
});

t.test('a relay ends a stream that stays silent, but not for a slow reader', async (t) => {
  const ignore = (): void => undefined;
  const [silent, unread] = [new PassThrough(), new PassThrough()];
  mock.timers.enable({ apis: ['setTimeout'] });
  relay('', silent, { isBlocked: false, send: ignore, end: ignore, fail: ignore });
  relay('', unread, { isBlocked: true, send: ignore, end: ignore, fail: ignore });
  for (let ms = 0; ms < 20_000; ms += 20) mock.timers.tick(20);
  mock.timers.reset();
  t.strictSame([silent.destroyed, unread.destroyed], [true, false]);
});
