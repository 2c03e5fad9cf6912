/** The client's lock primitives and the examples of docs/guide/patterns.md, on one real node. */
import { once } from 'node:events';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { DatabaseSync } from '@photostructure/sqlite';
import t, { type Test } from 'tap';
import ts from 'typescript';
import { type Client, connect } from '../../src/client/index.js';
import { fenceOf, fencesOf, SqliteGuard } from '../../src/guards/index.js';
import { codeBlocks, readPage } from '../docs/markdown.js';
import { matchExactly } from '../repo/match-exactly.js';
import { rejected } from '../unit/client/fixture.js';
import { Cluster } from './harness/cluster.js';
import { waitFor } from './harness/wait-for.js';

const WHY = { actor: 'test', reason: 'test' };
const PATIENT = { waitMs: 120_000 };
const cluster = await Cluster.start({ test: t, nodes: 1 });

async function connected(t: Test): Promise<Client> {
  const opened = await connect({ endpoints: cluster.endpoints });
  t.teardown(() => opened.close({ releaseAll: true }));
  return opened;
}

const client = await connected(t);

async function aborted(signal: AbortSignal): Promise<void> {
  if (!signal.aborted) await once(signal, 'abort');
}

t.test('every example of the patterns prints what its comments say', async (t) => {
  const examples = codeBlocks(readPage('docs/guide/patterns.md')).filter(
    (b) => b.language === 'js',
  );
  t.ok(examples.length >= 10);
  for (const { text } of examples) {
    const { outputText } = ts.transpileModule(`async function example() {${text}\n}`, {
      compilerOptions: { target: ts.ScriptTarget.ES2022 },
    });
    const printed: string[] = [];
    const log = (...words: unknown[]): number => printed.push(words.map(String).join(' '));
    const run = new Function('client', 'console', `${outputText}; return example();`);
    const own = await connected(t);
    await run(own, { log });
    await own.close();
    for await (const { name, holders } of client.list('')) t.strictSame(holders, [], name);
    t.strictSame(printed, text.match(/(?<=; \/\/ ).*/g)?.slice());
  }
});

t.test('50 coroutines × 20 increments make 1,000, also under an inherited owner', async (t) => {
  const byWork = (name: string, work: () => Promise<void>) => client.withLock(name, PATIENT, work);
  const byLease = async (name: string, work: () => Promise<void>): Promise<void> => {
    await using _lease = await client.acquire(name, PATIENT);
    await work();
  };
  const count = async (name: string, locked: typeof byLease): Promise<number> => {
    let counter = 0;
    const increment = async (): Promise<void> => {
      const seen = counter;
      await nextTurn();
      counter = seen + 1;
    };
    const coroutine = async (): Promise<void> => {
      for (let round = 0; round < 20; round += 1) await locked(name, increment);
    };
    await Promise.all(Array.from({ length: 50 }, coroutine));
    return counter;
  };
  const counts = await Promise.all([
    count('counter/a', byWork),
    client.withLock('outer', { owner: 'o' }, () => count('counter/b', byWork)),
    client.withOwner('p', () => count('counter/c', byLease)),
  ]);
  t.strictSame(counts, [1_000, 1_000, 1_000]);
});

t.test('an inherited owner finds a real cycle', async (t) => {
  await using _theirs = await client.acquire('cycle/b', { owner: 'other' });
  const stop = new AbortController();
  await client.withLock('cycle/a', { owner: 'me' }, async () => {
    void client.acquire('cycle/a', { owner: 'other', signal: stop.signal, ...PATIENT });
    await waitFor('the wait', async () => (await client.get('cycle/a')).waiters === 1);
    const { details } = await rejected(client.acquire('cycle/b'), 'DEADLOCK');
    t.strictSame(details.cycle, [
      { owner: 'me', name: 'cycle/b' },
      { owner: 'other', name: 'cycle/a' },
    ]);
    stop.abort();
  });
});

t.test('a set names its busy lock, and is entered by any of its names', async (t) => {
  await client.withLocks(['set/b', 'set/a', 'set/b'], async (lease) => {
    t.strictSame(lease.names, ['set/b', 'set/a']);
    const busy = await rejected(client.acquireAll(['set/c', 'set/a'], { waitMs: 0 }), 'LOCK_BUSY');
    matchExactly(t, busy.details, { name: 'set/a', holder: { token: lease.token } });
    await using inner = await client.acquire('set/a', { reentrant: true, mode: 'shared' });
    t.strictSame(fenceOf(inner), { lock: 'set/a', token: lease.token, kind: 'exclusive' });
    t.strictSame(fencesOf(lease), [fenceOf(lease, 'set/b'), fenceOf(inner)]);
    t.throws(() => fenceOf(lease), { code: 'BAD_REQUEST' });
    t.throws(() => fenceOf(lease, 'set/c'), { code: 'BAD_REQUEST' });
    await rejected(client.acquireAll(['set/a', 'set/c'], { reentrant: true }), 'BAD_REQUEST');
  });
  t.equal((await client.get('set/a')).holder, null);
});

t.test('guards follow the mode of a lease, and refuse what cannot fence', async (t) => {
  const database = new DatabaseSync(':memory:');
  t.teardown(() => database.close());
  const guard = new SqliteGuard(database);
  const first = await client.acquire('rw', { mode: 'shared' });
  await using second = await client.acquire('rw', { mode: 'shared' });
  const [stale, newer] = [first, second].map(fenceOf);
  for (const fence of [newer, stale]) guard.transaction(fence as never, () => undefined);
  matchExactly(t, await client.get('rw'), {
    mode: 'shared',
    holderCount: 2,
    holder: { token: first.token },
  });
  await rejected(second.upgrade(), 'LOCK_BUSY');
  await first.release();
  await second.upgrade();
  guard.transaction(fenceOf(second), () => undefined);
  t.throws(() => guard.transaction(stale as never, () => undefined), { code: 'STALE_TOKEN' });

  await using permits = await client.acquire('pool', { mode: 'semaphore', capacity: 3 });
  t.throws(() => fenceOf(permits as never), { code: 'BAD_REQUEST', details: { field: 'kind' } });
  t.equal((await rejected(client.acquire('pool'), 'MODE_MISMATCH')).details.capacity, 3);
  await client.policies.set('loose/', { fencing: 'best-effort' }, WHY);
  await using loose = await client.acquire('loose/a');
  t.throws(() => fenceOf(loose), { code: 'BAD_REQUEST', details: { field: 'fencing' } });
});

t.test(
  'a holder hears of a request that came before it listened, but not of its own',
  async (t) => {
    const holder = await client.acquireAll(['yield/a', 'yield/b']);
    const asking = client.acquire('yield/b', { askYield: true, ...PATIENT });
    await waitFor('the request', async () => (await client.get('yield/b')).yieldRequested);
    await aborted(holder.yieldSignal);
    matchExactly(t, holder.yieldSignal.reason, { details: { name: 'yield/b' } });
    await holder.release();
    await using next = await asking;
    const signal = next.yieldSignal;
    await waitFor('the watch', async () => {
      for await (const { name } of client.admin.watches()) if (name === 'yield/b') return true;
      return false;
    });
    t.equal(signal.aborted, false);
    void client.acquire('yield/b', { askYield: true, ...PATIENT });
    await aborted(signal);
  },
);

t.test(
  'a take-over moves every lease with its options, and the old process loses them',
  async (t) => {
    const other = await connected(t);
    const session = await other.openSession();
    const old = await other.acquireAll(['over/a', 'over/b'], { session, holdMsMax: 600_000 });
    await other.acquire('over/c', { session, mode: 'semaphore', capacity: 5, permits: 2 });
    await Promise.all(
      Array.from({ length: 300 }, (_, at) => other.acquire(`over/${at}`, { session })),
    );
    const wrong = client.takeOverSession({ id: session.id, secret: session.id });
    t.match((await rejected(wrong, 'FORBIDDEN')).message, /secret/);
    const taken = await client.takeOverSession(session);
    t.equal(taken.session.leaseCount, 302);
    const [set, permits] = taken.leases;
    t.strictSame([set?.names, set?.holdUntilMs, set?.state], [old.names, old.holdUntilMs, 'held']);
    t.strictSame([permits?.mode, permits?.permits], ['semaphore', 2]);
    t.equal((await client.check('over/b', set?.token ?? 0)).verdict, 'current');
    await aborted(old.signal);
    await taken.session.close();
    t.equal((await client.get('over/a')).holder, null);
  },
);

t.test('a client that takes over its own session has lost the old leases at once', async (t) => {
  const session = await client.openSession();
  const old = await client.acquire('own/a', { session });
  const taken = await client.takeOverSession(session);
  t.strictSame([old.state, taken.leases[0]?.state], ['lost', 'held']);
  await taken.session.close();
});

t.test('workers roll from a capacity of 2 to 4 and back', async (t) => {
  const capacities = [2, 2, 2, 2, 2, 2];
  const inside = new Map<number, number>();
  let [holds, most, excess, isOver] = [0, 0, 0, false];
  const work = async (worker: number): Promise<void> => {
    const own = await connected(t);
    while (!isOver) {
      const capacity = capacities[worker]!;
      await own.withLock('rolling', { mode: 'semaphore', capacity, ...PATIENT }, async () => {
        inside.set(worker, capacity);
        most = Math.max(most, inside.size);
        if (inside.size > Math.min(...inside.values())) excess += 1;
        await own.get('rolling');
        inside.delete(worker);
        holds += 1;
      });
    }
  };
  const workers = Promise.all(capacities.map((_, worker) => work(worker)));
  const until = (what: string, isSo: () => boolean) => Promise.race([workers, waitFor(what, isSo)]);
  for (const capacity of [4, 2]) {
    for (const worker of capacities.keys()) {
      capacities[worker] = capacity;
      const wanted = holds + 20;
      await until('more holds', () => holds >= wanted);
    }
    await until('more than two holders', () => most > 2);
  }
  isOver = true;
  await workers;
  t.equal(excess, 0);
});

t.test('a mismatch names its lock in a set', async (t) => {
  await using _permit = await client.acquire('mixed/b', { mode: 'semaphore', capacity: 3 });
  const { details } = await rejected(client.acquireAll(['mixed/a', 'mixed/b']), 'MODE_MISMATCH');
  matchExactly(t, details, { name: 'mixed/b', capacity: 3 });
});

t.test('an observer sees only exclusive holders as leaders, and events have options', async (t) => {
  const views = client.observe('primary')[Symbol.asyncIterator]();
  const next = async (): Promise<unknown> => (await views.next()).value;
  t.strictSame(await next(), { type: 'no-leader' });
  const lease = await client.acquire('primary', { mode: 'shared', metadata: 'me' });
  const { revision, token: shared } = lease;
  await client.withLock('primary', { mode: 'shared' }, () => undefined);
  const token = await lease.upgrade();
  t.strictSame(await next(), { type: 'leader', token, value: 'me' });
  await lease.downgrade();
  t.strictSame(await next(), { type: 'no-leader' });
  await views.return?.();
  const wanted = [
    { type: 'granted', mode: 'shared' },
    { type: 'granted', mode: 'shared' },
    { type: 'share_ended', cause: 'released' },
    { type: 'granted', token, previousToken: shared },
    { type: 'downgraded', token },
  ];
  const watched: unknown[] = [];
  for await (const item of client.watch('primary', { fromRevision: revision })) {
    if (item.type !== 'progress' && watched.push(item) === wanted.length) break;
  }
  matchExactly(t, watched, wanted);
  const audited: unknown[] = [];
  for await (const { events } of client.audit({ prefix: 'primary', from: revision })) {
    if (audited.push(...events) >= wanted.length) break;
  }
  matchExactly(t, audited, wanted);
});
