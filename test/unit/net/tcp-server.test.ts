/** The client port: framing, back-pressure, and bounds for misbehaving clients. */

import net from 'node:net';
import t, { type Test } from 'tap';
import { ReplyReader } from '../../../loadtest/wire/reply-reader.js';
import { FRAME_BYTES_MAX } from '../../../src/limits.js';
import { ClientSocket, type ConnectionHandlers } from '../../../src/net/client-socket.js';
import { InputBudget } from '../../../src/net/input-budget.js';
import { CLOSE_LINGER_MS, FRAME_TIMEOUT_MS, UNREAD_MS_MAX } from '../../../src/net/limits.js';
import { TcpServer, type TcpServerOptions } from '../../../src/net/tcp-server.js';
import type { Connection } from '../../../src/replica/connections/connection.js';
import { CONNECTION_OUT_BYTES_MAX } from '../../../src/replica/limits.js';
import { ErrorCode } from '../../../src/schema/errors.js';
import { waitFor } from '../../cluster/harness/wait-for.js';
import { useVirtualTime } from '../virtual-time.js';
import { testBothWays, threadsFor } from './both-ways.js';
import { frameOf, RawClient } from './raw-client.js';

/** Handlers that accept every handshake, echo each frame at once, and record all events. */
class Echo implements ConnectionHandlers {
  readonly open: Connection[] = [];
  readonly closed: Connection[] = [];
  readonly bodies: Buffer[] = [];
  sendsHello = true;
  verdict = true;

  onOpen(connection: Connection): void {
    connection.hasHandshake = this.sendsHello;
    this.open.push(connection);
  }

  onFrame(connection: Connection, bytes: Uint8Array, start: number, end: number): boolean {
    const body = Buffer.from(bytes.slice(start, end));
    this.bodies.push(body);
    const frame = frameOf(body);
    connection.out.reserve(frame.length);
    connection.out.bytes.set(frame, connection.out.length);
    connection.out.length += frame.length;
    if (this.verdict) connection.transport.flush();
    return this.verdict;
  }

  onClose(connection: Connection): void {
    this.closed.push(connection);
  }
}

async function serve(t: Test, options: Partial<TcpServerOptions> = {}) {
  const time = useVirtualTime(t);
  const echo = new Echo();
  const base = { host: '127.0.0.1', port: 0, handlers: echo, principal: 1 };
  const server = new TcpServer({ ...base, ...options, threads: await threadsFor(t) });
  const port = await server.listen();
  t.teardown(() => server.close());
  return { echo, server, port, time };
}

/** The code of the one notice in `bytes`. */
function noticeIn(bytes: Buffer): number {
  const reader = new ReplyReader();
  const isFrame = reader.open(bytes, 4, 4 + bytes.readUInt32BE(0));
  return isFrame && reader.next() && reader.correlation === 0 ? reader.code : -1;
}

t.test('frames come out whole wherever the stream is split', (t) => {
  useVirtualTime(t);
  const bodies = [Buffer.from('one'), Buffer.from('2'), Buffer.alloc(40, 3)];
  const stream = Buffer.concat(bodies.map(frameOf));
  for (let first = 0; first <= stream.length; first++) {
    for (const second of [first, Math.min(first + 1, stream.length), stream.length]) {
      const echo = new Echo();
      const socket = new net.Socket();
      new ClientSocket(1, 1, socket, echo, new InputBudget(() => undefined));
      for (const part of [stream.subarray(0, first), stream.subarray(first, second)]) {
        if (part.length > 0) socket.emit('data', Buffer.from(part));
      }
      if (second < stream.length) socket.emit('data', Buffer.from(stream.subarray(second)));
      if (!Buffer.concat(echo.bodies).equals(Buffer.concat(bodies)) || echo.bodies.length !== 3) {
        t.fail(`split at ${first} and ${second}: ${echo.bodies.length} frames`);
      }
      socket.destroy();
    }
  }
  t.pass(`${stream.length + 1} split points`);
  t.end();
});

testBothWays('a stream that comes byte by byte is served', async (t) => {
  const { port } = await serve(t);
  const client = new RawClient(t, port);
  const frame = frameOf(Buffer.from('slow but whole'));
  for (const byte of frame) client.send(Buffer.from([byte]));
  t.strictSame(await client.bytes(frame.length), frame);
});

testBothWays('a length of 0 or beyond the bound gets an error, then is closed', async (t) => {
  const { echo, server, port } = await serve(t);
  const cases: [length: number, code: number][] = [
    [0, ErrorCode.BadRequest],
    [FRAME_BYTES_MAX + 1, ErrorCode.TooLarge],
    [2 ** 32 - 1, ErrorCode.TooLarge],
    [0x47455420, ErrorCode.TooLarge], // 'GET ': somebody speaks HTTP
  ];
  const before = process.memoryUsage().arrayBuffers;
  for (const [length, code] of cases) {
    const client = new RawClient(t, port);
    client.send(frameOf(Buffer.from('fine')));
    const bomb = Buffer.alloc(100);
    bomb.writeUInt32BE(length);
    client.send(bomb);
    const bytes = await client.ended();
    t.strictSame(
      bytes.subarray(0, 8),
      frameOf(Buffer.from('fine')),
      'what came before is answered',
    );
    t.equal(noticeIn(bytes.subarray(8)), code, `length ${length}`);
  }
  await waitFor('all to be gone', () => server.connectionCount === 0);
  t.equal(echo.bodies.length, cases.length, 'nothing after the bad length is handled');
  t.equal(echo.closed.length, cases.length);
  t.ok(process.memoryUsage().arrayBuffers - before < 4 << 20, 'no length was allocated');
});

testBothWays('the largest frame is served', async (t) => {
  const { port } = await serve(t);
  const client = new RawClient(t, port);
  const frame = frameOf(Buffer.alloc(FRAME_BYTES_MAX, 9));
  client.send(frame);
  t.ok((await client.bytes(frame.length)).equals(frame));
});

testBothWays('a handler that returns false closes the connection after its reply', async (t) => {
  const { echo, port } = await serve(t);
  echo.verdict = false;
  const client = new RawClient(t, port);
  client.send(Buffer.concat([frameOf(Buffer.from('bye')), frameOf(Buffer.from('more'))]));
  t.strictSame(await client.ended(), frameOf(Buffer.from('bye')));
  t.equal(echo.bodies.length, 1, 'the frame behind it is not handled');
});

testBothWays('a frame that does not end in time ends its connection and no other', async (t) => {
  const { echo, port, time } = await serve(t);
  const good = new RawClient(t, port);
  const slow = new RawClient(t, port);
  const frame = frameOf(Buffer.alloc(1_000, 1));
  const hello = frameOf(Buffer.from('hello'));
  // The echo of the whole frame shows that the server has read the start of the next one.
  slow.send(Buffer.concat([hello, frame.subarray(0, 1)]));
  await slow.bytes(hello.length);
  const steps = 10;
  for (let sent = 1; sent <= steps; sent += 1) {
    time.advance(FRAME_TIMEOUT_MS / steps);
    // A byte now and then, so that the connection is never idle; never the last one.
    slow.send(frame.subarray(sent, sent + 1));
    good.send(hello);
    await good.bytes(sent * hello.length);
  }
  t.equal(echo.closed.length, 0, 'not before its time');
  time.advance(CLOSE_LINGER_MS);
  await slow.ended();
  good.send(hello);
  await good.bytes((steps + 1) * hello.length);
  t.equal(echo.closed.length, 1);
});

testBothWays('a connection that sends no Hello in time is closed', async (t) => {
  const { echo, port, time } = await serve(t, { frameTimeoutMs: 1_000 });
  echo.sendsHello = false;
  const client = new RawClient(t, port);
  await waitFor('the connection', () => echo.open.length === 1);
  time.advance(2_000);
  await client.ended();
  t.equal(echo.bodies.length, 0);
});

testBothWays('a connection beyond the limit gets OVERLOADED', async (t) => {
  const { server, port } = await serve(t, { connectionsMax: 2 });
  const [first] = [new RawClient(t, port), new RawClient(t, port)];
  await waitFor('two connections', () => server.connectionCount === 2);
  const third = new RawClient(t, port);
  t.equal(noticeIn(await third.ended()), ErrorCode.Overloaded);
  first!.socket.destroy();
  await waitFor('one to be gone', () => server.connectionCount === 1);
  const fourth = new RawClient(t, port);
  fourth.send(frameOf(Buffer.from('room')));
  await fourth.bytes(8);
});

testBothWays('many connections are served at once, and each close is reported once', async (t) => {
  const { echo, server, port } = await serve(t);
  const clients = Array.from({ length: 400 }, () => new RawClient(t, port));
  for (const [at, client] of clients.entries()) client.send(frameOf(Buffer.from(`client ${at}`)));
  await Promise.all(
    clients.map(async (client, at) => {
      const frame = frameOf(Buffer.from(`client ${at}`));
      const bytes = await client.bytes(frame.length);
      if (!bytes.equals(frame)) t.fail(`client ${at} got ${bytes}`);
    }),
  );
  t.equal(server.connectionCount, 400);
  for (const [at, client] of clients.entries()) {
    if (at % 2 === 0) client.socket.end();
    else client.socket.destroy();
  }
  await waitFor('all to be gone', () => server.connectionCount === 0);
  t.equal(echo.closed.length, 400);
  t.equal(new Set(echo.closed.map(({ id }) => id)).size, 400);
  t.ok(echo.closed.every(({ closed }) => closed));
});

testBothWays('a client that does not read is paused, and loses no replies', async (t) => {
  const { echo, port } = await serve(t);
  const client = new RawClient(t, port);
  client.socket.pause();
  const total = 200;
  const sizeOf = (at: number) => 90_000 + at;
  for (let at = 0; at < total; at++) client.send(frameOf(Buffer.alloc(sizeOf(at), at)));
  let seen = -1;
  await waitFor('reading to stop', async () => {
    const before = seen;
    seen = echo.bodies.length;
    return seen > 0 && seen === before;
  });
  t.ok(seen < total, `stopped after ${seen} of ${total} frames`);
  client.socket.resume();
  const wanted = Buffer.concat(
    Array.from({ length: total }, (_, at) => frameOf(Buffer.alloc(sizeOf(at), at))),
  );
  const bytes = await client.bytes(wanted.length);
  t.ok(bytes.equals(wanted), 'every byte, in order');
});

testBothWays('a client that never reads its replies is disconnected in the end', async (t) => {
  const { echo, port, time } = await serve(t);
  new RawClient(t, port).socket.pause();
  const { out, transport } = await waitFor('the connection', () => echo.open[0]);
  while (!(transport as ClientSocket).isPaused) {
    out.reserve(1 << 20);
    out.length += 1 << 20;
    transport.flush();
  }
  time.advance(UNREAD_MS_MAX + 1_000);
  await waitFor('the close', () => echo.closed.length === 1);
  t.ok(echo.closed[0]?.closed);
});

testBothWays('a client that is behind by twice the bound is disconnected', async (t) => {
  const { echo, port } = await serve(t);
  const client = new RawClient(t, port);
  client.socket.pause();
  client.send(frameOf(Buffer.from('give me much')));
  await waitFor('the request', () => echo.bodies.length === 1);
  const { out, transport } = echo.open[0]!;
  for (let megabyte = 0; megabyte < 40 && echo.closed.length === 0; megabyte++) {
    out.reserve(1 << 20);
    out.length += 1 << 20;
    transport.flush();
    await new Promise((resolve) => setImmediate(resolve));
  }
  await waitFor('its end', () => echo.closed.length === 1);
  t.ok(2 * CONNECTION_OUT_BYTES_MAX < 40 << 20);
  out.reserve(10);
  out.length += 10;
  transport.flush();
  t.equal(out.length, 0, 'a flush after the end throws the bytes away');
});

testBothWays('a paused connection delivers nothing until it is resumed', async (t) => {
  const { echo, port } = await serve(t);
  const client = new RawClient(t, port);
  client.send(frameOf(Buffer.from('first')));
  await client.bytes(9);
  const { transport } = echo.open[0]!;
  transport.pauseReading();
  client.send(frameOf(Buffer.from('second')));
  // A frame on another connection, sent later, overtakes the paused one.
  const other = new RawClient(t, port);
  other.send(frameOf(Buffer.from('other')));
  await other.bytes(9);
  t.strictSame(echo.bodies.map(String), ['first', 'other']);
  transport.resumeReading();
  await client.bytes(9 + 10);
  t.equal(echo.bodies.length, 3);
});

testBothWays('closing flushes the last replies, once, and frees the port', async (t) => {
  const { echo, server, port } = await serve(t);
  const client = new RawClient(t, port);
  client.send(frameOf(Buffer.from('hello')));
  await client.bytes(9);
  const { out, transport } = echo.open[0]!;
  const words = frameOf(Buffer.from('good bye'));
  out.reserve(words.length);
  out.bytes.set(words, out.length);
  out.length += words.length;
  transport.close();
  transport.close();
  out.reserve(1);
  out.length += 1;
  transport.flush();
  // What the client still sends is not handled, and does not reset the last words away.
  client.send(Buffer.alloc(1 << 20, 1));
  t.ok((await client.ended()).subarray(9).equals(words));
  const stays = new RawClient(t, port);
  await waitFor('the next one', () => echo.open.length === 2);
  await server.close();
  await stays.ended();
  t.equal(echo.closed.length, 2);
  const again = new TcpServer({ host: '127.0.0.1', port, handlers: echo, principal: 1 });
  t.equal(await again.listen(), port);
  const taken = new TcpServer({ host: '127.0.0.1', port, handlers: echo, principal: 1 });
  await t.rejects(taken.listen(), { code: 'EADDRINUSE' });
  await again.close();
});

testBothWays('a paused connection notices that its client has gone', async (t) => {
  const { echo, port } = await serve(t);
  for (const [at, leave] of (['end', 'resetAndDestroy'] as const).entries()) {
    const client = new RawClient(t, port);
    client.send(frameOf(Buffer.from('hello')));
    await client.bytes(9);
    echo.open[at]!.transport.pauseReading();
    client.socket[leave]();
    t.ok(await waitFor('the close', () => echo.closed[at]));
  }
});
