/** A flood of requests is spread over rounds of the event loop, so that heartbeats get out. */
import { once } from 'node:events';
import type { Socket } from 'node:net';
import { Duplex } from 'node:stream';
import { setImmediate as nextRound } from 'node:timers/promises';
import t, { type Test } from 'tap';
import { HEARTBEAT_TICKS, TICK_MS } from '../../../src/limits.js';
import type { ClientSocket, ConnectionHandlers } from '../../../src/net/client-socket.js';
import { OPEN_POLICY } from '../../../src/net/port-policy.js';
import { TcpServer } from '../../../src/net/tcp-server.js';
import type { Connection } from '../../../src/replica/connections/connection.js';
import { useVirtualTime } from '../virtual-time.js';
import { frameOf } from './raw-client.js';

const FRAME_MS = 5;
const HEARTBEAT_MS = HEARTBEAT_TICKS * TICK_MS;
const [SMALL, LARGE] = [40, 4_000];

const upTo = (count: number): number[] => Array.from({ length: count }, (_, at) => at);

/** A port with `count` connections, on which every frame takes FRAME_MS of virtual time. */
async function serve(t: Test, count: number) {
  const time = useVirtualTime(t);
  const connections: Connection[] = [];
  const received = upTo(count).map((): number[] => []);
  const work = { reports: 0 };
  const handlers: ConnectionHandlers = {
    onOpen(connection) {
      connection.hasHandshake = true;
      connections.push(connection);
    },
    onFrame(connection, bytes, start) {
      time.stall(FRAME_MS);
      received[connections.indexOf(connection)]!.push(bytes[start]!);
      return true;
    },
    onClose: () => undefined,
  };
  const policy = { ...OPEN_POLICY, onSocketWork: () => void work.reports++ };
  const server = new TcpServer({ host: '127.0.0.1', port: 0, principal: 1, handlers, policy });
  const sockets = upTo(count).map(() => new Duplex({ read: () => undefined }));
  for (const socket of sockets) server.serve(socket as Socket);
  await nextRound();
  const send = (at: number, frames: number, bytes: number): void => {
    for (const number of upTo(frames)) sockets[at]!.push(frameOf(Buffer.alloc(bytes, number)));
  };
  let sinceMs = performance.now();
  /** Returns the duration of the longest of these rounds. */
  const pass = async (rounds: number): Promise<number> => {
    let longestMs = 0;
    for (let round = 0; round < rounds; round += 1) {
      await nextRound();
      longestMs = Math.max(longestMs, performance.now() - sinceMs);
      sinceMs = performance.now();
    }
    return longestMs;
  };
  return { time, sockets, connections, received, work, send, pass };
}

for (const [count, frames, bytes] of [
  [1, 200, LARGE],
  [200, 1, LARGE],
  [8, 25, LARGE],
  [1, 200, SMALL],
] as const) {
  t.test(`${count} × ${frames} frames of ${bytes} bytes delay no heartbeat`, async (t) => {
    const { received, send, pass } = await serve(t, count);
    for (const at of upTo(count)) send(at, frames, bytes);
    const longestMs = await pass(100);
    t.ok(longestMs <= HEARTBEAT_MS, `the longest round took ${longestMs} ms`);
    t.strictSame(received, Array(count).fill(upTo(frames)), 'each frame comes once, in order');
  });
}

t.test('flooding connections take turns', async (t) => {
  const { received, send, pass } = await serve(t, 3);
  for (const at of upTo(3)) send(at, 100, LARGE);
  await pass(3);
  t.ok(received.every(({ length }) => length > 0 && length < 100));
  await pass(100);
});

t.test('a single request and a hello do not wait behind a flood', async (t) => {
  const { connections, received, send, pass } = await serve(t, 3);
  connections[2]!.hasHandshake = false;
  send(0, 20, LARGE);
  send(1, 1, SMALL);
  send(2, 1, LARGE);
  t.strictSame(received.slice(1), [[0], [0]]);
  await pass(10);
});

t.test('a socket that has to wait still lets the node send overdue heartbeats', async (t) => {
  const { work, send, pass } = await serve(t, 2);
  send(0, 20, LARGE);
  work.reports = 0;
  send(1, 1, LARGE);
  t.equal(work.reports, 1);
  await pass(10);
});

t.test('the end of a connection comes after its waiting requests', async (t) => {
  const { sockets, received, send } = await serve(t, 1);
  // The very last frame has to wait too.
  send(0, 21, LARGE);
  sockets[0]!.push(null);
  await once(sockets[0]!, 'end');
  t.strictSame(received, [upTo(21)]);
});

t.test('a waiting connection that is paused or lost holds up no other', async (t) => {
  const { sockets, connections, received, send, pass } = await serve(t, 4);
  for (const at of upTo(4)) send(at, 20, LARGE);
  connections[1]!.transport.pauseReading();
  sockets[2]!.destroy(new Error('EPIPE'));
  await pass(20);
  t.strictSame(received, [upTo(20), [], upTo(20), upTo(20)], 'what a lost one had sent counts');
  t.ok(connections[2]!.closed);
  connections[1]!.transport.resumeReading();
  await pass(20);
  t.strictSame(received[1], upTo(20));
});

t.test('a wait extends the timeout of an incomplete frame only by its own length', async (t) => {
  const { time, sockets, connections, send, pass } = await serve(t, 2);
  const frame = frameOf(Buffer.alloc(LARGE));
  sockets[1]!.push(frame.subarray(0, 500));
  time.stall(10_000);
  send(0, 4, LARGE);
  sockets[1]!.push(frame.subarray(500, 1_000));
  time.stall(700);
  await pass(3);
  const { frameSinceMs } = connections[1]!.transport as ClientSocket;
  t.equal(Math.round(performance.now() - frameSinceMs), 10_000 + 4 * FRAME_MS);
});
