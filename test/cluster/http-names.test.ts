/** Two names of a caller are never one name here, nor one name two: what is unsure is refused. */
import net from 'node:net';
import t from 'tap';
import { Cluster } from './harness.js';

const cluster = await Cluster.start({ test: t });
const { hostname, port } = new URL(cluster.httpUrl(await cluster.leader()));

type Bytes = string | Buffer;

/** Sends bytes that no HTTP library would. Gives the status, and the field of a refusal. */
function send(line: Bytes, header: string, body: Bytes = '{}'): Promise<string> {
  const length = `content-length: ${Buffer.byteLength(body)}`;
  const head = [' HTTP/1.1', 'host: localhost', 'content-type: application/json', length];
  const socket = net.connect(Number(port), hostname);
  const parts = [line, `${[...head, header].join('\r\n')}\r\n\r\n`, body];
  socket.write(Buffer.concat(parts.map((part) => Buffer.from(part))));
  return new Promise((resolve, reject) => {
    socket.once('error', reject).once('close', () => resolve('closed'));
    socket.once('data', (bytes) => {
      const text = bytes.toString();
      resolve(`${text.slice(9, 12)} ${/"field":"([^"]*)"/.exec(text)?.[1] ?? ''}`.trim());
      socket.destroy();
    });
  });
}

const acquire = (name: string): string => `POST /v1/locks/${name}/acquire`;
const NO_KEY = 'x-nothing: 1';

t.test('I1: keys that would arrive as one are refused, not given one lease', async (t) => {
  const keys = ['北京-42', '上海-42', 'job-甲', 'job/乙', 'aéb', '"北京"', '"été-1"', 'a\tb'];
  for (const key of keys) {
    t.equal(await send(acquire('shared'), `idempotency-key: ${key}`), '400 idempotency-key', key);
  }
});

t.test('keys that arrive whole are taken', async (t) => {
  const keys = ['k', 'job 7', '"-42"', '-V1StGXR8_Z5jdHi6Bmy_', '/mJ0q3vXkP1c9u2Zb7Yx1w=='];
  for (const [at, key] of keys.entries()) {
    t.equal(await send(acquire(`taken-${at}`), `idempotency-key: ${key}`), '200', key);
  }
});

t.test('I1: a request id in a body is any text, but no broken one', async (t) => {
  t.equal(await send(acquire('body-1'), NO_KEY, '{"request_id":"北京-42"}'), '200');
  t.equal(await send(acquire('body-1'), NO_KEY, '{"request_id":"上海-42"}'), '409', 'another');
  t.equal(await send(acquire('body-2'), NO_KEY, '{"request_id":"a\\ud83d"}'), '400 request_id');
  const latin1 = Buffer.from('{"request_id":"café"}', 'latin1');
  t.equal(await send(acquire('body-2'), NO_KEY, latin1), '400 body');
});

t.test('a name in a path is UTF-8, percent-encoded or not, and nothing else', async (t) => {
  t.equal(await send(acquire('caf%C3%A9s'), 'idempotency-key: cafe-1'), '200');
  t.equal(await send(acquire('cafés'), 'idempotency-key: cafe-2'), '409', 'the same lock');
  const latin1 = Buffer.from(acquire('cafés'), 'latin1');
  t.equal(await send(latin1, 'idempotency-key: cafe-3'), '400 name');
});

t.test('I9: a Last-Event-ID that cannot be read is not taken for now', async (t) => {
  const headers = 'accept: text/event-stream\r\nlast-event-id: x';
  t.equal(await send('GET /v1/watch', headers, ''), '400 last-event-id');
});
