import { once } from 'node:events';
import { createServer } from 'node:net';
import t from 'tap';
import { waitForListeners } from '../../../src/ops/local-cluster/dev-ready.js';
import { localNodes } from '../../../src/ops/local-cluster/layout.js';
import { reserveBasePort } from '../../cluster/harness/ports.js';

t.test('a node that listens late is waited for, and one that has ended is not', async (t) => {
  const nodes = localNodes('', await reserveBasePort(), 3);
  const server = createServer();
  t.teardown(() => server.close());
  const connected = once(server, 'connection');
  let asked = 0;
  await waitForListeners(nodes, (nodeId) => {
    if (nodeId === 2 && ++asked === 3) server.listen(nodes[1]?.client);
    return nodeId === 2;
  });
  t.ok(asked >= 3);
  await connected;
});
