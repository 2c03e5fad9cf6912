/** Forwarding to a leader's client address, as when its peer port cannot be reached. */

import net from 'node:net';
import t from 'tap';
import { FORWARD_LEADERLESS_MS, FORWARD_SILENCE_MS } from '../../../src/gateway/limits.js';
import { ANONYMOUS_CALLER } from '../../../src/gateway/upstream/upstream-caller.js';
import { UpstreamPool } from '../../../src/gateway/upstream/upstream-pool.js';
import { CommandKind } from '../../../src/schema/commands.js';
import { beginFrame, endFrame } from '../../../src/wire/client/frame.js';
import { encodeFields } from '../../../src/wire/client/reply.js';
import { OutBuffer } from '../../../src/wire/msgpack/out-buffer.js';

/** Node 2 leads. It accepts Hello as a node of cluster `07…`, and then stays silent. */
async function forward(test: { teardown(end: () => void): unknown }, clusterId: string) {
  const server = net.createServer();
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
  const received = new Promise<void>((resolve) => {
    server.on('connection', (socket) => {
      const out = new OutBuffer();
      const position = beginFrame(out);
      const hello = [1, 1, 2, 2, 1, new Uint8Array(16).fill(7), 1 << 20, [], null, null, 1];
      encodeFields(out, 1, 0, -1, hello);
      endFrame(out, position, 1);
      socket.on('error', () => undefined);
      socket.once('data', () => socket.once('data', () => resolve()).write(out.take()));
    });
  });
  const replica = {
    leaderId: 2,
    reachableMembers: [],
    leaderAddress: `127.0.0.1:${(server.address() as net.AddressInfo).port}`,
    connectionOpened: () => undefined,
    connectionClosed: () => undefined,
    receive: () => true,
  };
  const pool = new UpstreamPool(replica, 1, ANONYMOUS_CALLER, {
    clusterId,
    dialPeer: async () => null,
  });
  test.teardown(() => {
    pool.close();
    server.close();
  });
  const lost = new Promise<boolean>((onLost) => {
    pool.toLeader()?.send([CommandKind.Ping], 60_000, 0, 0, { onReply: () => undefined, onLost });
  });
  return { pool, replica, received, lost };
}

t.test('nothing is sent to a node of another cluster', async (t) => {
  const { lost } = await forward(t, '08'.repeat(16));
  t.equal(await lost, false, 'the request had no effect');
});

t.test('a silent former leader is given up soon after another node leads', async (t) => {
  let nowMs = 0;
  t.capture(performance, 'now', () => nowMs);
  const { replica, received, lost } = await forward(t, '07'.repeat(16));
  await received;
  replica.leaderId = 3;
  // Time goes on with the ticks of the pool, and stops well before FORWARD_LINGER_MS.
  const ticker = setInterval(() => {
    nowMs = Math.min(nowMs + FORWARD_SILENCE_MS / 10, 5 * FORWARD_SILENCE_MS);
  }, 100);
  t.teardown(() => clearInterval(ticker));
  t.equal(await lost, true, 'the request may have had an effect');
});

for (const [when, leaderId, silenceMs] of [
  ['another node leads', 3, FORWARD_SILENCE_MS],
  ['this node has lost the leader', 0, FORWARD_LEADERLESS_MS],
] as const) {
  t.test(`the silence before the change counts when ${when}`, async (t) => {
    let nowMs = 0;
    t.capture(performance, 'now', () => nowMs);
    const { replica, received, lost } = await forward(t, '07'.repeat(16));
    await received;
    nowMs = silenceMs + 1;
    replica.leaderId = leaderId;
    t.equal(await lost, true);
  });
}

t.test('a connection that stays silent under the same leader is replaced', async (t) => {
  let nowMs = 0;
  t.capture(performance, 'now', () => nowMs);
  const { pool, received, lost } = await forward(t, '07'.repeat(16));
  await received;
  const silent = pool.toLeader();
  nowMs = 60_000;
  await lost;
  t.not(pool.toLeader(), silent);
});
