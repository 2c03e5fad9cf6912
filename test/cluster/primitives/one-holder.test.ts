/** The shipped client and a real node, where two features meet. */
import t from 'tap';
import { connect } from '../../../src/client/index.js';
import { FEATURE_LEVEL_UNFINISHED } from '../../../src/schema/primitives.js';
import { Cluster } from '../harness/cluster.js';
import { HttpClient } from '../harness/http-client.js';
import { waitFor } from '../harness/wait-for.js';

const LONG_MS = 600_000;
const LONG = { ttlMs: LONG_MS };
const WAIT = { ...LONG, waitMs: LONG_MS };
const IN_ORDER = { ...LONG, deadlineMs: LONG_MS };

const cluster = await Cluster.start({ test: t, nodes: 1 });
await waitFor('the feature level', async () => {
  return (await cluster.status(1)).featureLevel >= FEATURE_LEVEL_UNFINISHED;
});
const open = () => connect({ endpoints: cluster.endpoints, deadlineMs: 60_000 });
const [x, y, z] = [await open(), await open(), await open()];
const http = new HttpClient();
const base = `${cluster.httpUrl(1)}/v1`;
await http.learn(cluster.httpUrl(1));
t.teardown(() =>
  Promise.all([
    x.close({ releaseAll: true }),
    y.close({ releaseAll: true }),
    z.close({ releaseAll: true }),
    http.close(),
  ]),
);

function waiters(name: string, count: number) {
  return waitFor(`${count} waiters`, async () => (await z.get(name)).waiters === count);
}

for (const owner of [undefined, 'mine']) {
  t.test(`acquireInOrder with owner ${owner} gets past sets that keep coming`, async (t) => {
    const names = [`${owner}/a`, `${owner}/b`] as const;
    const first = await z.acquire(names[0], LONG);
    const inOrder = x.acquireInOrder(names, { ...IN_ORDER, ...(owner && { owner }) });
    await waiters(names[0], 1);
    const earlier = y.acquireAll(names, WAIT);
    await waiters(names[0], 2);
    await first.release();
    const set = await earlier;
    await Promise.all(names.map((name) => waiters(name, 1)));
    const later = y.acquireAll(names, WAIT);
    await waiters(names[0], 2);
    await set.release();
    const leases = await inOrder;
    t.strictSame(
      leases.leases.map(({ name }) => name),
      names,
    );
    await leases.release();
    t.ok((await later).token > leases.get(names[1]).token);
  });
}

t.test('acquireInOrder gives back a lock that it got out of order', async (t) => {
  const first = await z.acquire('o/a', LONG);
  const inOrder = x.acquireInOrder(['o/a', 'o/b'], IN_ORDER);
  await waiters('o/a', 1);
  const set = y.acquireAll(['o/a', 'o/b'], WAIT);
  await waiters('o/a', 2);
  const byHand = z.acquire('o/a', WAIT);
  await waiters('o/a', 3);
  await first.release();
  await set;
  await waiters('o/b', 1);
  await (await set).release();
  // This caller has no owner and keeps the byte order itself.
  const both = [await byHand, await z.acquire('o/b', WAIT)];
  await Promise.all(both.map((lease) => lease.release()));
  t.equal((await inOrder).leases.length, 2);
});

t.test('a lock that is given back unused keeps no minimum hold', async (t) => {
  const first = await z.acquire('m/a', LONG);
  const inOrder = x.acquireInOrder(['m/a', 'm/b'], { ...IN_ORDER, holdMsMin: LONG_MS });
  await waiters('m/a', 1);
  const set = y.withLocks(['m/a', 'm/b'], WAIT, () => 'ran');
  await waiters('m/a', 2);
  await first.release();
  t.equal(await set, 'ran');
  await (await inOrder).release();
  t.equal((await z.get('m/a')).delay, 'hold_ms_min', 'one that was used keeps it');
});

t.test('acquireInOrder still reports a cycle through other locks of its owner', async (t) => {
  await x.acquire('d/held', { ...LONG, owner: 'x' });
  await y.acquire('d/b', { ...LONG, owner: 'y' });
  void y.acquire('d/held', { ...WAIT, owner: 'y' });
  await waiters('d/held', 1);
  const inOrder = x.acquireInOrder(['d/a', 'd/b'], { ...IN_ORDER, owner: 'x' });
  await t.rejects(inOrder, { code: 'DEADLOCK' });
  t.equal((await z.get('d/a')).holder, null);
});

t.test('a downgrade with an outdated token does not undo an upgrade', async (t) => {
  const lease = await x.acquire('catalog', LONG);
  const outdated = { fencing_token: lease.token };
  await lease.downgrade();
  await lease.upgrade();
  const late = await http.post(`${base}/leases/${lease.leaseId}/downgrade`, outdated);
  t.equal(late.status, 409);
  t.equal(await y.tryAcquire('catalog', { mode: 'shared' }), null);
});

t.test('a lease can be converted after another process has upgraded it', async (t) => {
  const lease = await x.acquire('moved', { ...LONG, mode: 'shared' });
  const { json } = await http.post(`${base}/leases/${lease.leaseId}/upgrade`, {});
  await lease.downgrade();
  t.strictSame([lease.token, (await z.get('moved')).mode], [json.fencing_token, 'shared']);
});

t.test('the lock delay follows an unfinished end only', async (t) => {
  const options = { ...LONG, lockDelayMs: LONG_MS };
  await (await x.acquire('end/finished', options)).release();
  await (await x.acquire('end/released', options)).release({ unfinished: true });
  const closing = await open();
  await closing.acquire('end/closed', options);
  await closing.acquire('end/closed-alone', { ...options, session: null });
  await closing.close({ deadlineMs: 60_000, releaseAll: true });
  const body = { ttl_ms: LONG_MS, lock_delay_ms: LONG_MS };
  for (const flag of ['true', 'false']) {
    const { json } = await http.post(`${base}/locks/http-${flag}/acquire`, body);
    await http.delete(`${base}/leases/${json.lease_id}?unfinished=${flag}`);
  }
  const inBody = (await http.post(`${base}/locks/http-body/acquire`, body)).json;
  await http.ask('DELETE', `${base}/leases/${inBody.lease_id}`, {
    body: { unfinished: true, other: 1 },
  });
  const { json } = await http.post(`${base}/sessions`, { ttl_ms: LONG_MS });
  await http.post(
    `${base}/locks/http-session/acquire`,
    { ...body, session_id: json.session_id },
    { 'holdfast-session-secret': json.secret },
  );
  await http.delete(`${base}/sessions/${json.session_id}?unfinished=true`, {
    'holdfast-session-secret': json.secret,
  });
  for (const name of [
    'end/released',
    'end/closed',
    'end/closed-alone',
    'http-true',
    'http-body',
    'http-session',
  ]) {
    t.equal((await z.get(name)).delay, 'lock_delay', name);
  }
  for (const name of ['end/finished', 'http-false']) t.ok(await z.tryAcquire(name), name);
});

t.test('a successor takes a detached session after its client has closed', async (t) => {
  const old = await open();
  const session = await old.openSession(LONG);
  const { token } = await old.acquire('shard', { ...LONG, session });
  const credentials = session.detach();
  await old.close(60_000);
  const { leases } = await y.takeOverSession(credentials, { deadlineMs: 60_000 });
  t.strictSame(
    leases.map((lease) => [lease.name, lease.token > token]),
    [['shard', true]],
  );
});
