/** Lists and watches cover every shard of their names, whatever the client's map says. */
import t from 'tap';
import type { WatchItem } from '../../../../src/client/index.js';
import { loneShards, sharded } from './lone-shards.js';

async function collect<Item>(items: AsyncIterable<Item>, all: Item[] = []): Promise<Item[]> {
  for await (const item of items) all.push(item);
  return all;
}

/** The locks that a consumer of these items takes to be held. */
function heldAfter(items: readonly WatchItem[]): string[] {
  let held: string[] = [];
  for (const item of items) {
    if (item.type === 'granted') held.push(item.name);
    if (item.type !== 'snapshot') continue;
    held = [...(item.isFirst ? [] : held), ...item.locks.map(({ name }) => name)];
  }
  return held.sort();
}

t.test('a list and a watch find a shard that only another one knows to be an owner', async (t) => {
  const { main, a, b, clock, run, connect, join } = loneShards();
  const [lister, watcher, writer] = [await connect(), await connect(), await connect()];
  join();
  main.move('a/', a);
  main.move('b/', a);
  a.move('b/', b);
  const names = ['0', 'a/1', 'a/2', 'a/3', 'a0', 'b/1', 'b/é', 'c'];
  for (const name of names) await run(writer.acquire(name));
  const listed = await run(collect(lister.list('', { pageSize: 2 })));
  t.strictSame(
    listed.map(({ name }) => name),
    names,
  );
  t.equal((await run(collect(lister.shard('b').list()))).length, 2);
  const items: WatchItem[] = [];
  const controller = new AbortController();
  const watching = collect(
    watcher.watchPrefix('', { snapshot: true, signal: controller.signal }),
    items,
  );
  await clock.advance(500);
  await run(writer.acquire('b/2'));
  await clock.advance(100);
  controller.abort();
  t.strictSame(heldAfter(await run(watching)), [...names, 'b/2'].sort());
});

t.test('listed sessions and waits have ids that name their shard', async (t) => {
  const { client, run } = await sharded();
  const session = await run(client.shard('a').openSession());
  await run(client.acquire('a/1', { session }));
  void client.acquire('a/1', { session });
  t.equal((await run(collect(client.admin.sessions())))[0]?.id, session.id);
  t.equal((await run(collect(client.admin.waits())))[0]?.sessionId, session.id);
});

t.test('a move ends a watch, unless it recovers', async (t) => {
  const { main, b, client, clock, run, fails } = await sharded();
  await fails(collect(client.watchPrefix('', { fromRevision: 1 })), 'CROSS_SHARD');
  const ended = Promise.allSettled([collect(client.watch('b/1')), collect(client.watchPrefix(''))]);
  const items: WatchItem[] = [];
  const views: unknown[] = [];
  const lasting = Promise.allSettled([
    collect(client.watchPrefix('', { recovers: true }), items),
    collect(client.observe('b/1'), views),
  ]);
  await run(client.acquire('a/1'));
  await clock.advance(200);
  main.move('b/', b);
  const { token } = await run(client.elect('b/1', 'me'));
  await clock.advance(1_000);
  t.strictSame(heldAfter(items), ['a/1', 'b/1']);
  t.strictSame(views.at(-1), { type: 'leader', token, value: 'me' });
  await run(client.close());
  const results = [...(await ended), ...(await run(lasting))];
  t.strictSame(
    results.map((result) => result.status === 'rejected' && result.reason.code),
    ['COMPACTED', 'COMPACTED', 'SHUTTING_DOWN', 'SHUTTING_DOWN'],
  );
});

t.test('a list and a watch leave a stopped shard that has given their names away', async (t) => {
  const { a, b, client, run, connect } = await sharded();
  const watcher = await connect();
  a.move('a/', b);
  a.stop();
  t.strictSame(await run(collect(client.list('a/'))), []);
  const views = watcher.observe('a/1')[Symbol.asyncIterator]();
  t.strictSame((await run(views.next())).value, { type: 'no-leader' });
});
