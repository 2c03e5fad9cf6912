/**
 * What every HTTP engine must do, as named cases. A case throws when the node does not.
 *
 * The node has `--http-name locks.test --http-name proxy.test:8080 --http-prefix /holdfast` and
 * faults-preload.ts.
 */
import assert from 'node:assert/strict';
import { randomUUID } from 'node:crypto';
import { HTTP_PIPELINED_MAX } from '../../../src/gateway/limits.js';
import type { RawHttp, RawResponse } from '../harness/raw-http.js';
import { upgradeTo } from './hostile-http-bytes.js';

/** Opens a connection to the node. */
export type Open = () => RawHttp;
type Case = (open: Open) => Promise<void>;

function request(line: string, headers: readonly string[] = [], body = ''): string {
  const hasHost = headers.some((header) => header.startsWith('host:'));
  const version = line.includes(' HTTP/') ? '' : ' HTTP/1.1';
  const length = body === '' ? [] : [`content-length: ${Buffer.byteLength(body)}`];
  const all = [...(hasHost ? [] : ['host: localhost']), ...headers, ...length];
  return `${[line + version, ...all].join('\r\n')}\r\n\r\n${body}`;
}

const JSON_TYPE = 'content-type: application/json';

function acquire(name: string, headers: string[] = [], body = '{"ttl_ms":600000}'): string {
  return request(`POST /v1/locks/${name}/acquire`, [JSON_TYPE, ...headers], body);
}

function keyed(name: string, key: string): string {
  return acquire(name, [`idempotency-key: ${key}`]);
}

async function expect(open: Open, bytes: string | Buffer, status: number): Promise<RawResponse> {
  const response = await open().send(bytes).next();
  assert.equal(response.status, status, `${bytes.slice(0, 200)} -> ${response.body}`);
  return response;
}

function errorOf({ body }: RawResponse): Record<string, string> {
  return JSON.parse(body).error;
}

async function openEvents(open: Open, bytes: string): Promise<RawHttp> {
  const connection = open().send(bytes);
  assert.match(String((await connection.next(false)).status), /^(200|101)$/);
  await connection.until('the start of the watch', () => connection.pending.includes('progress'));
  return connection;
}

const SYNTAX: Record<string, Case> = {
  'HEAD has the headers of GET and no body': async (open) => {
    const connection = open();
    for (const path of ['/livez', '/', '/ui/app.css', '/v1/locks/head', '/none', '/readyz']) {
      const head = await connection.send(request(`HEAD ${path}`)).next(false);
      const get = await connection.send(request(`GET ${path}`)).next();
      assert.equal(head.status, get.status, path);
      assert.equal(head.headers['content-type'], get.headers['content-type'], path);
      const hasFixedSize = !/head|readyz/.test(path);
      if (hasFixedSize) assert.equal(head.headers['content-length'], get.headers['content-length']);
    }
  },
  'HEAD opens no stream and takes no lock': async (open) => {
    const connection = open();
    const head = await connection.send(request('HEAD /v1/watch')).next(false);
    assert.equal(head.headers['content-type'], 'text/event-stream');
    const refused = await connection.send(request('HEAD /v1/locks/a/acquire')).next(false);
    assert.deepEqual([refused.status, refused.headers['allow']], [405, 'POST, OPTIONS']);
    assert.equal((await connection.send(request('GET /livez')).next()).status, 200);
  },
  'OPTIONS lists the methods, and is a health check on the probes': async (open) => {
    const { headers } = await expect(open, request('OPTIONS /v1/locks/a'), 204);
    assert.equal(headers['allow'], 'GET, HEAD, OPTIONS');
    assert.equal(headers['access-control-allow-origin'], undefined);
    await expect(open, request('OPTIONS /'), 204);
    assert.equal(
      JSON.parse((await expect(open, request('OPTIONS /readyz'), 200)).body).ready,
      true,
    );
  },
  'HTTP/1.0': async (open) => {
    const connection = open().send(acquire('old').replace('HTTP/1.1', 'HTTP/1.0'));
    assert.equal((await connection.next()).status, 200);
    await connection.until('the close', () => connection.isClosed);
    await openEvents(open, request('GET /v1/watch HTTP/1.0'));
  },
  'a request without Host': async (open) => {
    await expect(open, 'GET /readyz HTTP/1.1\r\n\r\n', 200);
    await expect(open, 'OPTIONS / HTTP/1.0\r\n\r\n', 204);
  },
  'a target in absolute form': async (open) => {
    await expect(open, request('GET http://locks.test/v1/locks/a?stale=true'), 200);
    await expect(open, request('GET http://evil.test/v1/locks/a'), 403);
  },
  'UTF-8 in the target that is not percent-encoded': async (open) => {
    await expect(open, acquire('caf%C3%A9s'), 200);
    const [head = '', body = ''] = acquire('cafés').split(/(?<=\r\n\r\n)/);
    const connection = open();
    await connection.send(request('GET /livez')).next();
    connection.send(head);
    await expect(open, request('GET /livez'), 200); // so that the body comes in its own packet
    assert.equal((await connection.send(body).next()).status, 409, 'the same lock');
    assert.match((await expect(open, request('GET /v1/locks?prefix=cafés'), 200)).body, /cafés/);
    const latin1 = Buffer.from(acquire('cafés'), 'latin1');
    assert.equal(errorOf(await expect(open, latin1, 400))['field'], 'name');
  },
  'pipelined requests take effect and are answered in order': async (open) => {
    const requests = [acquire('piped'), request('GET /v1/locks/piped'), request('GET /none')];
    const connection = open().send(requests.join(''));
    const token = JSON.parse((await connection.next()).body).fencing_token;
    assert.equal(JSON.parse((await connection.next()).body).holder.fencing_token, token);
    assert.equal((await connection.next()).status, 404);
  },
  'every request of a very long pipeline is answered': async (open) => {
    await expect(open, acquire('blocking'), 200);
    const wait = acquire('blocking', [], '{"wait_ms":50}');
    const connection = open().send(wait + request('GET /livez').repeat(2 * HTTP_PIPELINED_MAX));
    assert.equal((await connection.next()).status, 408);
    for (let at = 1; at <= 2 * HTTP_PIPELINED_MAX; at += 1) {
      const { status } = await connection.next();
      assert.ok(status === 200 || (status === 429 && at >= HTTP_PIPELINED_MAX), `${at}: ${status}`);
    }
  },
  'a client that has shut down its sending half gets its answers': async (open) => {
    const connection = open()
      .send(acquire('half') + request('GET /v1/locks/half'))
      .shutDown();
    assert.equal((await connection.next()).status, 200);
    assert.match((await connection.next()).body, /"fencing_token"/);
    await connection.until('the close', () => connection.isClosed);
  },
  'a waiter or a stream that shuts down its sending half has hung up': async (open) => {
    await expect(open, acquire('left'), 200);
    const wait = acquire('left', [], '{"wait_ms":600000}');
    for (const bytes of [wait, request('GET /v1/watch')]) {
      const connection = open().send(bytes).shutDown();
      await connection.until('the close', () => connection.isClosed);
    }
  },
  'what follows a request in a pipeline does not cost it its answer': async (open) => {
    const followers: [string, number][] = [
      ['garbage\r\n\r\n', 400],
      [request('GET /livez', [`cookie: ${'x'.repeat(66_000)}`]), 431],
      [upgradeTo('/v1/ws').toString(), 101],
    ];
    for (const [bytes, status] of followers) {
      const connection = open().send(acquire(`before-${status}`) + bytes);
      assert.equal((await connection.next()).status, 200);
      assert.equal((await connection.next()).status, status);
    }
    const last = acquire('before-close', ['connection: close']);
    await expect(open, last + request('GET /livez'), 200);
  },
  'a malformed chunk is answered with 400': async (open) => {
    const head = request('POST /v1/locks/a/acquire', [JSON_TYPE, 'transfer-encoding: chunked']);
    await expect(open, `${head}zz\r\n{}\r\n0\r\n\r\n`, 400);
  },
  'a body that is too long is refused before it is sent': async (open) => {
    await expect(open, request('POST /v1/sessions', [JSON_TYPE, 'content-length: 999999']), 413);
  },
  'any valid header name': async (open) => {
    for (const name of ['x_request_id', 'x.trace', "!#$%&'*+^`|~9"]) {
      await expect(open, request('GET /v1/locks/a', [`${name}: 1`]), 200);
    }
  },
  'hundreds of headers': async (open) => {
    const many = Array.from({ length: 3_000 }, (_, at) => `x-${at}: 1`);
    await expect(open, request('GET /v1/locks/a', many.slice(0, 200)), 200);
    await expect(open, request('GET /v1/locks/a', [...many, 'origin: http://evil.test']), 403);
  },
  'a large cookie in several packets': async (open) => {
    const bytes = request('GET /v1/locks/a', [`cookie: a=${'x'.repeat(40_000)}`]);
    const connection = open().send(bytes.slice(0, 5_000));
    await expect(open, request('GET /livez'), 200);
    assert.equal((await connection.send(bytes.slice(5_000)).next()).status, 200);
  },
  'headers beyond the limit are answered with 431': async (open) => {
    await expect(open, request('GET /livez', [`cookie: ${'x'.repeat(65_600)}`]), 431);
  },
  'a chunked body': async (open) => {
    const headers = [JSON_TYPE, 'transfer-encoding: chunked'];
    const head = request('POST /v1/locks/chunked/acquire', headers);
    await expect(open, `${head}1\r\n{\r\n1\r\n}\r\n0\r\n\r\n`, 200);
  },
  'chunk extensions': async (open) => {
    const headers = [JSON_TYPE, 'transfer-encoding: chunked'];
    const head = request('POST /v1/locks/extended/acquire', headers);
    await expect(open, `${head}2;name=value\r\n{}\r\n0\r\n\r\n`, 200);
  },
  'Expect: 100-continue': async (open) => {
    const [head = '', body = ''] = acquire('expected').split('\r\n\r\n');
    const connection = open().send(`${head}\r\nexpect: 100-continue\r\n\r\n`);
    assert.equal((await connection.next()).status, 100);
    assert.equal((await connection.send(body).next()).status, 200);
  },
  'an offer to upgrade to h2c is ignored': async (open) => {
    const offer = 'connection: Upgrade, HTTP2-Settings\r\nupgrade: h2c\r\nhttp2-settings: AAMAAABk';
    const [head = '', body = ''] = acquire('h2c').split('\r\n\r\n');
    const connection = open().send(`${head}\r\n${offer}\r\n\r\n`);
    await expect(open, request('GET /livez', [offer]), 200);
    assert.equal((await connection.send(body).next()).status, 200);
    assert.equal((await connection.send(request('GET /livez')).next()).status, 200);
  },
  'a body with a byte order mark': async (open) => {
    const { body } = await expect(open, acquire('bom', [], '\ufeff{"ttl_ms":61000}'), 200);
    assert.equal(JSON.parse(body).ttl_ms, 61_000);
  },
  'the announced keep-alive is longer than a load balancer’s 600 s': async (open) => {
    const { headers } = await expect(open, request('GET /livez'), 200);
    assert.ok(Number(/timeout=(\d+)/.exec(headers['keep-alive'] ?? '')?.[1]) > 600);
  },
};

const ID = '1'.repeat(32);

const KEYS: Record<string, Case> = {
  'I1: a key with non-ASCII characters inside or beside punctuation is refused': async (open) => {
    for (const key of ['北京-42', 'job-甲', 'job/乙', 'aéb', '"北京"', '"été-1"', 'a\tb']) {
      const refusal = await expect(open, keyed('shared', key), 400);
      assert.equal(errorOf(refusal)['field'], 'idempotency-key');
    }
  },
  'I1: a key with non-ASCII characters at its ends is refused': async (open) => {
    for (const key of ['北京42', '上海42', 'jobé', 'job\u00a0', `é${randomUUID()}`, 'é"42"']) {
      await expect(open, keyed('cut', key), 400);
      const headers = [JSON_TYPE, `idempotency-key: ${key}`];
      const bodies = {
        '/v1/sessions': '{}',
        [`/v1/sessions/${ID}/take-over`]: `{"secret":"${ID}"}`,
      };
      for (const [path, body] of Object.entries(bodies)) {
        const refusal = await expect(open, request(`POST ${path}`, headers, body), 400);
        assert.equal(errorOf(refusal)['field'], 'idempotency-key');
      }
    }
  },
  'two different keys are refused': async (open) => {
    await expect(open, keyed('two-keys', 'one\r\nidempotency-key: other'), 400);
  },
  'ASCII keys are accepted': async (open) => {
    const keys = [
      'k',
      'one\r\nidempotency-key: one',
      'job 7',
      '"-42"',
      '-V1StGXR8_Z5jdHi6Bmy_',
      '/mJ0q3vXkP1c9u2Zb7Yx1w==',
    ];
    for (const [at, key] of keys.entries()) await expect(open, keyed(`taken-${at}`, key), 200);
  },
  'a short key may begin or end with punctuation': async (open) => {
    await expect(open, keyed('dangling', '-42'), 200);
  },
  'I1: a request id in a body is any text, but no broken one': async (open) => {
    const post = (body: string): string => request('POST /v1/locks/id/acquire', [JSON_TYPE], body);
    await expect(open, post('{"request_id":"北京-42","ttl_ms":600000}'), 200);
    await expect(open, post('{"request_id":"上海-42","ttl_ms":600000}'), 409);
    const half = await expect(open, post('{"request_id":"a\\ud83d"}'), 400);
    assert.equal(errorOf(half)['field'], 'request_id');
    const latin1 = Buffer.from(post('{"request_id":"caf?"}').replace('?', 'é'), 'latin1');
    assert.equal(errorOf(await expect(open, latin1, 400))['field'], 'body');
  },
};

const PROXIES: Record<string, Case> = {
  'probes and metrics accept any Host': async (open) => {
    for (const path of ['/livez', '/readyz', '/metrics', '/holdfast/readyz']) {
      await expect(open, request(`GET ${path}`, ['host: holdfast-0.svc:7501']), 200);
    }
  },
  'the API refuses another Host and names --http-name': async (open) => {
    for (const path of ['/v1/locks/a', '/', '/v1/cluster/status']) {
      const refusal = await expect(open, request(`GET ${path}`, ['host: db-0:7501']), 403);
      assert.match(errorOf(refusal)['message'] ?? '', /"db-0:7501".* --http-name db-0$/);
    }
    const shell = await expect(open, request('GET /v1/locks/a', ['host: $(id)']), 403);
    assert.match(errorOf(shell)['message'] ?? '', /--http-name NAME$/);
    await expect(open, request('GET /v1/locks/a', ['host: LOCKS.test:99']), 200);
    await expect(open, upgradeTo('/v1/ws').toString().replace('127.0.0.1', 'db-0'), 403);
  },
  'an Origin is that of the request or a named one': async (open) => {
    const from = (origin: string): string => request('GET /v1/locks/a', [`origin: ${origin}`]);
    for (const origin of ['http://localhost', 'https://locks.test', 'http://proxy.test:8080']) {
      await expect(open, from(origin), 200);
    }
    for (const origin of [
      'null',
      'http://localhost:3000',
      'http://127.0.0.1',
      'http://proxy.test',
    ]) {
      await expect(open, from(origin), 403);
    }
    await expect(open, request('GET /ui/app.js', ['origin: http://unnamed.test']), 200);
    const refusal = await expect(open, from('http://locks.test:81'), 403);
    assert.match(errorOf(refusal)['message'] ?? '', /--http-name locks\.test:81$/);
  },
  'everything is served below the path prefix': async (open) => {
    const granted = await expect(open, acquire('a%2Fb').replace('/v1', '/holdfast/v1'), 200);
    assert.equal(JSON.parse(granted.body).name, 'a/b');
    assert.equal(
      (await expect(open, request('GET /holdfast'), 308)).headers['location'],
      '/holdfast/',
    );
    assert.doesNotMatch((await expect(open, request('GET /holdfast/'), 200)).body, /"\/ui/);
    const { servers } = JSON.parse(
      (await expect(open, request('GET /holdfast/openapi.json'), 200)).body,
    );
    assert.deepEqual(servers, [{ url: '/holdfast' }]);
    await expect(open, request('GET /holdfaster/livez'), 404);
    await openEvents(open, upgradeTo('/holdfast/v1/watch').toString());
  },
  'a slash in a name is refused with the way to write it': async (open) => {
    assert.match(errorOf(await expect(open, acquire('jobs/nightly'), 404))['message'] ?? '', /%2F/);
  },
  '401 has a challenge': async (open) => {
    const { headers } = await expect(open, request(`DELETE /v1/sessions/${'0'.repeat(32)}`), 401);
    assert.ok(headers['www-authenticate']);
  },
};

const STREAMS: Record<string, Case> = {
  'events are sent to any reader that accepts them': async (open) => {
    for (const accept of [[], ['accept: */*'], ['accept: text/event-stream']]) {
      await openEvents(open, request('GET /v1/watch', accept));
    }
    await expect(open, request('GET /v1/watch', ['accept: application/json']), 400);
  },
  'a watch that cannot begin is refused by its status': async (open) => {
    for (const path of ['locks/%01/watch', 'watch?revision=0', `watch?prefix=${'p'.repeat(513)}`]) {
      await expect(open, request(`GET /v1/${path}`), 400);
    }
    await expect(open, upgradeTo('/v1/locks/%ff/watch'), 400);
  },
  'I9: a Last-Event-ID that cannot be read is not taken for now': async (open) => {
    const refusal = await expect(open, request('GET /v1/watch', ['last-event-id: x']), 400);
    assert.equal(errorOf(refusal)['field'], 'last-event-id');
  },
  'a WebSocket handshake agrees only to version 13 and its own subprotocol': async (open) => {
    const handshake = upgradeTo('/v1/ws').toString();
    for (const bytes of [request('GET /v1/ws'), upgradeTo('/livez')]) {
      assert.equal(errorOf(await expect(open, bytes, 400))['field'], 'upgrade');
    }
    const old = await expect(open, handshake.replace('Version: 13', 'Version: 7'), 400);
    assert.equal(old.headers['sec-websocket-version'], '13');
    for (const [offer, agreed] of [['mqtt'], ['mqtt, holdfast', 'holdfast']]) {
      const offering = handshake.replace(
        'Upgrade:',
        `Sec-WebSocket-Protocol: ${offer}\r\nUpgrade:`,
      );
      assert.equal((await expect(open, offering, 101)).headers['sec-websocket-protocol'], agreed);
    }
  },
};

const EXCEPTIONS: Record<string, Case> = {
  'an exception ends its request with 500, and the connection serves on': async (open) => {
    const connection = open();
    const afterBody = acquire('a').replace('/acquire', '/acquire?throw-in-request');
    const beforeBody = request('GET /v1/locks/a?throw-in-request');
    for (const bytes of [beforeBody, afterBody, acquire('throw-in-answer-%221')]) {
      const response = await connection.send(bytes).next();
      assert.deepEqual([response.status, errorOf(response)['outcome']], [500, 'unknown']);
    }
    assert.equal((await connection.send(request('GET /livez')).next()).status, 200);
    await expect(open, upgradeTo('/v1/watch?throw-in-request'), 500);
  },
  'an exception in a stream ends that stream only': async (open) => {
    const path = '/v1/watch?prefix=throw-in-';
    const broken = [
      await openEvents(open, request(`GET ${path}`)),
      await openEvents(open, upgradeTo(path).toString()),
    ];
    const other = await openEvents(open, request('GET /v1/watch?prefix=beside'));
    await expect(open, acquire('throw-in-answer-%222'), 500);
    for (const each of broken) await each.until('the close', () => each.isClosed);
    await expect(open, acquire('beside'), 200);
    await other.until('the event', () => other.pending.includes('"name":"beside"'));
  },
};

export const CASES: Readonly<Record<string, Case>> = {
  ...SYNTAX,
  ...KEYS,
  ...PROXIES,
  ...STREAMS,
  ...EXCEPTIONS,
};
