/**
 * Permissions of sets, deadlock cycles and take-overs. `alice` may use the names under `a/`; `bob`
 * may use all, and whatever alice must not learn contains the word `secret`.
 */
import t from 'tap';
import { connect } from '../../../src/client/index.js';
import { matchExactly } from '../../repo/match-exactly.js';
import { Cluster } from '../harness/cluster.js';
import { SseClient } from '../harness/http-client.js';
import { waitFor } from '../harness/wait-for.js';
import { MATRIX_SETTINGS } from './matrix-callers.js';
import { bearer, Operator } from './operator.js';

const cluster = await Cluster.start({ test: t, nodes: 1, settings: MATRIX_SETTINGS });
const operator = await Operator.of(t, cluster);
const base = `${cluster.httpUrl(1)}/v1`;
await operator.grant('alice', 'lock,list,watch,audit,force', 'a/');
await operator.grant('alice', 'inventory');
await operator.grant('bob', 'lock');
await operator.enable();

async function caller(name: string, role = name) {
  const own = bearer(await operator.principal(name, role));
  const post = (path: string, body = {}, headers = {}) =>
    operator.http.post(`${base}/${path}`, body, { ...own, ...headers });
  return {
    own,
    post,
    get: (path: string, headers = {}) =>
      operator.http.get(`${base}/${path}`, { headers: { ...own, ...headers } }),
    acquire: (lock: string, body = {}, headers = {}) =>
      post(`locks/${encodeURIComponent(lock)}/acquire`, body, headers),
  };
}

const [alice, bob] = [await caller('alice'), await caller('bob')];
const lockOf = async (name: string) => (await bob.get(`locks/${encodeURIComponent(name)}`)).json;
const WAIT = { wait_ms: 600_000 };
const WHY = { actor: 'alice', reason: 'a test' };

/** Resolves when the acquire is queued at `name`. */
async function queue(name: string, acquire: Promise<unknown>): Promise<void> {
  acquire.catch(() => undefined);
  await waitFor(`a waiter at ${name}`, async () => (await lockOf(name)).waiters > 0);
}

t.test('a set needs the verb on every name, and a refusal changes nothing', async (t) => {
  const sets = [
    ['a/1', 'b/1'],
    ['b/1', 'a/1'],
    ['a/1', 'a/2', 'b/1', 'a/3'],
  ];
  for (const [first = '', ...more_names] of sets) {
    const { status } = await alice.acquire(first, { more_names, request_id: 'set', ...WAIT });
    t.equal(status, 403, [first, ...more_names].join());
  }
  for (const name of ['a/1', 'a/2', 'a/3', 'b/1']) {
    matchExactly(t, await lockOf(name), { last_revision: null, holder_count: 0, waiters: 0 }, name);
  }
  const granted = await alice.acquire('a/1', { more_names: ['a/2'], request_id: 'set' });
  matchExactly(
    t,
    granted.json,
    { names: ['a/1', 'a/2'], replay: false },
    'the request id is still unused',
  );
});

t.test('a set that has lost the verb on one name is neither renewed nor upgraded', async (t) => {
  for (const prefix of ['c/', 'd/']) await operator.grant('carol', 'lock', prefix);
  const carol = await caller('carol');
  const { json } = await carol.acquire('c/1', { more_names: ['d/1'] });
  await operator.change('/v1/auth/roles/carol/revoke', { prefix: 'd/' });
  const statuses = [];
  const present = { fencing_token: json.fencing_token };
  for (const what of ['renew', 'downgrade', 'upgrade']) {
    const body = what === 'renew' ? {} : present;
    statuses.push((await carol.post(`leases/${json.lease_id}/${what}`, body)).status);
  }
  t.strictSame(statuses, [403, 200, 403]);
  for (const what of ['upgrade', 'downgrade']) {
    const other = await bob.post(`leases/${json.lease_id}/${what}`, present);
    t.equal(other.json.error.code, 'STALE_LEASE', `another principal’s ${what}`);
  }
  matchExactly(t, await lockOf('d/1'), {
    mode: 'shared',
    holder: { fencing_token: json.fencing_token },
  });
});

t.test('another principal can neither delay a lock nor learn of it from a token', async (t) => {
  const { json } = await alice.acquire('a/delayed', { lock_delay_ms: 600_000 });
  const lease = `leases/${json.lease_id}`;
  const converted = await bob.post(`${lease}/downgrade`, { fencing_token: 0 });
  const released = await operator.http.delete(`${base}/${lease}?unfinished=true`, bob.own);
  for (const answer of [converted, released]) t.equal(answer.json.error.code, 'STALE_LEASE');
  matchExactly(t, await lockOf('a/delayed'), { mode: 'exclusive', holder_count: 1 });
});

t.test('a client that has lost its verb is in jeopardy, and its lock delay follows', async (t) => {
  await operator.grant('dave', 'lock', 'e/');
  const authToken = await operator.principal('dave', 'dave');
  const client = await connect({ endpoints: cluster.endpoints, authToken, deadlineMs: 60_000 });
  const options = { ttlMs: 600_000, lockDelayMs: 600_000, mode: 'shared', session: null } as const;
  const lease = await client.acquire('e/1', options);
  const { deadlineMs } = lease;
  await operator.change('/v1/auth/roles/dave/revoke', { prefix: 'e/' });
  await t.rejects(lease.upgrade(), { code: 'FORBIDDEN' });
  await t.rejects(lease.renew(), { code: 'FORBIDDEN' });
  t.strictSame([lease.state, lease.mode, lease.deadlineMs], ['jeopardy', 'shared', deadlineMs]);
  await client.close({ deadlineMs: 60_000, releaseAll: true });
  matchExactly(t, await lockOf('e/1'), { holder_count: 0, delay: 'lock_delay' });
});

t.test('forcing one name ends the set, and nothing shows its other names', async (t) => {
  const live = new SseClient(`${base}/watch?snapshot=true`, alice.own);
  t.teardown(() => live.close());
  await waitFor('the watch', () => live.messages.length > 0);
  const held = await bob.acquire('b/secret', { more_names: ['a/set'] });
  const next = bob.acquire('b/secret-2', { more_names: ['a/set'], ask_yield: true, ...WAIT });
  await queue('a/set', next);
  const reads = [
    ...['locks/a%2Fset', 'locks/a%2Fset/explain', 'locks', 'search/locks?name=a%2Fset'],
    ...['search/locks', 'admin/waits', 'audit?revision=1&limit=512'],
  ];
  const look = async (): Promise<void> => {
    for (const path of reads) {
      const { status, text } = await alice.get(path);
      t.strictSame([status, text.includes('secret')], [200, false], path);
    }
  };
  await look();
  const busy = await alice.acquire('a/free', { more_names: ['a/set'] });
  matchExactly(t, busy.json.error, { code: 'LOCK_BUSY', name: 'a/set' });
  const token = held.json.fencing_token;
  const forced = await alice.post('admin/locks/a%2Fset/force-release', { any: true, ...WHY });
  t.equal(forced.json.fencing_token, token);
  t.equal((await lockOf('b/secret')).holder_count, 0);
  t.ok((await next).json.fencing_token > forced.json.barrier_token);
  await look();
  const types = () => live.events.flatMap(({ data }) => (data.name === 'a/set' ? data.type : []));
  await waitFor('the hand-over', () => types().length === 5);
  t.strictSame(types(), ['granted', 'queued', 'yield_requested', 'ended', 'granted']);
  t.notMatch(JSON.stringify(live.messages) + busy.text + forced.text, 'secret');
});

t.test('a deadlock cycle shows no owner or name of another principal', async (t) => {
  await alice.acquire('a/x', { owner: 'mine' });
  await bob.acquire('a/y', { owner: 'secret-1' });
  await bob.acquire('b/secret-z', { owner: 'secret-2' });
  await queue('b/secret-z', bob.acquire('b/secret-z', { owner: 'secret-1', ...WAIT }));
  await queue('a/x', bob.acquire('a/x', { owner: 'secret-2', ...WAIT }));
  const { json, text } = await alice.acquire('a/y', { owner: 'mine', ...WAIT });
  const hidden = { owner: null, name: null };
  t.strictSame(json.error.cycle, [{ owner: 'mine', name: 'a/y' }, hidden, hidden]);
  t.notMatch(text, 'secret');
});

t.test('another principal’s session is not taken over, even with its secret', async (t) => {
  const { session_id, secret } = (await bob.post('sessions')).json;
  const proof = { 'holdfast-session-secret': secret };
  const held = await bob.acquire('a/owned', { session_id }, proof);
  const path = `sessions/${session_id}`;
  t.equal((await alice.post(`${path}/take-over`, { secret })).json.error.code, 'SESSION_EXPIRED');
  t.equal((await alice.get(`${path}/leases`, proof)).json.error.code, 'SESSION_EXPIRED');
  const wrong = '1'.repeat(32);
  t.equal((await bob.post(`${path}/take-over`, { secret: wrong })).json.error.code, 'FORBIDDEN');
  const guessed = await bob.get(`${path}/leases`, { 'holdfast-session-secret': wrong });
  t.equal(guessed.json.error.code, 'SESSION_EXPIRED');
  const { leases } = (await bob.get(`${path}/leases`, proof)).json;
  matchExactly(t, leases, [
    { lease_id: held.json.lease_id, fencing_token: held.json.fencing_token },
  ]);
  const taken = await bob.post(`${path}/take-over`, { secret });
  const { text } = await operator.get('/v1/audit?revision=1&limit=512');
  t.match(text, '"command":"session_take_over"');
  for (const hidden of [secret, taken.json.secret, taken.json.leases[0].lease_id]) {
    t.notMatch(text + cluster.output(1), hidden, 'neither audited nor logged');
  }
});
