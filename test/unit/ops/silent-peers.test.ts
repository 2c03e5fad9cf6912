/** `backup` and `repair` begin with a peer that answers. */
import { once } from 'node:events';
import net from 'node:net';
import t from 'tap';
import { PeerServer } from '../../../src/net/peers/peer-server.js';
import { fromFirstAnswering } from '../../../src/ops/recovery/silent-peers.js';

const host = '127.0.0.1';

t.test('silent peers are asked together, and come last', async (t) => {
  const identity = () => ({
    nodeId: 3,
    diskId: new Uint8Array(16),
    bootstrapRecord: null,
    zone: null,
  });
  const bootstrapRecord = { identity, accept: () => Promise.resolve() };
  const server = new PeerServer({ host, port: 0, nodeId: 3, bootstrapRecord, onNote: String });
  const live = { host, port: await server.listen() };
  const events: string[] = [];
  const hole = net.createServer((socket) => {
    events.push('asked');
    socket.resume().on('close', () => events.push('left'));
  });
  await once(hole.listen(0, host), 'listening');
  t.teardown(() => Promise.all([server.close(), hole.close()]));
  const silent = { host, port: (hole.address() as net.AddressInfo).port };
  t.strictSame(await fromFirstAnswering([silent, silent, live], undefined), [live, silent, silent]);
  t.strictSame(events.slice(0, 2), ['asked', 'asked']);
});
