/** How the dashboard combines shards: their pages of locks, their health and their traffic. */
import t from 'tap';
import type { Health } from '../../../src/dashboard/health.js';
import { cursorAt, mergePages, type Order } from '../../../src/dashboard/locks/merged-pages.js';
import type { Lock, LockPage } from '../../../src/dashboard/locks/requests.js';
import { type ShardState, summaryOf, worstOf } from '../../../src/dashboard/verdict.js';
import { groupsOf } from '../../../src/dashboard/waits/graph.js';
import type { SyncStatus } from '../../../src/views/sync-status.js';
import { loneGateways } from '../gateway/lone-gateways.js';

t.test('merged pages have every lock once and in order, forwards and backwards', async (t) => {
  const { main, a, b, all, ask } = await loneGateways(t);
  main.move('a/', a);
  main.move('b/', b);
  // UTF-16 would put the last name before the one that precedes it.
  const names = ['b/1', 'c', 'a/2', 'a/1', 'b', 'b/=:', 'a', 'b/\uff01', 'b/😀'];
  for (const [at, name] of names.entries()) {
    const terms = { ttl_ms: 90_000 - 1_000 * at };
    await ask(main, `POST /v1/locks/${encodeURIComponent(name)}/acquire`, terms);
    for (const { node } of all) node.pass(100);
    for (const shard of all) await ask(shard, `POST /v1/sessions?shard=${shard.name}`, {});
  }
  const read = async (order: Order, cursor: string): Promise<LockPage> => {
    const parts = all.map(async ({ name: shard }) => {
      const query = new URLSearchParams({ shard, sort: order.sort, limit: String(order.limit) });
      if (order.isDescending) query.set('descending', 'true');
      if (cursor) query.set(order.isBackward ? 'before' : 'after', cursorAt(cursor, shard));
      const page: LockPage = await ask(main, `GET /v1/search/locks?${query}`);
      const locks = page.locks.map((lock) => ({ ...lock, cluster_time: page.cluster_time }));
      return { shard, value: { ...page, locks } };
    });
    return mergePages({ parts: await Promise.all(parts), missing: [] }, order);
  };
  const byName = [...names].sort((x, y) => Buffer.compare(Buffer.from(x), Buffer.from(y)));
  const newest = [...names].reverse();
  for (const [sort, isDescending, wanted] of [
    ['name', false, byName],
    ['name', true, [...byName].reverse()],
    ['waiters', true, byName],
    ['age', true, names],
    ['expiry', false, newest],
  ] as const) {
    const order = { sort, isDescending, isBackward: false, limit: 4 };
    const first = await read(order, '');
    const second = await read(order, first.next_cursor!);
    const last = await read(order, second.next_cursor!);
    const back = await read({ ...order, isBackward: true }, last.previous_cursor!);
    t.strictSame(
      [first, second, last, back].map((page) => [page.offset, page.locks.map(({ name }) => name)]),
      [0, 4, 8, 4].map((offset) => [offset, wanted.slice(offset, offset + 4)]),
      sort,
    );
    t.strictSame([first.previous_cursor, last.next_cursor, last.total], [null, null, 9]);
  }
});

t.test('a cursor of one node is given to every shard as it is', async (t) => {
  t.equal(cursorAt('0:a=1:b', 'eu'), '0:a=1:b');
});

t.test('the verdict is that on the worst shard, and never good while one is unknown', async (t) => {
  const state = (name: string, more: Partial<ShardState>): ShardState => {
    const plain = { state: 'active', addresses: [], problem: '', isDetached: false } as const;
    return { ...plain, name, contact: 'reached', health: null, sync: null, ...more };
  };
  const up = (count: number, severity?: string) => {
    const warnings = severity ? [{ severity }] : [];
    const health = { leader_id: count > 2 ? 1 : null, members_up: count, warnings };
    return { health: { ...health, members: Array(5) } as unknown as Health };
  };
  const differs = (ms: number) => {
    return { sync: { peers: [{ shard: 'eu', differs_ms: ms }] } as unknown as SyncStatus };
  };
  const bestFirst = [
    [state('a', { ...up(5), ...differs(500) }), 'all 2 shards healthy'],
    [state('b', { contact: 'hidden' }), 'b: not visible'],
    [state('x', { ...up(5), ...differs(60_000) }), 'x: configuration differs from eu'],
    [state('c', up(4, 'warning')), 'c: 4 of 5 up'],
    [state('d', up(3, 'warning')), 'd: 3 of 5 up'],
    [state('e', { ...up(5), isDetached: true }), 'e: detached'],
    [state('f', up(2, 'critical')), 'f: no leader, 2 of 5 up'],
    [state('g', { contact: 'silent' }), 'g: not reached'],
  ] as const;
  for (const [at, [worst, summary]] of bestFirst.entries()) {
    const better = bestFirst.slice(0, at).map(([each]) => each);
    t.equal(summaryOf(worstOf([...better, worst])!, 2), summary);
  }
});

t.test('a wait graph joins an owner by its principal’s name, not by its number', async (t) => {
  type Party = readonly [owner: string, principal: number, name: string | null];
  const lock = (shard: string, ...parties: Party[]): Lock => {
    const [holder, waiter] = parties.map(([owner, principal, name]) => {
      return { owner, principal, principal_name: name, fencing_token: 1 };
    });
    const use = { holder, holders: [holder], queue: [{ ...waiter, place: 1 }] };
    return { name: shard, shard, holder_count: 1, waiters: 1, ...use } as unknown as Lock;
  };
  const cyclesOf = (...locks: Lock[]) => groupsOf(locks).map(({ cycleLocks }) => cycleLocks);
  const inMain = lock('main', ['job', 2, 'worker'], ['job', 3, 'billing']);
  t.strictSame(cyclesOf(inMain, lock('eu', ['job', 2, 'billing'], ['job', 3, 'worker'])), [2]);
  t.strictSame(cyclesOf(inMain, lock('eu', ['job', 3, null], ['job', 2, null])), [0, 0]);
  const [x, y] = [['x', 1, null] as const, ['y', 1, null] as const];
  t.strictSame(cyclesOf(lock('main', x, y), lock('eu', y, x)), [2], 'anonymous callers');
});
