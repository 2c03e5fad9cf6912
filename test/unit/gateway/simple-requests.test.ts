/** The fast path of Node's engine must be indistinguishable from node:http. */

import { PassThrough } from 'node:stream';
import t, { type Test } from 'tap';
import { NodeServer } from '../../../src/gateway/http/engines/node-server.js';
import { parseSimpleRequest } from '../../../src/gateway/http/engines/simple-request.js';
import { SocketStream } from '../../../src/gateway/http/engines/socket-stream.js';
import type { HttpCall } from '../../../src/gateway/http/requests/http-call.js';
import { HTTP_KEEP_ALIVE_MS, HTTP_RECEIVE_MS_MAX } from '../../../src/gateway/limits.js';
import { UNREAD_MS_MAX } from '../../../src/net/limits.js';
import { OPEN_POLICY } from '../../../src/net/port-policy.js';
import { UNKNOWN_ORIGIN } from '../../../src/replica/base/origin.js';
import { waitFor } from '../../cluster/harness/wait-for.js';
import { testBothWays, threadsFor } from '../net/both-ways.js';
import { RawClient } from '../net/raw-client.js';
import { useVirtualTime } from '../virtual-time.js';

const POST =
  'POST /a%2Fb?c=d HTTP/1.1\r\nHost: h\r\nIdempotency-Key: k 1\r\nContent-Length: 2\r\n\r\n{}';
const get = (path: string): string => `GET ${path} HTTP/1.1\r\n\r\n`;
const bytesOf = (text: string): Buffer => Buffer.from(text, 'latin1');

/** Answers with the request as it was parsed. Calls to /held are left to the test. */
async function serve(t: Test) {
  const held: HttpCall[] = [];
  const onCall = (call: HttpCall): void => {
    if (call.head.path === '/held') held.push(call);
    else call.readBody((body) => call.answer(200, [['a', 'b']], JSON.stringify([call.head, body])));
  };
  const handlers = { onCall, onUpgrade: () => null };
  const server = new NodeServer(handlers, OPEN_POLICY, await threadsFor(t));
  const port = await server.listen('127.0.0.1', 0);
  t.teardown(() => server.close());
  const connect = (text: string): RawClient => {
    const client = new RawClient(t, port);
    client.send(bytesOf(text));
    return client;
  };
  return { held, connect };
}

/** The response to `request`, without its date. */
function ask({ socket }: RawClient, request: string): Promise<string> {
  return new Promise((resolve) => {
    socket.once('data', (bytes) => resolve(String(bytes).replace(/Date: .*/, '')));
    socket.write(bytesOf(request));
  });
}

function* mutationsOf(text: string): Generator<string> {
  for (let at = 0; at < text.length; at += 1) {
    for (const piece of ['', ...' \t\r\n\0:?#%;,+-_0a"\\\x7f\xe9', '\r\n', '\r\n ']) {
      yield text.slice(0, at) + piece + text.slice(at);
      yield text.slice(0, at) + piece + text.slice(at + 1);
    }
  }
}

t.test('whatever the fast path takes, node:http reads and answers alike', async (t) => {
  const { connect } = await serve(t);
  const [fast, general] = [connect(''), connect('')];
  await ask(general, 'PUT / HTTP/1.1\r\n\r\n');
  let compared = 0;
  for (const text of new Set(
    [POST, get('/'), 'DELETE /?? HTTP/1.1\r\n\r\n'].flatMap((each) => [...mutationsOf(each)]),
  )) {
    const request = parseSimpleRequest(bytesOf(text), UNKNOWN_ORIGIN);
    if (request === null || request.bodyStart + request.head.contentLength > text.length) continue;
    const [given, wanted] = await Promise.all([ask(fast, text), ask(general, text)]);
    if (given !== wanted) return void t.equal(given, wanted, JSON.stringify(text));
    compared += 1;
  }
  t.ok(compared > 500, `${compared} requests`);
});

t.test('a header about framing or the connection leaves the fast path', async (t) => {
  const headers = ['Content-Length: 2', 'Transfer-Encoding: chunked', 'Expect: 100-continue'];
  for (const header of [...headers, 'Connection: close', 'Proxy-Connection: close', 'Upgrade: a']) {
    t.equal(parseSimpleRequest(bytesOf(POST.replace('Host: h', header)), UNKNOWN_ORIGIN), null);
  }
});

testBothWays('a request may be split at any byte', async (t) => {
  const { connect } = await serve(t);
  const other = connect('');
  const answers = new Set<string>();
  for (let at = 1; at < POST.length; at += 1) {
    const client = connect('');
    await ask(client, POST);
    client.send(bytesOf(POST.slice(0, at)));
    answers.add(await ask(other, POST)).add(await ask(client, POST.slice(at)));
  }
  t.equal(answers.size, 1);
});

testBothWays('requests and a half-close behind an open call are served in order', async (t) => {
  const { connect, held } = await serve(t);
  const client = connect(get('/held'));
  const call = await waitFor('the call', () => held[0]);
  client.socket.end(get('/second') + get('/third'));
  await ask(connect(''), POST);
  t.equal(client.received.length, 0);
  call.answer(200, [], 'first');
  t.match(String(await client.ended()), /first.*second.*third/s);
});

testBothWays('a half-close ends a wait, also behind many requests', async (t) => {
  const { connect, held } = await serve(t);
  const client = connect(get('/held'));
  const call = await waitFor('the call', () => held[0]);
  call.beginWait();
  client.socket.end(get(`/${'a'.repeat(400)}`).repeat(1_000));
  t.ok(await waitFor('the disconnect', () => call.isGone));
});

testBothWays('silent, unread and idle connections time out, and a wait does not', async (t) => {
  const time = useVirtualTime(t);
  const { connect, held } = await serve(t);
  const [silent, unread] = [connect(''), connect(get('/held'))];
  unread.socket.pause();
  (await waitFor('the call', () => held[0])).answer(200, [], Buffer.alloc(32 << 20));
  const [idle, waiting] = [connect(''), connect(get('/held'))];
  const wait = await waitFor('the wait', () => held[1]);
  await ask(idle, POST);
  // An empty line is no request, so the connection stays idle.
  idle.send(bytesOf('\r\n'));
  await ask(connect(''), POST);
  time.advance(1.1 * HTTP_RECEIVE_MS_MAX);
  t.match(String(await silent.ended()), /^HTTP\/1.1 408/);
  time.advance(UNREAD_MS_MAX);
  await ask(idle, POST);
  unread.socket.resume();
  t.ok((await unread.ended()).length < 32 << 20);
  time.advance(1.1 * HTTP_KEEP_ALIVE_MS);
  await idle.ended();
  wait.answer(200, [], '');
  t.match(String(await waiting.bytes(12)), /^HTTP\/1.1 200/);
});

testBothWays('long input behind a wait is served whole afterwards', async (t) => {
  const { connect, held } = await serve(t);
  const client = connect(get('/held'));
  const call = await waitFor('the call', () => held[0]);
  call.beginWait();
  client.send(bytesOf(`${get(`/${'a'.repeat(400)}`).repeat(500)}GET / HTTP/1.0\r\n\r\n`));
  await ask(connect(''), POST);
  call.answer(200, [], '');
  t.equal(String(await client.ended()).match(/200 OK/g)?.length, 502);
});

t.test('a stream counts the backlog of its socket, and reports when it stays', async (t) => {
  const time = useVirtualTime(t);
  const stream = new SocketStream(new PassThrough({ write: () => undefined }), Buffer.alloc(0));
  stream.end('last');
  await new Promise((resolve) => setImmediate(resolve));
  t.equal(stream.writableLength + stream.bytesBelow, 4);
  const reported = t.emits(stream, 'unread');
  time.advance(UNREAD_MS_MAX);
  await reported;
});
