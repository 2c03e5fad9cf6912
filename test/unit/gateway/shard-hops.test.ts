/** A request's hops, against scripted shards on loopback. */
import { once } from 'node:events';
import http from 'node:http';
import https from 'node:https';
import type { AddressInfo } from 'node:net';
import { PassThrough } from 'node:stream';
import type { TLSSocket } from 'node:tls';
import t, { type Test } from 'tap';
import { HttpCall, type ResponsePort } from '../../../src/gateway/http/http-call.js';
import { RequestHead } from '../../../src/gateway/http/request-head.js';
import { matchRoute } from '../../../src/gateway/http/route-match.js';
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
  server.on('request', (request, response) => {
    const answer = answers[requests.push(request) - 1];
    if (answer === null) response.destroy();
    else response.writeHead(answer?.[0] ?? 200, { 'holdfast-node': 1 }).end(answer?.[1] ?? '{}');
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  t.teardown(() => void server.close());
  return { requests, address: `127.0.0.1:${(server.address() as AddressInfo).port}` };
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
  const placeOf = (path: string) => place(arrive('GET', path).request, map, OPEN.rights);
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
