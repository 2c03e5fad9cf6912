/** The lock primitives over HTTP, on one node. Every response is validated against OpenAPI. */
import { Ajv2020 } from 'ajv/dist/2020.js';
import t from 'tap';
import { WebSocket } from 'ws';
import { FEATURE_LEVEL_PRIMITIVES } from '../../../src/schema/primitives.js';
import { containing, matchExactly } from '../../repo/match-exactly.js';
import { runCli } from '../harness/cli.js';
import { Cluster } from '../harness/cluster.js';
import { HttpClient, SseClient } from '../harness/http-client.js';
import { waitFor } from '../harness/wait-for.js';
import { drivePrimitiveRoutes } from './primitive-routes.js';

const LONG = 600_000;
const settings = { leaseTtlMsLeast: 100, leaseTtlMsDefault: LONG, sessionTtlMsDefault: LONG };
const cluster = await Cluster.start({ test: t, nodes: 1, settings });
const client = new HttpClient();
t.teardown(() => client.close());
const base = `${cluster.httpUrl(1)}/v1`;
const document = await client.learn(cluster.httpUrl(1));
await waitFor('the feature level', async () => {
  return (await cluster.status(1)).featureLevel >= FEATURE_LEVEL_PRIMITIVES;
});

const WHY = { actor: 'ops', reason: 'a test' };
const SHARED = { mode: 'shared' };
const get = async (path: string, headers = {}) =>
  (await client.get(`${base}/${path}`, { headers })).json;
const post = async (path: string, body = {}, headers = {}) =>
  (await client.post(`${base}/${path}`, body, headers)).json;
const acquire = (name: string, body = {}, headers = {}) =>
  post(`locks/${name}/acquire`, body, headers);
const release = (lease: { lease_id: string }) => client.delete(`${base}/leases/${lease.lease_id}`);

/** Resolves when the acquire is queued. `grant` is its answer. */
async function queue(name: string, body = {}) {
  const { waiters } = await get(`locks/${name}`);
  const grant = acquire(name, { wait_ms: LONG, ...body });
  grant.catch(() => undefined);
  await waitFor('a waiter', async () => (await get(`locks/${name}`)).waiters > waiters);
  return { grant };
}

t.test('a plain lock shows its mode and its one holder', async (t) => {
  matchExactly(t, await get('locks/plain'), { mode: null, holder_count: 0 });
  const grant = await acquire('plain', { mode: 'exclusive', more_names: [] });
  matchExactly(t, grant, {
    mode: 'exclusive',
    names: ['plain'],
    hold_ms_max: 0,
    fencing: 'required',
  });
  const lock = await get('locks/plain');
  matchExactly(t, lock, { mode: 'exclusive', holder_count: 1, holder: { mode: 'exclusive' } });
  t.strictSame(lock.holders, [lock.holder]);
});

t.test('readers share a lock, and convert without a writer getting in between', async (t) => {
  const readers = [await acquire('rw', { ...SHARED, owner: 'r1' }), await acquire('rw', SHARED)];
  const writer = await queue('rw', { ask_yield: true });
  const lock = await get('locks/rw');
  matchExactly(t, lock, { mode: 'shared', holder_count: 2, yield_requested: true });
  matchExactly(t, lock, {
    holder: { owner: 'r1' },
    queue: [{ mode: 'exclusive', ask_yield: true }],
  });
  matchExactly(
    t,
    lock.holders,
    readers.map(({ fencing_token }) => ({ fencing_token, mode: 'shared' })),
  );
  const path = `leases/${readers[0].lease_id}`;
  const { error } = await post(`${path}/upgrade`);
  matchExactly(t, error, {
    code: 'LOCK_BUSY',
    holder: { fencing_token: readers[1].fencing_token },
  });
  await release(readers[1]);
  const upgraded = await post(`${path}/upgrade`, { request_id: 'up' });
  matchExactly(t, upgraded, { mode: 'exclusive', lease_id: readers[0].lease_id, replay: false });
  t.ok(upgraded.fencing_token > readers[1].fencing_token);
  const { fencing_token } = upgraded;
  matchExactly(t, await post(`${path}/downgrade`, { fencing_token }), {
    mode: 'shared',
    fencing_token,
  });
  matchExactly(t, await post(`${path}/upgrade`, { request_id: 'up' }), {
    replay: true,
    fencing_token,
  });
  matchExactly(
    t,
    await get('locks/rw'),
    { mode: 'shared', waiters: 1 },
    'the repeat had no effect',
  );
  await release(readers[0]);
  matchExactly(t, await writer.grant, { mode: 'exclusive' });
});

t.test('a replayed grant has the present mode and token of its lease', async (t) => {
  for (const [mode, change, now] of [
    ['shared', 'upgrade', 'exclusive'],
    ['exclusive', 'downgrade', 'shared'],
  ]) {
    const again = () => acquire('replayed', { mode, request_id: `before-${change}` });
    const lease = await again();
    const present = { fencing_token: lease.fencing_token };
    const { fencing_token } = await post(`leases/${lease.lease_id}/${change}`, present);
    matchExactly(t, await again(), { replay: true, held: true, mode: now, fencing_token });
    await release(lease);
    matchExactly(t, await again(), { error: { code: 'STALE_LEASE' } });
  }
});

t.test('a semaphore shows its permits, and names its capacity to a mismatch', async (t) => {
  const permits = (count: number) => ({ mode: 'semaphore', permits: count, capacity: 10 });
  matchExactly(t, await acquire('pool', permits(3)), permits(3));
  await acquire('pool', permits(4));
  await queue('pool', permits(5));
  const use = { mode: 'semaphore', capacity: 10, permits_taken: 7, holder_count: 2 };
  matchExactly(t, await get('locks/pool'), { ...use, holders: [permits(3), permits(4)] });
  matchExactly(t, (await get('locks?prefix=pool')).locks, [use]);
  matchExactly(t, (await get('search/locks?contains=pool')).locks, [use]);
  matchExactly(t, (await get('admin/waits')).waits, [{ name: 'pool', ...permits(5) }]);
  const { error } = await acquire('pool');
  matchExactly(t, error, {
    code: 'MODE_MISMATCH',
    capacity: 10,
    message: /semaphore with capacity 10/,
  });
  matchExactly(t, (await acquire('plain', permits(1))).error, {
    capacity: 0,
    message: /not as a sem/,
  });
});

t.test('a set names its busy lock, and a lock without a holder says why it is busy', async (t) => {
  const held = await acquire('s2');
  const more_names = ['s2', 'ü/3'];
  const busy = (await acquire('s1', { more_names })).error;
  matchExactly(t, busy, {
    name: 's2',
    name_index: 1,
    holder: { fencing_token: held.fencing_token },
  });
  const set = await queue('s1', { more_names });
  matchExactly(t, (await acquire('s1')).error, {
    name: 's1',
    holder: null,
    message: /waiters are ahead/,
  });
  await release(held);
  t.strictSame((await set.grant).names, ['s1', ...more_names]);

  await release(await acquire('cron', { hold_ms_min: LONG }));
  const { unavailable_until, ...lock } = await get('locks/cron');
  matchExactly(t, lock, { holder: null, holder_count: 0, delay: 'hold_ms_min' });
  const { error } = await acquire('cron');
  matchExactly(t, error, {
    code: 'LOCK_BUSY',
    holder: null,
    unavailable_until,
    message: /minimum hold/,
  });
  await acquire('slow', { ttl_ms: 100, lock_delay_ms: LONG });
  await waitFor('the delay', async () => (await get('locks/slow')).delay === 'lock_delay');
  matchExactly(t, await post('admin/locks/slow/force-release', { any: true, ...WHY }), {
    replay: false,
  });
  matchExactly(t, await acquire('slow'), { held: true });
});

t.test('a deadlock is refused with its cycle', async (t) => {
  await acquire('d1', { owner: 'one' });
  await acquire('d2', { owner: 'two ü' });
  await queue('d2', { owner: 'one' });
  const { error } = await acquire('d1', { owner: 'two ü', wait_ms: LONG });
  matchExactly(t, error, { code: 'DEADLOCK', cycle_length: 2 });
  t.strictSame(error.cycle, [
    { owner: 'two ü', name: 'd1' },
    { owner: 'one', name: 'd2' },
  ]);
});

t.test('a maximum hold is accepted by giving one, or explicitly under a policy', async (t) => {
  const own = await acquire('bounded', { hold_ms_max: 300_000 });
  matchExactly(t, own, { hold_ms_max: 300_000, expires_in_ms: 300_000 });
  const policy = { prefix: 'p-', hold_ms_max: 200_000, fencing: 'best-effort' };
  const { revision } = await post('policies', { ...policy, ...WHY });
  matchExactly(t, (await get('policies')).policies, [{ ...policy, revision, ttl_ms_min: null }]);
  const body = { request_id: 'ruled' };
  matchExactly(t, (await acquire('p-1', body)).error, { field: 'accepts_hold_max' });
  const { prefix: _, ...options } = policy;
  const grant = await acquire('p-1', { ...body, accepts_hold_max: true });
  matchExactly(t, grant, options);
  matchExactly(t, await get('requests/ruled'), { ...options, lease_id: grant.lease_id });
  matchExactly(t, (await client.delete(`${base}/requests/ruled`)).json, options);
  matchExactly(t, await get('locks/p-1'), {
    fencing: 'best-effort',
    holder: { best_effort: true },
  });
});

t.test('a take-over gives the new session and all its leases', async (t) => {
  const { session_id, secret } = await post('sessions');
  const proof = { 'holdfast-session-secret': secret };
  const old = await acquire('t-a', { session_id, more_names: ['t-b'], ...SHARED }, proof);
  const metadata = 'm'.repeat(1_024);
  const names = Array.from({ length: 300 }, (_, at) => `t-${at}`);
  for (let at = 0; at < names.length; at += 20) {
    await Promise.all(
      names.slice(at, at + 20).map((name) => acquire(name, { session_id, metadata }, proof)),
    );
  }
  const bystander = await queue('t-0');
  const path = `sessions/${session_id}`;
  t.notOk((await get(`${path}/leases`, proof)).next_token === null, 'they fill more than a page');
  const taken = await post(`${path}/take-over`, { secret, request_id: 'take' });
  matchExactly(t, [taken.leases.length, taken.next_token], [301, null]);
  t.ok(taken.session_id !== session_id && taken.secret !== secret);
  const [set] = taken.leases;
  matchExactly(t, set, { names: ['t-a', 't-b'], mode: 'shared', ttl_ms: LONG });
  t.ok(set.fencing_token > old.fencing_token);
  matchExactly(t, (await post(`leases/${old.lease_id}/renew`)).error, { cause: 'taken_over' });
  t.equal((await post(`leases/${set.lease_id}/renew`)).fencing_token, set.fencing_token);
  matchExactly(t, (await post(`${path}/renew`, {}, proof)).error, { code: 'SESSION_EXPIRED' });
  matchExactly(t, await get(`${path}/explain`), { cause: 'session_taken_over' });
  const again = await post(`${path}/take-over`, { secret, request_id: 'take' });
  matchExactly(t, again, {
    replay: true,
    secret: taken.secret,
    leases: taken.leases.map(({ lease_id }: { lease_id: string }) => ({ lease_id })),
  });
  await client.delete(`${base}/sessions/${taken.session_id}`, {
    'holdfast-session-secret': taken.secret,
  });
  matchExactly(t, await bystander.grant, { held: true }, 'another caller’s wait was not disturbed');
});

t.test('bad options are refused with their field, and change nothing', async (t) => {
  const { revision } = await get('locks/bad');
  const cases: [string, object][] = [
    ...[1, 'read', ''].map((mode): [string, object] => ['mode', { mode }]),
    ...['a', [1], [''], ['a\n'], ['\ud83d'], ['x'.repeat(513)], ['bad'], ['a', 'a']].map(
      (more_names): [string, object] => ['more_names', { more_names }],
    ),
    ['more_names', { more_names: Array.from({ length: 64 }, (_, at) => `n${at}`) }],
    ['capacity', { mode: 'semaphore' }],
    ['permits', { mode: 'semaphore', capacity: 2, permits: 3 }],
    ['permits', { permits: 1 }],
    ['owner', { owner: 'a\tb' }],
    ['ask_yield', { ask_yield: true }],
    ['hold_ms_min', { hold_ms_min: 9_000, hold_ms_max: 8_000 }],
    ['accepts_hold_max', { hold_ms_max: 8_000, accepts_hold_max: false }],
  ];
  for (const [field, body] of cases) {
    const { error } = await acquire('bad', body);
    matchExactly(
      t,
      error,
      { code: 'BAD_REQUEST', field, message: containing(field) },
      error?.message,
    );
  }
  matchExactly(t, (await post('elections/bad/campaign', { value: 'v', ...SHARED })).error, {
    field: 'mode',
  });
  matchExactly(t, (await post(`sessions/${'0'.repeat(32)}/take-over`)).error, { field: 'secret' });
  matchExactly(t, await get('locks/bad'), { revision, last_revision: null });
});

t.test('SSE, WebSocket and audit show the same events with their options', async (t) => {
  const first = await acquire('seen', SHARED);
  const second = await acquire('seen', { ...SHARED, hold_ms_min: LONG });
  const snapshot = new SseClient(`${base}/locks/seen/watch?snapshot=true`);
  t.teardown(() => snapshot.close());
  const { data } = await waitFor('the snapshot', () => snapshot.events[0]);
  matchExactly(t, data.locks[0].holders, [SHARED, { hold_ms_min: LONG }]);
  await release(first);
  const { fencing_token } = await post(`leases/${second.lease_id}/upgrade`);
  await post(`leases/${second.lease_id}/downgrade`, { fencing_token });
  await release(second);
  await post('admin/locks/seen/force-release', { any: true, ...WHY });
  const wanted = [
    { type: 'granted', ...SHARED },
    { type: 'granted', hold_ms_min: LONG },
    { type: 'share_ended', cause: 'released' },
    { type: 'granted', mode: 'exclusive', previous_token: second.fencing_token },
    { type: 'downgraded', ...SHARED },
    { type: 'ended', unavailable_until: second.cluster_time + LONG },
    { type: 'delay_ended', cause: 'forced' },
  ];
  const url = `${base}/locks/seen/watch?revision=${first.revision}`;
  const [sse, socket] = [new SseClient(url), new WebSocket(url.replace('http', 'ws'))];
  t.teardown(() => [sse.close(), socket.terminate()]);
  const messages: object[] = [];
  socket.on('message', (text) => {
    const message = JSON.parse(String(text));
    if (message.event !== 'progress') messages.push(message.data);
  });
  await waitFor('the events', () => Math.min(sse.events.length, messages.length) === wanted.length);
  matchExactly(t, messages, wanted);
  t.strictSame(
    sse.events.map((event) => event.data),
    messages,
  );
  const ajv = new Ajv2020({ strict: false, validateFormats: false });
  ajv.addSchema(document, 'openapi');
  t.ok(messages.every((event) => ajv.validate('openapi#/components/schemas/Event', event)));
  const audit = await get(`audit?prefix=seen&revision=${first.revision}&wait_ms=30000`);
  matchExactly(t, audit.events, messages);
});

t.test('an observer follows the oldest holder, and a leader’s new token', async (t) => {
  const stream = new SseClient(`${base}/elections/chief/observe?snapshot=true`);
  t.teardown(() => stream.close());
  const tokens = () => stream.events.map(({ data }) => data.leader?.fencing_token ?? 0);
  const told = async <Lease extends { fencing_token: number }>(lease: Lease): Promise<number> => {
    await waitFor('the leader', () => tokens().at(-1) === lease.fencing_token);
    return lease.fencing_token;
  };
  const wanted = [await told({ fencing_token: 0 })];
  const first = await post('elections/chief/campaign', { value: 'a' });
  wanted.push(await told(first));
  await post(`leases/${first.lease_id}/downgrade`, { fencing_token: first.fencing_token });
  const second = await acquire('chief', { ...SHARED, metadata: 'b' });
  await release(await acquire('chief', SHARED));
  await release(first);
  wanted.push(await told(second));
  wanted.push(await told(await post(`leases/${second.lease_id}/upgrade`)));
  t.equal(stream.events.at(-1)?.data.leader.value, 'b');
  await release(second);
  wanted.push(await told({ fencing_token: 0 }));
  t.strictSame(tokens(), wanted);
});

t.test('explain, audit and verify on the command line understand all of it', async (t) => {
  await drivePrimitiveRoutes(client, cluster.httpUrl(1));
  const run = (...words: string[]) =>
    runCli(t, words, { HOLDFAST_ENDPOINTS: cluster.endpointList });
  const { out } = await run('explain', 'pool');
  t.match(out, /^pool: held_permits\n/);
  t.match(out, /The first waiter needs 5 permits, and the semaphore has 3 free\./);
  t.match(out, /1\. queued with revision \d+ {2}5 of 10 permits/);
  const audit = await run('audit', '--prefix', 'seen', '--from', '1', '--count', '7');
  t.match(audit.out, /others still hold it \(shared\).*replaces token.*is over, by force/s);
  const verified = await run('verify');
  t.match(verified.out, /revisions 1 to \d+; [1-9]\d* locks in use compared/);
  t.equal(verified.status, 0, 'a single node needs no other to compare digests with');
});
