/** What a caller is told about a change of the configuration that some shard may lack. */
import t from 'tap';
import { awaitShards } from '../../../../src/gateway/http/routes/await-shards.js';
import { answerOf } from '../../../../src/replica/sync/sync-answers.js';
import { encodeMessage } from '../../../../src/replica/sync/sync-messages.js';
import { Commands } from '../../../../src/schema/commands.js';
import { loneShards, WHO } from './lone-shards.js';

/** The shard `a` is down. With `isLinked`, the shards have begun to exchange changes before. */
async function withoutA(isLinked = true) {
  const shards = loneShards();
  const { all, clock, network, main, a } = shards;
  shards.join();
  for (const from of all) {
    const answer = (address: string, request: Uint8Array) => {
      const to = all.find((each) => each.address === address)!;
      const isCut = [from, to].some((each) => network.down.has(each.address));
      const found = isCut ? null : answerOf(Reflect.get(to.node.replica, 'state'), request);
      return found && typeof found === 'object'
        ? encodeMessage(found)
        : { code: found, message: 'no answer' };
    };
    from.node.links = {
      ask: (address, request, then) => clock.later(5, () => then(answer(address, request))),
    };
  }
  if (!isLinked) a.stop();
  await clock.advance(1_000);
  main.node.change(Commands.Disable, { name: 'x' });
  main.node.change(Commands.PrincipalSet, { subject: 'ann' });
  await clock.advance(2_000);
  a.stop();
  await clock.advance(1_000);
  const client = await shards.connect();
  return { ...shards, client, why: { ...WHO, deadlineMs: 3_000 } };
}

t.test('a grant names the shard that lacks it, and a narrowing fails', async (t) => {
  const { client, why, run, fails } = await withoutA();
  for (const { auth } of [client, client.shard('b')]) {
    t.strictSame((await run(auth.createToken('ann', {}, why))).pendingShards, ['a']);
  }
  const { details } = await fails(client.auth.removePrincipal('ann', why), 'NO_QUORUM');
  t.ok(details.madeAtRevision);
  t.strictSame(details.shards, ['a']);
  await run(client.close());
});

t.test(
  'a narrowing that changes nothing here is not complete while a shard is silent',
  async (t) => {
    const { client, main, a, why, run, fails, clock, network } = await withoutA();
    a.node.change(Commands.Enable, { name: 'x' });
    t.strictSame(
      (await fails(client.admin.disable({ name: 'x' }, why), 'NO_QUORUM')).details.shards,
      ['a'],
    );
    const setting = client.shard('main').auth.setPrincipal('ann', { roles: [] }, why);
    t.match((await fails(setting, 'NO_QUORUM')).message, /the shard a did not confirm/);
    const reply = main.node.ask(Commands.PrincipalSet, { subject: 'ann', roles: '' });
    t.strictSame(await awaitShards(main.node.replica, reply, 0, true), {
      shards: ['a'],
      isPending: false,
    });
    network.down.clear();
    await clock.advance(5_000);
    t.equal(Reflect.get(a.node.replica, 'state').machine.readRules().length, 1, 'it wins there');
    await run(client.close());
  },
);

t.test('before the exchange has begun, a change of one shard names the others', async (t) => {
  const { client, why, run } = await withoutA(false);
  const change = await run(client.shard('main').admin.disable({ name: 'y' }, why));
  t.strictSame(change.unchangedShards, ['a', 'b']);
  await run(client.close());
});
