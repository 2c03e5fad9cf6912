/** A principal has another number in each shard, so whatever shows a number names the shard. */
import t from 'tap';
import { newToken } from '../../../../src/net/bearer-token.js';
import { Commands } from '../../../../src/schema/commands.js';
import { loneShards, sharded } from './lone-shards.js';

async function first<Item>(items: AsyncIterable<Item>, isWanted = (_: Item): boolean => true) {
  for await (const item of items) if (isWanted(item)) return item;
  throw new Error('no such item');
}

t.test('the number of a holder or an event leads to its principal', async (t) => {
  const { all, main, a, run, client } = await sharded();
  const { token, hash } = newToken();
  for (const shard of all) {
    const { node } = shard;
    for (const subject of shard === main ? ['worker', 'billing'] : ['billing', 'worker']) {
      node.change(Commands.PrincipalSet, { subject, roles: 'admin' });
    }
    node.change(Commands.TokenAdd, { subject: 'worker', tokenHash: hash });
    node.change(Commands.AuthEnable, { roles: 'admin' });
  }
  const watched = first(client.watchPrefix('', { snapshot: true }), (item) => {
    if (item.type === 'progress') a.node.connect(token).burst([a.node.acquire('a/1')]);
    return item.type === 'granted';
  });
  const event = await run(watched);
  const lock = await run(client.get('a/1'));
  const listed = await run(first(client.list()));
  const worker = await run(first(client.auth.principals(), ({ name }) => name === 'worker'));
  t.strictSame([worker.number, worker.numbers], [2, { main: 2, a: 3, b: 3 }]);
  t.strictSame(event.type === 'granted' && [event.shard, event.principal], ['a', 3]);
  for (const { shard, holder } of [lock, listed])
    t.strictSame([shard, holder?.principal], ['a', 3]);
  t.equal((await run(client.explain({ name: 'a/1' }))).shard, 'a');
  void client.acquire('a/1').catch(() => undefined);
  await run(client.get('a/1'));
  t.equal((await run(first(client.admin.sessions()))).shard, 'a');
  const page = await run(first(client.shard('a').audit({ from: 'oldest' })));
  t.strictSame([...new Set(page.events.map(({ shard }) => shard))], ['a']);
});

t.test('without shards, no result names one', async (t) => {
  const { main, run, connect } = loneShards();
  main.node.change(Commands.PrincipalSet, { subject: 'worker' });
  const client = await connect();
  await run(client.acquire('x'));
  const results = [
    await run(client.get('x')),
    await run(first(client.list())),
    await run(first(client.watch('x', { fromRevision: 1 }))),
    await run(first(client.admin.sessions())),
    await run(first(client.auth.principals())),
    await run(client.explain({ name: 'x' })),
  ];
  t.notMatch(JSON.stringify(results), /"(shard|numbers)"/);
});
