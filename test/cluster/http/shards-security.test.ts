/** Requests between two shards with TLS and authentication. */
import t from 'tap';
import { matchExactly } from '../../repo/match-exactly.js';
import { HttpClient, type HttpQuestion } from '../harness/http-client.js';
import { TestCa } from '../harness/tls.js';
import { bearer } from '../security/operator.js';
import { LONG, Sharded, WHY } from '../shards/sharded.js';

const settings = { leaseTtlMsDefault: LONG.ttlMs, resultRetentionMs: LONG.ttlMs };
const shards = await Sharded.start({ test: t, tls: 'required', auth: true, settings }, 1);
const main = shards.main.httpUrl(1);
const http = new HttpClient();
t.teardown(() => http.close());
const { ca, cert, key } = await TestCa.read(shards.main.certsDirectory).client('alice');

/** Sends a POST if it is given a body. */
const caller = (who: HttpQuestion) => async (url: string, body?: object) =>
  (await http.ask(body ? 'POST' : 'GET', url, { tls: { ca }, ...who, body })).json;
const root = caller({ headers: bearer(shards.token!) });
await root(`${main}/v1/auth/roles/a/grant`, { verbs: 'lock,list', prefix: 'a/', ...WHY });
await root(`${main}/v1/auth/principals/alice`, { roles: 'a', tenant: 'a', ...WHY });
const { token } = await root(`${main}/v1/auth/principals/alice/tokens`, WHY);
const alice = caller({ headers: bearer(token) });
// A stored result makes the moves begin with a detour.
await root(`${main}/v1/locks/earlier/acquire`, {});
const eu = (await shards.add('eu')).httpUrl(1);
for (const prefix of ['a/', 'secret/'])
  await shards.json('shard', 'move', prefix, '--to', 'eu', '--yes');

t.test('the owner sees the caller’s principal', async (t) => {
  t.equal((await alice(`${main}/v1/auth/whoami?shard=eu`)).principal, 'alice');
  const { lease_id } = await alice(`${main}/v1/locks/a%2F1/acquire`, { request_id: 'one' });
  matchExactly(t, await alice(`${eu}/v1/leases/${lease_id}/renew`, {}), { lease_id });
  t.equal((await alice(`${main}/v1/locks`)).locks[0].name, 'a/1', 'her part is on one shard');
  t.equal((await alice(`${main}/v1/cluster/health?shard=eu`)).error.code, 'FORBIDDEN');
  t.equal((await caller({})(`${main}/v1/locks/a%2F1`)).error.code, 'UNAUTHENTICATED');
  const { cluster_id } = (await root(`${eu}/v1/shards`)).shards[1];
  const hop = `${eu}/hop/${cluster_id}/0/0//v1/locks/a%2F1`;
  t.equal((await alice(hop)).name, 'a/1');
  t.equal((await caller({})(hop)).error.code, 'UNAUTHENTICATED', 'a hop proves nothing');
});

t.test('a tenant learns nothing of another tenant’s prefix', async (t) => {
  const prefixesOf = async (ask: typeof root) =>
    (await ask(`${main}/v1/shards`)).prefixes.map(({ prefix }: { prefix: string }) => prefix);
  t.strictSame(await prefixesOf(alice), ['', 'a/']);
  t.strictSame(await prefixesOf(root), ['', 'a/', 'secret/']);
  for (const route of ['shards?name=', 'requests/x?name=', 'locks/', 'locks?prefix=']) {
    const question = { tls: { ca }, headers: bearer(token) };
    const { status, headers } = await http.get(`${main}/v1/${route}secret%2Fx`, question);
    t.strictSame([status, headers['holdfast-shard'] ?? 'main'], [403, 'main'], route);
  }
  t.equal((await alice(`${main}/v1/sessions?name=secret/x`, {})).error.code, 'FORBIDDEN');
});

t.test('a caller with only a certificate follows 421 itself, through the detour', async (t) => {
  const certified = caller({ tls: { ca, cert, key } });
  const acquire = (base: string, query = '') =>
    certified(`${base}/v1/locks/a%2F2/acquire${query}`, { request_id: 'two' });
  const detour = { code: 'WRONG_SHARD', shard: 'main', owner_shard: 'eu' };
  matchExactly(t, (await acquire(eu)).error, detour);
  const { error } = await acquire(main);
  matchExactly(t, error, { code: 'WRONG_SHARD', shard: 'eu', addresses: [new URL(eu).host] });
  const { lease_id } = await acquire(eu, `?checked_epoch=${error.checked_epoch}`);
  t.match(lease_id, /^[0-9a-f]{32}01$/);
  const renewal = await certified(`${main}/v1/leases/${lease_id}/renew`, {});
  matchExactly(t, renewal.error, { code: 'WRONG_SHARD', shard: 'eu' });
});
