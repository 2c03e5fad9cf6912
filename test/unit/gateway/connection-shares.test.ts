/** The idle HTTP connections of one tenant cannot keep another out. */
import t from 'tap';
import { NodeServer } from '../../../src/gateway/http/engines/node-server.js';
import type { HttpCall } from '../../../src/gateway/http/requests/http-call.js';
import { OPEN_POLICY } from '../../../src/net/port-policy.js';
import { OPEN } from '../../../src/replica/connections/identity.js';
import { RawClient } from '../net/raw-client.js';

const PLACES = 8;

function onCall(call: HttpCall): void {
  call.head.identity = { ...OPEN, kind: 'named', tenant: call.head.query };
  call.answer(200, [], '');
}

// PUT does not take the fast path.
for (const method of ['GET', 'PUT']) {
  t.test(`${method}: a connection beyond its tenant's share makes room`, async (t) => {
    const server = new NodeServer({ onCall, onUpgrade: () => null }, OPEN_POLICY, null, PLACES);
    const port = await server.listen('127.0.0.1', 0);
    t.teardown(() => server.close());
    const isServed = (tenant: string, { socket } = new RawClient(t, port)): Promise<boolean> =>
      new Promise((resolve) => {
        socket.once('data', (bytes) => resolve(String(bytes).startsWith('HTTP/1.1 200')));
        socket.once('close', () => resolve(false));
        socket.write(`${method} /v1/x?${tenant} HTTP/1.1\r\n\r\n`);
      });
    for (let at = 0; at < PLACES; at += 1) await isServed('noisy');
    const quiet = new RawClient(t, port);
    if (!t.ok(await isServed('quiet', quiet))) return;
    for (let at = 0; at < PLACES; at += 1) await isServed('noisy');
    t.ok(!quiet.socket.destroyed && (await isServed('quiet', quiet)), 'and keeps its place');
  });
}
