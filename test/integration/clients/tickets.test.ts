/** Tickets and namespaces across the three clients. The conformance suite has each by itself. */
import t from 'tap';
import { Adapter } from '../../clients/adapter.js';
import { buildAdapter } from '../../clients/adapters/build.js';
import { endpointsOf } from '../../clients/relay/relays.js';
import { LONG_MS, PATIENT } from '../../clients/scene.js';
import { Sharded } from '../../cluster/shards/sharded.js';
import { scratchDirectory } from '../package/project.js';

t.setTimeout(0);
const settings = { sessionTtlMsGreatest: 2 * LONG_MS };
const shards = await Sharded.start({ test: t, settings }, 1);
const direct = await shards.connect();
const clients = new Map<string, Adapter>();
for (const language of ['typescript', 'python', 'go'] as const) {
  const client = new Adapter(await buildAdapter(language, scratchDirectory(t)));
  t.teardown(() => client.signal('SIGKILL'));
  const endpoints = endpointsOf((await client.call('hello')).protocol, shards.main);
  await client.call('connect', { endpoints, deadline_ms: PATIENT.deadlineMs });
  clients.set(language, client);
}
const TERMS = { ttl_ms: LONG_MS, wait_ms: 0, detachable: true };

for (const [from, sender] of clients) {
  for (const [to, worker] of clients) {
    t.test(`a ticket goes from ${from} to ${to}`, async (t) => {
      const name = `${from}-${to}`;
      const sent = sender.start('acquire', { ...TERMS, names: [name], namespace: ['jobs/'] });
      const { token } = await sent.result;
      const { ticket } = await sender.call('detach', { lease: sent.id });
      const resumed = worker.start('resume', { ticket });
      const lease = await resumed.result;
      t.strictSame(lease.names, [`jobs/${name}`]);
      t.ok(lease.token > token);
      t.equal((await direct.get(`jobs/${name}`, PATIENT)).holder?.token, lease.token);
      await t.rejects(sender.call('resume', { ticket }), { code: 'STALE_TICKET' });
      await worker.call('release', { lease: resumed.id });
      t.equal((await direct.get(`jobs/${name}`, PATIENT)).holder, null);
    });
  }

  t.test(`${from} gives a lease back if no session can have its TTL`, async (t) => {
    const terms = { ...TERMS, names: [from], ttl_ms: 3 * LONG_MS, hold_ms_min: LONG_MS };
    await t.rejects(sender.call('acquire', terms), {
      code: 'BAD_REQUEST',
      message: /needs a session with its TTL/,
    });
    const next = await direct.acquire(from, { ...PATIENT, waitMs: LONG_MS / 10 });
    t.equal(next.state, 'held', 'the minimum hold does not apply');
  });
}
