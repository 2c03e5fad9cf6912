/** Listings cover all shards, even those that were added after the client connected. */
import t from 'tap';
import { newToken } from '../../../../src/net/bearer-token.js';
import { Commands } from '../../../../src/schema/commands.js';
import { times } from '../../replica/access/lone-leader.js';
import { loneShards } from './lone-shards.js';

async function collect<Item>(items: AsyncIterable<Item>): Promise<Item[]> {
  const all: Item[] = [];
  for await (const item of items) all.push(item);
  return all;
}

t.test(
  'a client from before the shards finds the sessions, waits and requests of all',
  async (t) => {
    const { main, a, run, connect, join } = loneShards();
    const early = [await connect(), await connect(), await connect()] as const;
    join();
    main.move('a/', a);
    const worker = (await connect()).shard('a');
    await run(worker.acquire('a/1', { session: null, requestId: 'mine' }));
    void worker.acquire('a/1');
    await run(worker.get('a/1'));
    t.equal((await run(collect(early[0].admin.sessions()))).length, 1);
    t.equal((await run(collect(early[1].admin.waits()))).length, 1);
    t.equal((await run(early[2].explain({ request: 'mine' }))).name, 'a/1');
  },
);

t.test('the use of a principal and of its tokens is that in all shards', async (t) => {
  const { all, main, a, b, run, connect, join } = loneShards();
  const early = await connect();
  join();
  main.move('a/', a);
  main.move('b/', b);
  const { token, hash, id } = newToken();
  for (const [at, { node, name }] of all.entries()) {
    node.change(Commands.PrincipalSet, { subject: 'root', roles: 'admin' });
    node.change(Commands.TokenAdd, { subject: 'root', tokenHash: hash });
    node.change(Commands.RoleGrant, { subject: 'guest', verbs: 'auth' });
    node.change(Commands.AuthEnable, { roles: 'guest' });
    node.connect(token).burst(times(2 ** at, (lease) => node.acquire(`${name}/${lease}`)));
    Reflect.get(node.replica, 'state').machine.access.put('use', id, 2 ** at * 1_000);
  }
  const [root] = await run(collect(early.auth.principals()));
  t.strictSame([root?.usage.leases, root?.tokens[0]?.lastUsedAtMs], [7, 4_000]);
  t.notOk(root && 'missingShards' in root);
  const { administrators } = await run(early.auth.status());
  t.equal(administrators[0]?.tokens[0]?.lastUsedAtMs, 4_000);
  t.equal((await run(collect(early.shard('a').auth.principals())))[0]?.usage.leases, 2);

  b.stop();
  const hasty = { deadlineMs: 1_000 };
  const [partial] = await run(collect(early.auth.principals(hasty)));
  t.strictSame([partial?.usage.leases, partial?.missingShards], [3, ['b']]);
  t.strictSame((await run(collect(early.auth.tokens(hasty))))[0]?.missingShards, ['b']);
  t.strictSame((await run(early.auth.status(hasty))).missingShards, ['b']);
});
