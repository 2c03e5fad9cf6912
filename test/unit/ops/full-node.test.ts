/** How a command reports a node that refuses its connection before the hello. */
import t from 'tap';
import { OPEN_POLICY } from '../../../src/net/port-policy.js';
import { TcpServer } from '../../../src/net/tcp-server.js';
import { NodeCall } from '../../../src/ops/cluster/node-call.js';

t.test('the error names the connections, and does not blame the protocol', async (t) => {
  const host = '127.0.0.1';
  const handlers = { onOpen: () => undefined, onFrame: () => true, onClose: () => undefined };
  const policy = { ...OPEN_POLICY, connectionsPerAddress: 0 };
  const server = new TcpServer({ host, port: 0, principal: 0, handlers, policy });
  const port = await server.listen();
  t.teardown(() => server.close());
  await t.rejects(NodeCall.open({ host, port }, 60_000), {
    code: 'OVERLOADED',
    message: /too many connections/,
  });
});
