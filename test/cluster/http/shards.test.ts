/** HTTP requests that reach a node of the wrong shard. Every answer is checked against OpenAPI. */
import { once } from 'node:events';
import t from 'tap';
import { WebSocket } from 'ws';
import { relocateLocalShards } from '../../../src/ops/local-cluster/local-shards.js';
import { matchExactly } from '../../repo/match-exactly.js';
import { HttpClient, SseClient } from '../harness/http-client.js';
import { waitFor } from '../harness/wait-for.js';
import { LONG, Sharded, WHY } from '../shards/sharded.js';
import { eventOf, HttpSession } from './wait-routes.js';

const { ttlMs, waitMs } = LONG;
const settings = { leaseTtlMsDefault: ttlMs, sessionTtlMsDefault: ttlMs, resultRetentionMs: ttlMs };
const prefixed = (prefix: string) => ({ nodeArguments: () => ['--http-prefix', prefix] });
const shards = await Sharded.start({ test: t, settings, ...prefixed('/locks') }, 1);
const [main, eu] = [shards.main.httpUrl(1), (await shards.add('eu', prefixed('/eu'))).httpUrl(1)];
const http = new HttpClient();
t.teardown(() => http.close());
await http.learn(main);

const lock = (base: string, name: string) => `${base}/v1/locks/${encodeURIComponent(name)}`;
const get = async (url: string) => (await http.get(url)).json;
const post = async (url: string, body = {}, headers = {}) =>
  (await http.post(url, body, headers)).json;
const acquire = (base: string, name: string, body = {}, headers = {}) =>
  post(`${lock(base, name)}/acquire`, body, headers);
const move = (prefix: string, to: string) =>
  shards.json('shard', 'move', prefix, '--to', to, '--yes');
const queued = (name: string) =>
  waitFor('a waiter', async () => (await get(lock(eu, name))).waiters > 0);
const IN_EU = /^[0-9a-f]{32}01$/;

t.test('a result from before a move is found on the detour, from either shard', async (t) => {
  const first = await acquire(eu, 'eu/old', { request_id: 'old' });
  t.match(first.lease_id, /^[0-9a-f]{32}$/);
  t.equal((await http.delete(`${eu}/v1/leases/${first.lease_id}`)).status, 200);
  t.equal((await get(`${eu}/v1/requests/old`)).state, 'done', 'no name before the first move');
  await move('eu/', 'eu');
  const { lease_id } = first;
  for (const base of [main, eu]) {
    const again = await acquire(base, 'eu/old', { request_id: 'old' });
    matchExactly(t, again, { error: { code: 'STALE_LEASE' } });
    matchExactly(t, await get(`${base}/v1/requests/old?name=eu/old`), { lease_id });
  }
  t.equal((await get(`${eu}/v1/leases/${lease_id}/explain`)).lease.state, 'ended');
  t.equal((await get(`${eu}/v1/requests/old/explain?name=eu/old`)).request.state, 'done');
  const next = await acquire(main, 'eu/old', { request_id: 'new' });
  t.match(next.lease_id, IN_EU);
  t.ok(next.fencing_token > first.fencing_token);
});

t.test('a lease id leads to its shard from any node', async (t) => {
  const name = 'eu/$& ?é#';
  const metadata = `{"lease_id":"${'a'.repeat(32)}"}`;
  const { json, headers } = await http.post(`${lock(`${main}/locks`, name)}/acquire`, { metadata });
  const { lease_id, request_id } = json;
  matchExactly(t, headers, { 'holdfast-shard': 'eu', 'idempotency-key': request_id });
  const named = new URLSearchParams({ name });
  matchExactly(t, await get(`${main}/v1/requests/${request_id}?${named}`), { lease_id });
  t.equal((await get(lock(main, name))).holder.metadata, metadata);
  for (const base of [main, eu]) {
    for (const step of ['renew', 'downgrade', 'upgrade']) {
      const { fencing_token } = (await get(lock(main, name))).holders[0];
      const body = step === 'renew' ? {} : { fencing_token };
      matchExactly(t, await post(`${base}/v1/leases/${lease_id}/${step}`, body), { lease_id });
    }
  }
  matchExactly(t, await post(`${main}/v1/leases/${lease_id.slice(0, 32)}/renew?shard=eu`), {
    lease_id,
  });
  const force = `${main}/v1/admin/locks/${encodeURIComponent(name)}/force-release`;
  t.ok((await post(force, { lease_id, request_id: 'force', ...WHY })).barrier_token);
  t.equal((await post(`${main}/v1/leases/${lease_id}/renew`)).error.code, 'STALE_LEASE');
});

t.test('a session serves one shard, also during a detour', async (t) => {
  const { session_id, secret } = await post(`${main}/v1/sessions?name=eu/s`);
  t.match(session_id, IN_EU);
  const inSession = (name: string, request_id: string) =>
    acquire(main, name, { session_id, request_id }, { 'holdfast-session-secret': secret });
  t.match((await inSession('eu/s', 's-1')).lease_id, IN_EU);
  t.equal((await inSession('eu/old', 'old')).error.code, 'REQUEST_MISMATCH');
  const elsewhere = await inSession('other', 's-2');
  matchExactly(t, elsewhere.error, { code: 'CROSS_SHARD', owner_shard: 'main' });
  const { locks } = await get(`${main}/v1/search/locks?held_by=${session_id}`);
  t.equal(locks[0].holder.session_id, session_id);
  const { clients } = await get(`${main}/v1/admin/clients?session_ids=${session_id}`);
  t.equal(clients[0].session_id, session_id);
  const taken = await post(`${main}/v1/sessions/${session_id}/take-over`, { secret });
  t.match(taken.leases[0].lease_id, IN_EU);
});

t.test('what spans shards must name one', async (t) => {
  for (const [{ error }, code, field] of [
    [await acquire(main, 'eu/late', { not_after: 1 }), 'BAD_REQUEST', 'shard'],
    [await get(`${main}/v1/audit`), 'BAD_REQUEST', 'shard'],
    [await get(`${main}/v1/watch`), 'CROSS_SHARD', 'shard'],
    [await get(`${main}/v1/locks?shard=us`), 'BAD_REQUEST', 'shard'],
    [await acquire(main, 'eu/bad', { ttl: 1 }), 'BAD_REQUEST', 'ttl'],
    [await post(`${lock(main, 'eu/bad')}/acquire`, []), 'BAD_REQUEST', 'body'],
  ]) {
    matchExactly(t, error, { code, field });
  }
  for (const query of ['shard=eu', 'prefix=eu/']) {
    t.equal((await get(`${main}/v1/locks?${query}`)).locks[0].name, 'eu/old');
  }
  const { events } = await get(`${main}/v1/audit?shard=eu&revision=1`);
  t.ok(
    events.some(
      ({ type, cause }: Record<string, string>) => `${type} ${cause}` === 'shards copied',
    ),
  );
  const { error } = await get(`${lock(eu, 'eu/old')}?shard=main`);
  matchExactly(t, error, { code: 'WRONG_SHARD', shard: 'eu', addresses: [new URL(eu).host] });
});

t.test('a change is made once, and a script may still repeat it for each shard', async (t) => {
  const isLinked = async (base: string) => {
    const { syncing, peers } = await get(`${base}/v1/shards/sync`);
    return syncing && peers[0].syncing;
  };
  await waitFor('the links', async () => (await isLinked(main)) && isLinked(eu));
  const rule = { name: 'off', ...WHY };
  await post(`${eu}/v1/admin/disable`, rule);
  await waitFor('main to have the rule', async () => (await get(lock(main, 'off'))).disabled);
  for (const shard of ['main', 'eu']) {
    const { revision, error } = await post(`${eu}/v1/admin/disable?shard=${shard}`, rule);
    t.ok(revision > 0 || error.pending_shards.length > 0);
    const add = ['auth', 'principal', 'add', 'ann', '--shard', shard, '--timeout', '60s'];
    t.equal((await shards.run(...add)).status, 0);
  }
});

t.test('the map and the metrics say who owns what', async (t) => {
  const map = await get(`${main}/v1/shards?name=eu/{jobs/7}`);
  matchExactly(t, map.lock, { shard: 'eu', prefix: 'eu/', slot: 49_329 });
  t.strictSame(map.prefixes, [
    { prefix: '', slots: { main: 65_536 } },
    { prefix: 'eu/', slots: { eu: 65_536 } },
  ]);
  t.strictSame(
    (await http.get(`${eu}/metrics`)).text.match(/^holdfast_shard_(info|slots\w*)\{.*/gm),
    [
      'holdfast_shard_info{shard="eu",number="1"} 1',
      'holdfast_shard_slots{shard="eu"} 131072',
      'holdfast_shard_slots_owned{shard="eu"} 65536',
    ],
  );
});

t.test(
  'a caller that knows no shards lists locks, and finds and cancels its requests',
  async (t) => {
    const names = ['all/a', 'all/b/ä', 'all/c', 'all/ü'];
    await move('all/b/', 'eu');
    await move('all/ü', 'eu');
    for (const name of names) await acquire(main, name, { request_id: `of ${name}` });
    for (const limit of [1, 3, 100]) {
      const listed: string[] = [];
      for (let cursor = ''; cursor !== 'null'; ) {
        const query = new URLSearchParams({
          prefix: 'all/',
          limit: `${limit}`,
          ...(cursor && { cursor }),
        });
        const page = await get(`${eu}/v1/locks?${query}`);
        t.ok(page.locks.length <= limit);
        listed.push(
          ...page.locks.map(({ name, shard }: Record<string, string>) => `${name} ${shard}`),
        );
        cursor = String(page.next_cursor);
      }
      t.strictSame(listed, ['all/a main', 'all/b/ä eu', 'all/c main', 'all/ü eu']);
    }
    const request = (id: string) => `${main}/v1/requests/${encodeURIComponent(id)}`;
    const cancel = async (id: string) => (await http.ask('DELETE', request(id))).json;
    matchExactly(t, await get(request('of all/ü')), { state: 'done', lease_id: /^\w{32}01$/ });
    matchExactly(t, await get(`${request('of all/ü')}/explain`), { shard: 'eu' });
    matchExactly(t, await cancel('of all/ü'), { cancelled: false, shard: 'eu' });
    const waiting = acquire(main, 'all/ü', { request_id: 'waits', wait_ms: waitMs });
    await queued('all/ü');
    t.ok((await cancel('waits')).cancelled);
    t.equal((await waiting).error.code, 'CANCELLED');
    t.equal((await get(request('late'))).state, 'unknown');
    t.ok((await cancel('late')).cancelled);
    for (const name of ['late', 'eu/late']) {
      t.equal((await acquire(main, name, { request_id: 'late' })).error.code, 'CANCELLED');
    }
  },
);

t.test('a wait is passed on, and abandoned if its caller hangs up', async (t) => {
  for (const [base, name] of [
    [main, 'eu/far'],
    [eu, 'eu/near'],
  ] as const) {
    const { lease_id } = await acquire(base, name);
    const leaving = new AbortController();
    const body = { wait_ms: waitMs, request_id: name };
    const left = http.ask('POST', `${lock(base, name)}/acquire`, { body, signal: leaving.signal });
    await queued(name);
    const hasCalls = async (count: number) =>
      (await http.get(`${eu}/metrics`)).text.includes(`\nholdfast_http_calls ${count}\n`);
    t.ok(await hasCalls(1));
    leaving.abort();
    await t.rejects(left, { code: 'ABORT_ERR' });
    await waitFor('the owner to drop the request', () => hasCalls(0));
    await http.delete(`${base}/v1/requests/${encodeURIComponent(name)}?name=${name}`);
    t.equal((await get(lock(base, name))).waiters, 0);
    const next = acquire(base, name, { wait_ms: waitMs });
    await queued(name);
    await http.delete(`${base}/v1/leases/${lease_id}`);
    t.match((await next).lease_id, IN_EU);
  }
});

t.test('the stream of a session and the cancel of several waits reach their shard', async (t) => {
  const session = await HttpSession.open(http, main, '?shard=eu');
  const streams = [await session.watch(main), await session.watch(eu)];
  const held = await acquire(eu, 'eu/early');
  for (const id of ['one', 'two']) t.equal((await session.acquire('eu/early', id)).status, 202);
  await http.delete(`${eu}/v1/leases/${held.lease_id}`);
  const request_ids = ['two', 'one'];
  t.equal((await post(`${eu}/v1/requests/cancel`, { request_ids })).error.field, 'shard');
  const { results } = await post(`${main}/v1/requests/cancel?shard=eu`, { request_ids });
  t.equal(results[0].cancelled, true);
  t.match(results[1].lease_id, IN_EU);
  for (const stream of streams) {
    t.equal((await eventOf(stream, 0)).lease_id, results[1].lease_id);
    stream.close();
  }
  await http.delete(`${eu}/v1/sessions/${session.id}`, session.headers);
});

t.test('streams are passed on, and end with their reader or a move', async (t) => {
  const election = '/v1/elections/eu%2Fvote';
  const observers = [main, eu].map(
    (base) => new SseClient(`${base}${election}/observe?snapshot=true`),
  );
  const socket = new WebSocket(`${main.replace('http', 'ws')}/v1/watch?shard=eu`);
  const messages: { event: string; revision: number }[] = [];
  socket.on('message', (text) => messages.push(JSON.parse(String(text))));
  await once(socket, 'open');
  const seen = (count: number) => observers.every(({ events }) => events.length === count);
  await waitFor('the first state', () => seen(1));
  const { lease_id, revision } = await post(`${main}${election}/campaign`, { value: 'me' });
  await waitFor('the leader', () => seen(2));
  const granted = await waitFor('the grant', () =>
    messages.find(({ event }) => event === 'granted'),
  );
  t.equal(granted.revision, revision);
  matchExactly(t, await post(`${main}${election}/resign`, { lease_id }), { lease_id });
  const resumed = new SseClient(`${lock(main, 'eu/vote')}/watch`, {
    'last-event-id': `${revision}`,
  });
  matchExactly(t, await waitFor('the end', () => resumed.events[0]), {
    event: 'ended',
    id: `${revision + 1}`,
  });
  for (const reader of [socket, ...observers]) reader.close();
  await waitFor(
    'one watch',
    async () => (await get(`${eu}/v1/admin/watches`)).watches.length === 1,
  );
  await move('eu/vote', 'main');
  await waitFor('the stream to end', () => resumed.isEnded);
  t.equal(resumed.events.at(-1)?.data.error.code, 'COMPACTED');
});

t.test('a merged watch follows a prefix in all its shards, until a move', async (t) => {
  const url = `${main}/v1/watch?merge=true`;
  const watch = new SseClient(`${url}&snapshot=true`, { 'last-event-id': '7' });
  const dataOf = (kind: string) =>
    watch.messages.flatMap(({ event, data }) => (event === kind ? [data] : []));
  await waitFor('the snapshots', () => dataOf('progress').length > 0);
  t.strictSame(
    dataOf('snapshot').map(({ shard, first }) => `${shard} ${first}`),
    ['main true', 'eu false'],
  );
  for (const name of ['merged', 'eu/merged']) await acquire(eu, name);
  await waitFor('both grants', () => dataOf('granted').length === 2);
  t.strictSame(
    dataOf('granted')
      .map(({ shard }) => shard)
      .sort(),
    ['eu', 'main'],
  );
  const resumed = new SseClient(`${url}&revision=7`);
  await move('merged/', 'eu');
  await waitFor('the streams to end', () => watch.isEnded && resumed.isEnded);
  for (const { events } of [watch, resumed]) t.equal(events.at(-1)?.data.error.code, 'COMPACTED');
  await waitFor(
    'the parts to end',
    async () => (await get(`${eu}/v1/admin/watches`)).watches.length === 0,
  );
});

t.test('an acquire passes a pause if it is within a paused lock', async (t) => {
  const shared = { mode: 'shared' };
  const held = [await acquire(main, 'slow/outer'), await acquire(main, 'slow/inner', shared)];
  const moving = shards.json('shard', 'move', 'slow/', '--to', 'eu', '--pause', '60s');
  await waitFor('the pause', async () => {
    return (await acquire(eu, 'slow/outer')).error.reason === 'paused';
  });
  t.equal(
    (await acquire(eu, 'slow/inner', { ...shared, within: 'other' })).error.code,
    'SHARD_MOVING',
  );
  held.push(await acquire(eu, 'slow/inner', { ...shared, within: 'slow/outer' }));
  t.equal(held[2].held, true);
  for (const { lease_id } of held) await http.delete(`${main}/v1/leases/${lease_id}`);
  await moving;
});

t.test('a lost reply is UNKNOWN_OUTCOME, and a shard that is down has no effect', async (t) => {
  const waiting = acquire(main, 'eu/old', { wait_ms: waitMs });
  await queued('eu/old');
  await shards.at('eu').kill(1);
  const { error } = await waiting;
  matchExactly(t, error, { code: 'UNKNOWN_OUTCOME', outcome: 'unknown' });
  t.equal((await get(lock(main, 'eu/x'))).error.code, 'NO_QUORUM');
  matchExactly(t, (await acquire(main, 'eu/x')).error, { code: 'NO_QUORUM', outcome: 'none' });
  t.equal((await acquire(main, 'unaffected')).held, true);
  const source = new SseClient(`${lock(main, 'eu/x')}/watch`);
  await waitFor('the refusal', () => source.isEnded);
  t.strictSame([source.status, source.events[0]?.data.error.code], [200, 'NO_QUORUM']);
  await shards.at('eu').restart(1);
  await shards.at('eu').leader();
  t.match(
    (await get(`${main}/v1/requests/${error.request_id}?name=eu/old`)).state,
    /^(queued|done)$/,
  );
});

t.test('a node of another cluster does not run a request, and the next is tried', async (t) => {
  // `shard set` refuses such an address, but another cluster can get it later.
  const place = (name: string, urls: string[]) => ({
    at: shards.at(name).endpoints,
    http: urls.map((url) => new URL(url).host),
  });
  const setHttp = (...urls: string[]) =>
    relocateLocalShards([place('main', [main]), place('eu', urls)], 'test', {});
  await setHttp(main);
  t.match((await post(`${main}/v1/sessions?shard=eu`)).error.message, /not a node of that shard/);
  for (const urls of [
    [main, eu],
    [eu, main],
  ]) {
    await setHttp(...urls);
    t.match((await post(`${main}/v1/sessions?shard=eu`)).session_id, IN_EU);
  }
});

t.test('the command and HTTP name the other parts of a client’s session', async (t) => {
  const client = await shards.connect();
  const detached = async (key: string) => {
    const session = await client.openSession({ ttlMs });
    for (const name of [key, `eu/${key}`]) await client.acquire(name, { session });
    const { id, secret, parts = [] } = session.detach();
    return { id, secret, others: parts.slice(1).map(({ id, secret }) => ({ id, secret })) };
  };
  const first = await detached('by-http');
  const taken = await post(`${eu}/v1/sessions/${first.id}/take-over`, { secret: first.secret });
  t.strictSame(taken.other_parts, first.others);
  const [{ id, secret }] = taken.other_parts;
  const part = await post(`${main}/v1/sessions/${id}/take-over`, { secret });
  t.strictSame([part.leases[0].names, part.other_parts], [['eu/by-http'], undefined]);

  const second = await detached('by-command');
  const printed = await shards.run('session', 'take-over', second.id, '--secret', second.secret);
  t.match(printed.out, `part    ${second.others[0]?.id}  secret ${second.others[0]?.secret}`);
  t.match(printed.err, /leases in other shards/);

  const ended = await detached('expired');
  t.match((await shards.run('explain', '--session', ended.id)).out, /parts in other shards/);
  const expiry = await shards.run('admin', 'expire-session', ended.id, '--reason', 'test');
  t.match(expiry.err, /covers one shard/);

  const third = await detached('closed');
  await shards.json('session', 'close', third.id, '--secret', third.secret);
  for (const name of ['closed', 'eu/closed']) t.equal((await get(lock(main, name))).holder, null);
});
