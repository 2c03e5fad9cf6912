/** Each step in the life of a connection lets the node send the heartbeats that are overdue. */
import { once } from 'node:events';
import net from 'node:net';
import { Acceptor } from '../../../src/net/acceptor.js';
import type { ByteSocket } from '../../../src/net/byte-socket.js';
import { OPEN_POLICY } from '../../../src/net/port-policy.js';
import { testBothWays, threadsFor } from './both-ways.js';

testBothWays('a port reports its work when a connection opens, ends and closes', async (t) => {
  const calls: true[] = [];
  const policy = { ...OPEN_POLICY, onSocketWork: () => void calls.push(true) };
  const reported: string[] = [];
  const step = (name: string): void => {
    if (calls.splice(0).length > 0) reported.push(name);
  };
  const server = net.createServer().listen(0, '127.0.0.1');
  t.teardown(() => void server.close());
  const threads = await threadsFor(t, policy);
  const closed = new Promise<void>((resolve) => {
    const serve = (socket: ByteSocket): void => {
      step('open');
      for (const name of ['end', 'close']) socket.on(name, () => step(name));
      socket.on('close', resolve).resume();
    };
    const port = { port: 'client', connectionsMax: 1, farewell: String } as const;
    const acceptor = new Acceptor({ ...port, policy, threads, serve });
    server.on('connection', (socket) => acceptor.accept(socket));
  });
  if (!server.listening) await once(server, 'listening');
  net.connect((server.address() as net.AddressInfo).port, '127.0.0.1').end();
  await closed;
  t.strictSame(reported, ['open', 'end', 'close']);
});
