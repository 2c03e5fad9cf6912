/** What the conformance suite cannot ask of tickets and namespaces, and the hook, on one node. */
import { DatabaseSync } from '@photostructure/sqlite';
import t, { type Test } from 'tap';
import { type Activity, type ConnectOptions, connect } from '../../src/client/index.js';
import { fenceOf, SqliteGuard } from '../../src/guards/index.js';
import { Cluster } from './harness/cluster.js';
import { waitFor } from './harness/wait-for.js';

const WHY = { actor: 'test', reason: 'test' };
const PATIENT = { deadlineMs: 60_000 };
const LONG = { ...PATIENT, ttlMs: 600_000 };
const DETACHABLE = { ...LONG, detachable: true };
const BAD = { code: 'BAD_REQUEST' };

t.setTimeout(0);
const cluster = await Cluster.start({ test: t, nodes: 1 });

async function connected(t: Test, options: Partial<ConnectOptions> = {}) {
  const opened = await connect({ endpoints: cluster.endpoints, ...PATIENT, ...options });
  t.teardown(() => opened.close({ releaseAll: true }));
  return opened;
}

const client = await connected(t);

t.test('a thousand resumes cost the sender no connection', async (t) => {
  const [sender, worker] = [await connected(t), await connected(t)];
  const pass = async (name: string): Promise<void> => {
    const ticket = await (await sender.acquire(name, DETACHABLE)).detach(PATIENT);
    await (await worker.resume(ticket, PATIENT)).release(PATIENT);
  };
  for (let round = 0; round < 50; round += 1) {
    await Promise.all(Array.from({ length: 20 }, (_, at) => pass(`many/${at}`)));
  }
  await sender.ping(PATIENT);
  t.equal(sender.counters.connectionsLost, 0);
});

t.test('the end of withLock leaves a detached lease alone', async (t) => {
  const ticket = await client.withLock('block', DETACHABLE, async (lease) => {
    const inner = (shared: typeof lease) => t.rejects(shared.detach(), BAD);
    await client.withLock('block', { reentrant: true }, inner);
    const detached = await lease.detach(PATIENT);
    t.strictSame([lease.state, lease.signal.aborted], ['released', false]);
    await t.rejects(lease.detach(), { code: 'STALE_LEASE' });
    return detached;
  });
  t.equal((await client.resume(ticket, PATIENT)).name, 'block');
});

t.test('a lease whose mode is about to change is not detached', async (t) => {
  const lease = await client.acquire('converting', DETACHABLE);
  const downgraded = lease.downgrade(PATIENT);
  await t.rejects(lease.detach(PATIENT), BAD);
  await downgraded;
  t.equal((await client.resume(await lease.detach(PATIENT), PATIENT)).mode, 'shared');
});

t.test('a detachable lease has no owner, and no session of the caller', async (t) => {
  for (const more of [{ owner: 'me' }, { session: null }, { reentrant: true }]) {
    await t.rejects(client.acquire('mixed', { detachable: true, ...more }), BAD);
  }
  await client.withOwner('me', () => client.acquire('unowned', DETACHABLE));
  t.equal((await client.get('unowned')).holder?.owner, undefined);
});

t.test('a guard refuses a holder of the view after one of the full name', async (t) => {
  const guard = new SqliteGuard(new DatabaseSync(':memory:'));
  const stale = await client.namespace('staging/').acquire('guarded', LONG);
  await client.admin.forceRelease('staging/guarded', { token: stale.token }, WHY);
  const newer = await client.acquire('staging/guarded', LONG);
  await guard.transaction(fenceOf(newer), () => undefined);
  const write = async () => guard.transaction(fenceOf(stale), () => undefined);
  await t.rejects(write, { code: 'STALE_TOKEN' });
});

t.test('a view and its client enter one lease', async (t) => {
  const view = client.namespace('re/').namespace('enter/');
  await view.withLock('a', async (outer) => {
    const inner = await client.withLock('re/enter/a', { reentrant: true }, (lease) => lease);
    t.strictSame([inner.token, inner.relativeName], [outer.token, 're/enter/a']);
  });
  t.notOk('admin' in view || 'close' in view);
});

t.test('the reads of a view have relative names', async (t) => {
  const view = client.namespace('read/');
  await client.acquireAll(['read', 'read/', 'read0'], LONG);
  const set = await view.acquireInOrder(['b', 'a', 'read/a'], LONG);
  t.strictSame([set.get('a').name, set.get('read/a').name], ['read/a', 'read/read/a']);
  const names = async (...given: Parameters<typeof view.list>) => {
    const found = [];
    for await (const { name } of view.list(...given)) found.push(name);
    return found;
  };
  t.strictSame(await names(), ['a', 'b', 'read/a']);
  t.strictSame(await names('', { after: 'a', pageSize: 1 }), ['b', 'read/a']);
  t.strictSame(await names('read/'), ['read/a']);
  t.equal((await view.check('b', set.get('b').token)).verdict, 'current');
  await client.admin.disable({ prefix: 'rea' }, WHY);
  t.equal((await view.get('a')).disabled?.name, '');
  for (const bad of [undefined, 7, 'a\n', 'x'.repeat(508)]) {
    t.throws(() => view.namespace(bad as string), BAD);
  }
  await t.rejects(view.acquire(undefined as unknown as string), BAD);
});

t.test('the hook hears of each lease once at its start and once at its end', async (t) => {
  const heard: Activity[] = [];
  const onActivity = (activity: Activity): void => {
    heard.push(activity);
    throw new Error('a broken hook');
  };
  const own = await connected(t, { onActivity });
  const view = own.namespace('hook/');
  await view.withLock('a', LONG, async () => {
    await view.withLock('a', { reentrant: true }, () => view.tryAcquire('a'));
  });
  await view.resume(await (await view.acquire('b', DETACHABLE)).detach(PATIENT), PATIENT);
  await waitFor('a renewal', () => heard.some(({ kind }) => kind === 'renewed'));
  await own.close(PATIENT);
  t.strictSame(
    heard.filter(({ name }) => name !== '').map((each) => `${each.kind} ${each.name}`),
    [
      ...['acquired', 'acquire_failed', 'released'].map((kind) => `${kind} hook/a`),
      ...['acquired', 'released', 'acquired', 'lost'].map((kind) => `${kind} hook/b`),
    ],
  );
  t.ok(heard.every(({ durationMs }) => durationMs >= 0));
  t.equal(own.counters.hookFailures, heard.length);
  await t.rejects(connected(t, { onActivity: 1 as never }), BAD);
});
