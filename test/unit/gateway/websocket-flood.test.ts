/** A flood of WebSocket messages is spread over rounds of the event loop. */
import type { IncomingMessage } from 'node:http';
import { Duplex } from 'node:stream';
import { setImmediate as nextRound } from 'node:timers/promises';
import t from 'tap';
import { NodeWebSockets } from '../../../src/gateway/http/engines/node-websockets.js';
import { HEARTBEAT_TICKS, TICK_MS } from '../../../src/limits.js';
import { InputBudget } from '../../../src/net/input-budget.js';
import { useVirtualTime } from '../virtual-time.js';

const UPGRADE = {
  method: 'GET',
  headers: {
    upgrade: 'websocket',
    'sec-websocket-version': '13',
    'sec-websocket-key': Buffer.alloc(16).toString('base64'),
  },
} as IncomingMessage;

/** A binary message of one byte, masked with zeroes. */
const messageOf = (byte: number): number[] => [0x82, 0x81, 0, 0, 0, 0, byte];

t.test('a flood delays no heartbeat, and arrives in order before the close', async (t) => {
  const time = useVirtualTime(t);
  const webSockets = new NodeWebSockets(new InputBudget(() => undefined));
  t.teardown(() => webSockets.close());
  const socket = new Duplex({ read: () => undefined, write: (_bytes, _encoding, done) => done() });
  const received: unknown[] = [];
  webSockets.accept(UPGRADE, socket, Buffer.alloc(0), {
    onOpen: () => undefined,
    onMessage(bytes) {
      time.stall(5);
      received.push(bytes[0]);
    },
    onClose: () => void received.push('close'),
  });
  const sent = Array.from({ length: 200 }, (_, at) => at);
  socket.push(Buffer.from(sent.slice(0, 100).flatMap(messageOf)));
  socket.push(Buffer.from(sent.slice(100).flatMap(messageOf)));
  socket.push(null);
  let longestMs = 0;
  for (let round = 0; round < 100; round += 1) {
    const sinceMs = performance.now();
    await nextRound();
    longestMs = Math.max(longestMs, performance.now() - sinceMs);
  }
  t.ok(longestMs <= HEARTBEAT_TICKS * TICK_MS, `the longest round took ${longestMs} ms`);
  t.strictSame(received, [...sent, 'close']);
});
