/** Shards with TLS and authentication: the copy of the configuration, tenants, and restores. */
import { writeFileSync } from 'node:fs';
import path from 'node:path';
import t from 'tap';
import { connect } from '../../../src/client/index.js';
import { setUpAdministrator } from '../../../src/ops/local-cluster/local-administrator.js';
import { matchExactly } from '../../repo/match-exactly.js';
import { TERMS, TestIssuer } from '../harness/issuer.js';
import { LONG, Sharded, WHY } from './sharded.js';

t.setTimeout(0);
const shards = await Sharded.start({ test: t, tls: 'required', auth: true }, 1);
const root = await shards.connect();
const tls = shards.main.credentials.tls!;
const issuer = new TestIssuer();
const as = (authToken: string, shard: string) =>
  connect({ endpoints: shards.at(shard).endpoints, tls, authToken, deadlineMs: 60_000 });

await root.auth.grant('app', { verbs: ['lock', 'list'], prefix: 'ä/' }, WHY);
await root.auth.grant('empty', { verbs: ['read'], wide: true }, WHY);
await root.auth.revoke('empty', {}, WHY);
await root.auth.setPrincipal('app', { roles: ['app', 'empty'], tenant: 'a' }, WHY);
await root.auth.setIssuer('ci', { ...TERMS, jwks: issuer.jwks }, WHY);
await root.auth.bind('app', { issuerName: 'ci', value: 'job' }, WHY);
await root.quotas.set({ scope: 'lock', subject: 'ä/x:' }, { waits: 3 }, WHY);
await root.policies.set('ä/', { ttlMsMax: LONG.ttlMs }, WHY);
await root.settings.set({ tls: 'required', waitersPerLockMax: 77 }, WHY);
await root.admin.disable({ prefix: 'ä/off/' }, WHY);
const app = await root.auth.createToken('app', {}, WHY);
const beforeShards = await shards.backUp('main');

t.test('a cluster that has its own administrator gets the whole configuration', async (t) => {
  const cluster = await shards.startAnother();
  const own = (await setUpAdministrator({ endpoints: cluster.endpoints, tls, actor: 'test' }))!;
  const file = path.join(cluster.directory, 'token');
  writeFileSync(file, own);
  const add = ['shard', 'add', 's1', '--at', cluster.endpointList];
  matchExactly(t, await shards.run(...add), { status: 77, err: /the new shard/ });
  await shards.json(...add, '--join-token-file', file);
  cluster.credentials = shards.main.credentials;
  shards.clusters.set('s1', cluster);
  await t.rejects(as(own, 's1'), { code: 'UNAUTHENTICATED' });
  for (const prefix of ['ä/', 'secret/']) await shards.json('shard', 'move', prefix, '--to', 's1');
  for (const token of [app.token, issuer.token('job')]) {
    await using client = await as(token, 'main');
    t.equal(await client.withLock('ä/1', LONG, ({ shard }) => shard), 's1');
    await t.rejects(client.acquire('ä/off/1'), { code: 'DISABLED' });
    await t.rejects(client.acquire('ä/1', { ttlMs: 2 * LONG.ttlMs }), { code: 'BAD_REQUEST' });
    await t.rejects(client.acquire('secret/1'), { code: 'FORBIDDEN' });
  }
});

t.test('a backup from before shards rejoins, and a revoked token stays revoked', async (t) => {
  await root.auth.revokeToken(app.id, WHY);
  await t.rejects(as(app.token, 's1'), { code: 'UNAUTHENTICATED' }, 'the change reached both');
  const other = shards.at('s1').endpointList;
  const main = await shards.restore(
    'main',
    beforeShards,
    '--shard',
    'main',
    '--layout-from',
    other,
  );
  await t.rejects(as(app.token, 'main'), { message: /was restored/ }, 'nor at the restored shard');
  matchExactly(t, await shards.run('shard', 'rejoin'), { status: 77, err: /restore\.token/ });
  const rejoined = await shards.rejoin('--trust-estimate');
  matchExactly(t, rejoined, { restored: ['main'], config_from: 's1' });
  t.ok(rejoined.grace_ms >= 30_000 && rejoined.grace_ms <= 3_600_000, 'the estimate counts');
  await t.rejects(as(app.token, 'main'), { code: 'UNAUTHENTICATED' });
  t.equal((await shards.json('shard', 'which', 'ä/1')).shard, 's1');
  const listed = await shards.json('shard', 'list', '--endpoints', other);
  t.same(listed.shards[0].addresses, main.endpoints);
});

t.test('when all shards are lost, main owns everything after a confirmation', async (t) => {
  const backup = await shards.backUp('s1');
  const before = await root.withLock('ä/1', LONG, ({ token }) => token);
  await shards.restore('main', backup, '--shard', 'main');
  const { endpointList } = await shards.restore('s1', backup);
  const rejoin = ['shard', 'rejoin', '--at', endpointList, ...shards.joinFlags];
  const question = /token +admin .*all the shards: main, s1\?/s;
  matchExactly(t, await shards.run(...rejoin), { status: 1, err: question });
  const { grace_ms } = await shards.rejoin('--at', endpointList, '--yes');
  t.equal(grace_ms, 48 * 3_600_000, '--yes does not vouch for the estimate');
  for (const name of ['main', 's1']) {
    const at = ['--endpoints', shards.at(name).endpointList];
    t.notMatch((await shards.run('auth', 'principal', 'list', ...at)).out, /restore-/, name);
    t.notMatch((await shards.run('audit', '--shard', name)).out, /shard_change|revoke/, name);
  }
  await using client = await as(shards.token!, 's1');
  await using lease = await client.acquire('ä/1', LONG);
  t.equal(lease.shard, 'main');
  t.ok(lease.token > before);
});

t.test('the wait after a rejoin outlasts a policy that came after the backup', async (t) => {
  await using client = await as(shards.token!, 'main');
  await client.settings.set({ leaseTtlMsGreatest: 700_000, sessionTtlMsGreatest: 700_000 }, WHY);
  await shards.json('shard', 'sync');
  // Until its first grant, s1 would pass on the wait of its last restore.
  await shards.json('shard', 'move', 'own/', '--to', 's1');
  await client.withLock('own/1', LONG, ({ token }) => token);
  const backup = await shards.backUp('s1');
  await client.policies.set('long/', { ttlMsMax: 7_200_000 }, WHY);
  const { endpointList } = await shards.restore('s1', backup);
  const { grace_ms } = await shards.rejoin('--at', endpointList, '--yes');
  t.equal(grace_ms, 7_900_000);
});

t.test('with another shard’s backup, the wait ignores the lowered settings', async (t) => {
  const { endpointList } = await shards.restore('s1', await shards.backUp('main'), '--shard', 's1');
  const { grace_ms } = await shards.rejoin('--at', endpointList);
  t.equal(grace_ms, 48 * 3_600_000);
});
