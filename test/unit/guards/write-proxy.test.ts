/**
 * What bytes at the write proxy reach which server: targets that name another one, framing in two
 * ways, headers between neighbours, redirects past the proxy, and answers that are none.
 */
import { once } from 'node:events';
import { type AddressInfo, connect, createServer, type Server, type Socket } from 'node:net';
import { DatabaseSync } from '@photostructure/sqlite';
import t, { type Test } from 'tap';
import { PROXY_REQUESTS_MAX } from '../../../src/guards/limits.js';
import { BODY_BYTES_MAX } from '../../../src/guards/proxy/upstream.js';
import { WriteProxy } from '../../../src/guards/proxy/write-proxy.js';
import { SqliteGuard } from '../../../src/guards/sqlite/sqlite-guard.js';
import { waitFor } from '../../cluster/harness/wait-for.js';
import { matchExactly } from '../../repo/match-exactly.js';
import { useVirtualTime } from '../virtual-time.js';

const OK = 'HTTP/1.1 200 OK\r\ncontent-length: 2\r\n\r\nok';
const FENCE = 'holdfast-lock: a\r\nholdfast-token: 7\r\n';

function portOf(server: Server): number {
  return (server.address() as AddressInfo).port;
}

/** A server that keeps what it was sent, byte by byte, and answers `reply` to the first part. */
async function startServer(t: Test, reply: (socket: Socket) => string = () => OK) {
  const seen: string[] = [];
  const sockets = new Set<Socket>();
  const server = createServer((socket) => {
    const at = seen.push('') - 1;
    sockets.add(socket);
    socket.on('error', () => undefined);
    socket.on('data', (bytes) => {
      if (seen[at] === '') socket.write(reply(socket));
      seen[at] += bytes.toString('latin1');
    });
  });
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
  t.teardown(() => {
    for (const socket of sockets) socket.destroy();
    server.close();
  });
  return { seen, port: portOf(server) };
}

async function startProxy(t: Test, upstreamPort: number, upstreamMsMax = 5_000) {
  useVirtualTime(t);
  const database = new DatabaseSync(':memory:');
  new SqliteGuard(database); // creates the table of marks
  const upstream = `http://127.0.0.1:${upstreamPort}`;
  const options = { upstream, database, upstreamMsMax };
  const proxy = await WriteProxy.start(options, '127.0.0.1', 0);
  t.teardown(() => proxy.close());
  return { proxy, database };
}

/** Sends bytes as they are, and resolves with all that came until the proxy closed. */
function ask(port: number, bytes: string): Promise<string> {
  return new Promise((resolve) => {
    let text = '';
    const socket = connect(port, '127.0.0.1', () => socket.write(bytes, 'latin1'));
    socket.on('data', (part) => {
      text += part.toString('latin1');
    });
    socket.on('error', () => undefined); // followed by 'close'
    socket.on('close', () => resolve(text));
  });
}

function get(target: string, method = 'GET', more = ''): string {
  return `${method} ${target} HTTP/1.1\r\nHost: x\r\nConnection: close\r\n${more}\r\n`;
}

/** The error of a refusal, whose body is one object in one chunk. */
function bodyOf(text: string) {
  return JSON.parse(/\{.*\}/.exec(text)?.[0] ?? '{}').error;
}

t.test('a target that is not a path of this service reaches no server', async (t) => {
  const service = await startServer(t);
  const other = await startServer(t);
  const { proxy } = await startProxy(t, service.port);
  const place = `127.0.0.1:${other.port}/x`;
  const targets = [
    `//${place}`,
    `///${place}`,
    `http://${place}`,
    `HTTP://${place}`,
    `https://${place}`,
    `/\\${place}`,
    `/\\/${place}`,
    `/x\\..\\y`,
    '/x#y',
    '*',
  ];
  for (const target of targets) {
    for (const method of ['GET', 'PUT', 'OPTIONS']) {
      const text = await ask(proxy.port, get(target, method, FENCE));
      t.match(text, /^HTTP\/1\.1 400 /, `${method} ${target}`);
      matchExactly(t, bodyOf(text), { code: 'BAD_REQUEST', retryable: false, outcome: 'none' });
    }
  }
  for (const target of [`\\\\${place}`, `/\t/${place}`, '/\u00e9']) {
    const text = await ask(proxy.port, get(target, 'PUT', FENCE));
    t.match(text, /^HTTP\/1\.1 400 /, `${target} is no HTTP at all`);
  }
  const tunnel = await ask(proxy.port, get(`127.0.0.1:${other.port}`, 'CONNECT'));
  t.match(tunnel, /^HTTP\/1\.1 400 /, 'CONNECT');
  matchExactly(t, bodyOf(tunnel), { code: 'BAD_REQUEST', retryable: false, outcome: 'none' });
  const plain = await ask(proxy.port, get(`//${place}`));
  matchExactly(t, bodyOf(plain), { code: 'BAD_REQUEST', message: /path/, outcome: 'none' });
  t.same(other.seen, [], 'the other server');
  t.same(service.seen, [], 'the service');
  t.equal((await proxy.flights.mark('a')).token, 0, 'and no mark was raised');
});

t.test('a path is forwarded unchanged', async (t) => {
  const service = await startServer(t);
  const { proxy } = await startProxy(t, service.port);
  const paths = [
    '/a/../b',
    '/a//b',
    '/%2F%2f127.0.0.1/x',
    '/%5c',
    '/.//x',
    '/a?u=http://h//x',
    '/',
  ];
  for (const path of paths) t.match(await ask(proxy.port, get(path)), /^HTTP\/1\.1 200 /, path);
  t.same(
    service.seen.map((text) => text.split(' ')[1]),
    paths,
  );
});

t.test('framing that can be read in two ways is refused, and nothing is smuggled', async (t) => {
  const service = await startServer(t);
  const { proxy } = await startProxy(t, service.port);
  const head = `PUT /value HTTP/1.1\r\nHost: x\r\n${FENCE}`;
  const inner = 'PUT /smuggled HTTP/1.1\r\nHost: x\r\n\r\n';
  const both = `Content-Length: ${inner.length + 5}\r\nTransfer-Encoding: chunked\r\n`;
  const cases = [
    `${head}${both}\r\n0\r\n\r\n${inner}`,
    `${head}Content-Length: 1\r\nContent-Length: 2\r\n\r\nxy`,
    `${head}Content-Length: 1, 2\r\n\r\nxy`,
    `${head}Content-Length: +2\r\n\r\nxy`,
    `${head}Content-Length : 2\r\n\r\nxy`,
    `${head}Transfer-Encoding: xchunked\r\n\r\n0\r\n\r\n`,
    `${head}Transfer-Encoding: chunked, identity\r\n\r\n0\r\n\r\n`,
    `${head}Transfer-Encoding: chunked\r\n\r\n0x1\r\ny\r\n0\r\n\r\n`,
    `${head}X: a\rholdfast-token: 9\r\n\r\n`,
  ];
  for (const bytes of cases) {
    t.match(await ask(proxy.port, bytes), /^HTTP\/1\.1 400 /, JSON.stringify(bytes));
  }
  t.same(service.seen, []);
  const read = get('/', 'GET', `Content-Length: ${inner.length}\r\n`);
  await ask(proxy.port, `${read}${inner}`);
  matchExactly(t, service.seen, [/\r\nconnection: close\r\n/i], 'one request a connection');
  t.match(service.seen[0], new RegExp(`\r\ncontent-length: ${inner.length}\r\n`, 'i'));
});

t.test('hop-by-hop headers are dropped, and the others are forwarded', async (t) => {
  const service = await startServer(t);
  const { proxy } = await startProxy(t, service.port);
  const more = [
    'Upgrade: h2c',
    'HTTP2-Settings: AAMAAABkAAQAAP__',
    'TE: trailers',
    'Proxy-Connection: keep-alive',
    'Keep-Alive: timeout=5',
    'X-Secret: 1',
    'X-Kept: 2',
  ];
  const named = 'Connection: close, Upgrade, HTTP2-Settings, X-Secret, Host, Content-Length';
  const bytes = `GET /x HTTP/1.1\r\nHost: elsewhere\r\n${named}\r\n${more.join('\r\n')}\r\n\r\n`;
  t.match(await ask(proxy.port, bytes), /^HTTP\/1\.1 200 /);
  const [seen = ''] = service.seen;
  const lines = seen.trim().toLowerCase().split('\r\n').slice(1);
  const wanted = ['connection: close', 'content-length: 0', `host: 127.0.0.1:${service.port}`];
  t.same(lines.sort(), [...wanted, 'x-kept: 2']);
});

t.test('a read with a method override to a write needs a token', async (t) => {
  const service = await startServer(t);
  const { proxy } = await startProxy(t, service.port);
  for (const name of ['X-HTTP-Method-Override', 'X-HTTP-Method', 'X-Method-Override']) {
    const text = await ask(proxy.port, get('/value', 'GET', `${name}: PUT\r\n`));
    t.match(text, /^HTTP\/1\.1 400 /, name);
  }
  t.same(service.seen, []);
  const text = await ask(proxy.port, get('/value', 'GET', `X-HTTP-Method: PUT\r\n${FENCE}`));
  t.match(text, /^HTTP\/1\.1 200 /, 'and passes with one');
  t.equal((await proxy.flights.mark('a')).token, 7);
});

t.test('a header of the fence that comes twice is refused', async (t) => {
  const service = await startServer(t);
  const { proxy } = await startProxy(t, service.port);
  for (const again of ['holdfast-lock: b', 'holdfast-token: 8', 'holdfast-kind: shared']) {
    const twice = `${FENCE}holdfast-kind: exclusive\r\n${again}\r\n`;
    const text = await ask(proxy.port, get('/value', 'PUT', twice));
    t.match(text, /^HTTP\/1\.1 400 /, again);
    matchExactly(t, bodyOf(text), { code: 'BAD_REQUEST' });
  }
  t.same(service.seen, []);
});

t.test('a redirect to the service itself stays with the proxy', async (t) => {
  let location = '';
  const redirect = () =>
    `HTTP/1.1 307 See There\r\nlocation: ${location}\r\ncontent-length: 0\r\n\r\n`;
  const service = await startServer(t, redirect);
  const { proxy } = await startProxy(t, service.port);
  const cases = [
    [`http://127.0.0.1:${service.port}/new?x=1`, '/new?x=1'],
    [`HTTP://127.0.0.1:${service.port}`, '/'],
    [`//127.0.0.1:${service.port}/new`, '/new'],
    [`/\\127.0.0.1:${service.port}/new`, '/new'],
    [`http://127.0.0.1:${service.port}//elsewhere/x`, '/.//elsewhere/x'],
    ['/new', '/new'],
    ['../new', '../new'],
    ['http://127.0.0.1:1/new', 'http://127.0.0.1:1/new'],
    ['http://[', 'http://['],
  ];
  for (const [sent = '', wanted] of cases) {
    location = sent;
    const text = await ask(proxy.port, get('/value', 'PUT', FENCE));
    t.equal(/\r\nlocation: (.*)\r\n/i.exec(text)?.[1], wanted, sent);
  }
});

t.test('a malformed or unforwardable response causes a quarantine', async (t) => {
  const replies = [
    'HTTP/1.1 101 Switching Protocols\r\nconnection: upgrade\r\nupgrade: x\r\n\r\n',
    'HTTP/1.1 099 Low\r\ncontent-length: 0\r\n\r\n',
    'HTTP/1.1 200 OK\r\ncontent-length: 2\r\ntransfer-encoding: chunked\r\n\r\n0\r\n\r\n',
    'nonsense\r\n\r\n',
  ];
  for (const reply of replies) {
    const service = await startServer(t, () => reply);
    const { proxy } = await startProxy(t, service.port);
    const text = await ask(proxy.port, get('/value', 'PUT', FENCE));
    t.match(text, /^HTTP\/1\.1 504 /, reply);
    matchExactly(t, bodyOf(text), { code: 'UNKNOWN_OUTCOME', outcome: 'unknown' });
    matchExactly(t, proxy.flights.list(), [{ lock: 'a', token: 7, reason: 'broken' }]);
  }
});

t.test('a gateway error leaves the outcome of a write unknown', async (t) => {
  const late = 'HTTP/1.1 504 Gateway Timeout\r\ncontent-length: 2\r\n\r\nno';
  const { proxy } = await startProxy(t, (await startServer(t, () => late)).port);
  t.match(await ask(proxy.port, get('/value')), /^HTTP\/1\.1 504 .*no/s, 'a read gets it as it is');
  const text = await ask(proxy.port, get('/value', 'PUT', FENCE));
  matchExactly(t, bodyOf(text), { code: 'UNKNOWN_OUTCOME', outcome: 'unknown' });
  const row = { lock: 'a', token: 7, what: 'PUT /value', reason: 'status 504', status: 504 };
  t.same(proxy.flights.list(), [row]);
  matchExactly(t, proxy.tally, { accepted: 0, unknown: 1 });
});

t.test('a quarantine that is lifted while its write is under way is set again', async (t) => {
  const service = await startServer(t, () => '');
  const { proxy } = await startProxy(t, service.port, 200);
  const answered = ask(proxy.port, get('/value', 'PUT', FENCE));
  await waitFor('the write to reach the service', () => Boolean(service.seen[0]));
  t.equal(proxy.flights.list().length, 1);
  await proxy.flights.lift('a');
  t.same(proxy.flights.list(), []);
  useVirtualTime(t).advance(200);
  t.match(await answered, /^HTTP\/1\.1 504 /);
  const row = { lock: 'a', token: 7, what: 'PUT /value', reason: 'timeout' };
  t.same(proxy.flights.list(), [row]);
});

t.test('a sent write whose end cannot be recorded has an unknown outcome', async (t) => {
  let onReply = (): void => undefined;
  const service = await startServer(t, () => {
    onReply();
    return OK;
  });
  const { proxy, database } = await startProxy(t, service.port);
  onReply = () => database.exec('DROP TABLE holdfast_flights');
  const text = await ask(proxy.port, get('/value', 'PUT', FENCE));
  t.match(text, /^HTTP\/1\.1 500 /);
  matchExactly(t, bodyOf(text), { code: 'FAULT', outcome: 'unknown' });
});

t.test('an upstream is an origin, without path', async (t) => {
  const database = new DatabaseSync(':memory:');
  new SqliteGuard(database); // creates the table of marks
  for (const upstream of ['http://h/x', 'http://h/?x', 'http://h/#x', 'ftp://h', 'h:80', '']) {
    const starting = WriteProxy.start({ upstream, database }, '127.0.0.1', 0);
    await t.rejects(starting, { code: 'BAD_REQUEST' }, upstream);
  }
});

t.test('a request beyond those that the proxy holds is refused until there is room', async (t) => {
  const service = await startServer(t);
  const { proxy } = await startProxy(t, service.port);
  const head = get('/', 'PUT', `${FENCE}Content-Length: 9\r\nExpect: 100-continue\r\n`);
  const slow = Array.from({ length: PROXY_REQUESTS_MAX }, () => connect(proxy.port, '127.0.0.1'));
  for (const socket of slow) socket.write(head);
  await Promise.all(slow.map((socket) => once(socket, 'data')));
  const write = (): Promise<string> => ask(proxy.port, get('/', 'PUT', FENCE));
  matchExactly(t, bodyOf(await write()), { code: 'OVERLOADED', retryable: true, outcome: 'none' });
  t.same(service.seen, []);
  slow[0]?.destroy();
  await waitFor('room for one', async () => (await write()).startsWith('HTTP/1.1 200'));
  t.match(await write(), /^HTTP\/1\.1 200 /, 'who was answered has left its place');
  for (const socket of slow) socket.destroy();
});

t.test('an answer without a body keeps its Content-Length', async (t) => {
  for (const [method, status] of [
    ['HEAD', 200],
    ['GET', 304],
  ] as const) {
    const service = await startServer(
      t,
      () => `HTTP/1.1 ${status} X\r\ncontent-length: 77\r\n\r\n`,
    );
    const { proxy } = await startProxy(t, service.port);
    t.match(await ask(proxy.port, get('/value', method)), /\r\ncontent-length: 77\r\n/i, method);
  }
});

t.test('an answer that is too large to pass on is still an answer', async (t) => {
  const bytes = BODY_BYTES_MAX + 1;
  const head = `HTTP/1.1 201 Created\r\ncontent-length: ${bytes}\r\n\r\n`;
  const service = await startServer(t, () => head + 'x'.repeat(bytes));
  const { proxy } = await startProxy(t, service.port);
  const error = { code: 'TOO_LARGE', retryable: false, upstream_status: 201 };
  const written = await ask(proxy.port, get('/value', 'PUT', FENCE));
  t.match(written, /^HTTP\/1\.1 502 /);
  matchExactly(t, bodyOf(written), { ...error, outcome: 'applied' });
  t.strictSame(proxy.flights.list(), [], 'the lock is not quarantined');
  matchExactly(t, bodyOf(await ask(proxy.port, get('/value'))), { ...error, outcome: 'none' });
});

t.test('a quarantine has no Retry-After, since waiting does not end it', async (t) => {
  const { proxy } = await startProxy(t, (await startServer(t)).port);
  proxy.flights.quarantine({ lock: 'a', token: 6 }, 'PUT /value', 'timeout');
  const text = await ask(proxy.port, get('/value', 'PUT', FENCE));
  matchExactly(t, bodyOf(text), { code: 'QUARANTINED', retryable: false });
  t.notMatch(text, /retry-after/i);
});
