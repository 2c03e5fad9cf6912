/** The API behind real nginx and HAProxy. */
import { randomUUID } from 'node:crypto';
import t, { type Test } from 'tap';
import { Cluster } from '../../cluster/harness/cluster.js';
import { FrameClient } from '../../cluster/harness/frame-client.js';
import { HttpClient, SseClient } from '../../cluster/harness/http-client.js';
import { reservePorts } from '../../cluster/harness/ports.js';
import { waitFor } from '../../cluster/harness/wait-for.js';
import { matchExactly } from '../../repo/match-exactly.js';
import { startHaproxy, startNginx, withDefaults } from './proxy.js';

const cluster = await Cluster.start({
  test: t,
  nodes: 3,
  nodeArguments: () => [
    '--http-name=holdfast',
    '--http-name=locks.example.com',
    '--http-prefix=/holdfast',
  ],
});
const client = new HttpClient();
t.teardown(() => client.close());

async function nginx(t: Test, edit?: (text: string) => string): Promise<string> {
  const [port = 0] = await reservePorts(1);
  return `${await startNginx(t, cluster, port, edit)}/holdfast`;
}

/** Locks, a wait and events, with the headers of a browser at the proxy's public address. */
async function useLocks(t: Test, base: string): Promise<void> {
  const name = `/jobs//${randomUUID()}/../é/explain`;
  const lock = `${base}/v1/locks/${encodeURIComponent(name)}`;
  const events = new SseClient(`${lock}/watch`);
  t.teardown(() => events.close());
  await waitFor('the watch to begin', () => events.messages.length > 0);
  const acquire = (body: object) =>
    client.post(`${lock}/acquire`, body, {
      host: 'locks.example.com',
      origin: 'http://locks.example.com',
      cookie: `session=${'x'.repeat(6_000)}`,
      'idempotency-key': randomUUID(),
    });
  const held = await acquire({ ttl_ms: 600_000 });
  t.strictSame([held.status, held.json.name], [200, name], 'the name arrives unchanged');
  const waiting = acquire({ ttl_ms: 600_000, wait_ms: 600_000 });
  await waitFor('the waiter', async () => (await client.get(lock)).json.waiters === 1);
  t.equal((await client.delete(`${base}/v1/leases/${held.json.lease_id}`)).status, 200);
  t.ok((await waiting).json.fencing_token > held.json.fencing_token);
  await waitFor('the events, unbuffered', () => events.events.length >= 4);
  t.equal((await fetch(`${base}/readyz`, { method: 'HEAD' })).status, 200);
  const foreign = await client.get(lock, { headers: { origin: 'http://evil.example' } });
  t.equal(foreign.status, 403);
}

async function useWebSocket(t: Test, base: string): Promise<void> {
  const socket = await new FrameClient(base).open();
  socket.socket.send(socket.frame(1, [1, 1, 'behind a proxy', null]));
  t.equal((await socket.reply(1)).code, 0);
  socket.socket.terminate();
}

t.test('nginx with its default settings', async (t) => useLocks(t, await nginx(t, withDefaults)));

t.test('nginx as documented also passes WebSockets', async (t) => {
  const base = await nginx(t);
  await useLocks(t, base);
  await useWebSocket(t, base);
});

t.test('nginx that strips the prefix decodes %2F, and the refusal says so', async (t) => {
  const base = await nginx(t, (text) => text.replace('http://holdfast;', 'http://holdfast/;'));
  t.equal((await client.get(`${base}/v1/locks/plain`)).status, 200);
  const { status, json } = await client.post(`${base}/v1/locks/a%2Fb/acquire`, {});
  matchExactly(t, [status, json.error.message], [404, /%2F.*--http-prefix/]);
});

for (const check of ['option httpchk GET /readyz', 'option httpchk /readyz', 'option httpchk']) {
  t.test(`HAProxy with ${check}`, async (t) => {
    const base = await startHaproxy(t, cluster, (text) => text.replace(/option httpchk.*/, check));
    await waitFor('three passed checks', async () => {
      const { text } = await client.get(`${base}/stats;csv`);
      return text.match(/,L7OK,/g)?.length === 3;
    });
    await useLocks(t, base);
    await useWebSocket(t, base);
  });
}
