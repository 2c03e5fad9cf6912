/** client.auth, client.quotas and client.settings, and a client with few verbs, on a real node. */
import t from 'tap';
import { type AuditEvent, type Client, connect } from '../../../src/client/index.js';
import { ClusterReporter, RefusalBatches } from '../../../src/guards/index.js';
import { startCluster } from '../../../src/testing/index.js';
import { matchExactly } from '../../repo/match-exactly.js';
import { waitFor } from '../harness/wait-for.js';

const WHY = { actor: 'ops', reason: 'a test' };

const cluster = await startCluster({ auth: true });
const { endpoints } = cluster;
const root = await connect({ endpoints, authToken: cluster.authToken });
t.teardown(() => root.close().finally(cluster.stop));

async function all<Item>(items: AsyncIterable<Item>): Promise<Item[]> {
  const found: Item[] = [];
  for await (const item of items) found.push(item);
  return found;
}

async function events(): Promise<AuditEvent[]> {
  const pages = await all(root.audit({ from: 'oldest', follows: false }));
  return pages.flatMap((page) => page.events);
}

async function logIn(principal: string): Promise<Client> {
  const { token } = await root.auth.createToken(principal, {}, WHY);
  return connect({ endpoints, authToken: token });
}

t.test('lock, list and watch under a prefix are enough for locks and elections', async (t) => {
  await t.rejects(connect({ endpoints }), { code: 'UNAUTHENTICATED' });
  await root.auth.grant('jobs', { verbs: ['lock', 'list', 'watch'], prefix: 'jobs/' }, WHY);
  await root.auth.setPrincipal('worker', { roles: ['jobs'], tenant: 'shop' }, WHY);
  await using worker = await logIn('worker');
  const rules = [{ prefix: 'jobs/', verbs: ['list', 'lock', 'watch'] }];
  matchExactly(t, await worker.auth.whoAmI(), { principal: 'worker', tenant: 'shop', rules });
  const lease = await worker.acquire('jobs/a');
  t.equal((await worker.get('jobs/a')).holder?.token, lease.token);
  t.equal((await worker.explain({ lease: lease.leaseId })).name, 'jobs/a');
  const watch = worker.watchPrefix('', { fromRevision: lease.token })[Symbol.asyncIterator]();
  await waitFor('the grant', async () => (await watch.next()).value.type === 'granted');
  await watch.return?.();
  await using _leadership = await worker.elect('jobs/primary', 'me');
  for await (const view of worker.observe('jobs/primary')) {
    matchExactly(t, view, { type: 'leader', value: 'me' });
    break;
  }
  t.equal((await all(worker.list())).length, 2);
  await lease.release();
  matchExactly(t, await root.status(), { counters: { forbidden: 0 } });

  await t.rejects(worker.auth.status(), { code: 'FORBIDDEN' });
  const refused = await waitFor('the note', async () =>
    (await events()).find(({ type }) => type === 'refused'),
  );
  const detail = { operation: 'auth_status', address: '127.0.0.1', node_id: 1 };
  matchExactly(t, refused, {
    cause: 'FORBIDDEN',
    actorName: 'worker',
    principalName: 'worker',
    detail,
  });
  const batches = new RefusalBatches(new ClusterReporter(worker.admin));
  batches.onRefused({ resource: 'redis', lock: 'jobs/a', offered: 1, seen: 2 });
  await batches.flush();
  matchExactly(t, batches, {
    reports: 1,
    reporterErrors: 1,
    lastReporterError: { code: 'FORBIDDEN' },
  });
});

t.test('no token reaches the cluster, not even in the place of an id or a name', async (t) => {
  const expiresAtMs = Date.now() + 3_600_000;
  const { token, id } = await root.auth.createToken('worker', { expiresAtMs }, WHY);
  const listed = async () => (await all(root.auth.tokens())).filter((each) => each.id === id);
  t.strictSame(await listed(), [{ id, principal: 'worker', expiresAtMs }]);
  await t.rejects(root.auth.setPrincipal(token, {}, WHY), /principal is a bearer token/);
  await t.rejects(root.auth.revokeToken(token.slice(0, -1), WHY), { code: 'BAD_REQUEST' });
  const { revision } = await root.auth.revokeToken(token, WHY);
  t.strictSame(await listed(), []);
  await t.rejects(connect({ endpoints, authToken: token }), { code: 'UNAUTHENTICATED' });
  const stream = await events();
  const revoked = stream.find((event) => event.revision === revision);
  matchExactly(t, revoked, { type: 'access', command: 'token_revoke', detail: { token_id: id } });
  t.notMatch(JSON.stringify(stream), token.slice(3, 20));
});

t.test('a listing goes on over its pages', async (t) => {
  const prefixes = Array.from({ length: 200 }, (_, at) => `${100 + at}/${'é'.repeat(100)}`);
  const targets = prefixes.map((subject) => ({ scope: 'lock', subject }) as const);
  await Promise.all(targets.map((target) => root.quotas.set(target, { waits: 0 }, WHY)));
  const wanted = targets.map((target) => ({ ...target, limits: { waits: 0 } }));
  t.strictSame(await all(root.quotas.list()), wanted);
});

t.test('arguments that would mean something else on the wire are rejected', async (t) => {
  const { auth, quotas, settings } = root;
  const calls: [string, Promise<unknown>][] = [
    ['roles', auth.setPrincipal('worker', { roles: ['jobs,admin'] }, WHY)],
    ['roles', auth.setPrincipal('worker', { roles: 'admin' as never }, WHY)],
    ['options', auth.grant('jobs', { verbs: ['force'], prefx: 'a/' } as never, WHY)],
    ['verbs', auth.revoke('jobs', { verbs: [], prefix: 'jobs/' }, WHY)],
    ['reason', auth.disable({ actor: 'ops' } as never)],
    ['options', quotas.set({ scope: 'tenant', subject: 'shop' }, { lease: 1 } as never, WHY)],
    ['rate', quotas.set({ scope: 'tenant', subject: 'shop' }, { rate: -1 }, WHY)],
    ['changes', settings.set({ tls: 'optional,sessionWindow=1' as never }, WHY)],
  ];
  for (const [field, call] of calls) {
    await t.rejects(call, { code: 'BAD_REQUEST', outcome: 'none', details: { field } }, field);
  }
});
