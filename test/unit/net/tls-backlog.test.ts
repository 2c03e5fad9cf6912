/** A fleet that connects at once must not keep a node busy with callers who have given up. */
import { once } from 'node:events';
import net from 'node:net';
import t, { type Test } from 'tap';
import { INPUT_MS_PER_ROUND, TLS_HANDSHAKES_PER_TURN } from '../../../src/net/limits.js';
import { TlsHandshakes } from '../../../src/net/tls/tls-handshakes.js';
import { waitFor } from '../../cluster/harness/wait-for.js';

/**
 * A port whose turns and time the test gives. It has no certificate, so it closes a socket in
 * place of starting its handshake.
 */
async function openPort(t: Test) {
  const turns: (() => void)[] = [];
  const port = { nowMs: 0, starts: 0, turn: () => turns.shift()?.(), arrive };
  t.capture(globalThis, 'setImmediate', (turn: () => void) => void turns.push(turn));
  t.capture(performance, 'now', () => port.nowMs);
  const noPem = (): undefined => {
    port.starts += 1;
  };
  const fail = (): void => void t.fail('no handshake has an outcome');
  const events = { onPlainText: fail, onSecure: fail, onCrowded: fail, onFailed: fail };
  const handshakes = new TlsHandshakes(noPem, events);
  const server = net.createServer({ allowHalfOpen: true }).listen(0, '127.0.0.1');
  await once(server, 'listening');
  t.teardown(() => void server.close());

  async function arrive() {
    const caller = net.connect((server.address() as net.AddressInfo).port, '127.0.0.1');
    const [socket] = (await once(server, 'connection')) as [net.Socket];
    t.teardown(() => void [caller.destroy(), socket.destroy()]);
    handshakes.onAccepted();
    handshakes.add(socket);
    caller.on('error', () => undefined).write(Buffer.from([0x16, 3, 1]));
    await waitFor('the first bytes', () => socket.bytesRead > 0);
    return { caller, socket };
  }
  return port;
}

t.test('the newest callers go first, and the others follow', async (t) => {
  const port = await openPort(t);
  const sockets: net.Socket[] = [];
  while (sockets.length < TLS_HANDSHAKES_PER_TURN + 2) sockets.push((await port.arrive()).socket);
  const waiting = () => sockets.flatMap((socket, at) => (socket.destroyed ? [] : at));
  while (port.starts === 0) port.turn();
  t.same(waiting(), [0, 1]);
  port.turn();
  t.same(waiting(), []);
});

t.test('handshakes wait while connections keep arriving, but only for a while', async (t) => {
  const port = await openPort(t);
  for (const nowMs of [0, INPUT_MS_PER_ROUND - 1, INPUT_MS_PER_ROUND]) {
    t.equal(port.starts, 0);
    port.nowMs = nowMs;
    await port.arrive();
    port.turn();
  }
  t.equal(port.starts, 3);
});

t.test('a caller that has hung up costs no handshake', async (t) => {
  const port = await openPort(t);
  const { caller, socket } = await port.arrive();
  caller.end('the second segment');
  await once(socket, 'close');
  port.turn();
  port.turn();
  t.equal(port.starts, 0);
});
