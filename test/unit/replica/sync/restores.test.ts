/** What a restored shard passes on of its backup, and which backup counts as the newest. */
import t from 'tap';
import { newToken } from '../../../../src/net/bearer-token.js';
import { shardStatus } from '../../../../src/replica/read/shard-reads.js';
import { Commands } from '../../../../src/schema/commands.js';
import { LinkedShards, linked, revoke, type Shard, secure } from './linked-shards.js';

function disabledIn({ all }: LinkedShards): number[] {
  return all.map(({ machine }) => machine.readRules().length);
}

t.test('a backup from before the exchange began does not disable a name again', async (t) => {
  const shards = new LinkedShards(2, secure);
  const [main, s1] = shards.all as [Shard, Shard];
  for (const shard of shards.all) shard.change(Commands.Disable, { prefix: '' });
  const backup = s1.backUp();
  shards.pass();
  main.change(Commands.Enable, { prefix: '' });
  shards.restore({ 1: backup });
  shards.pass();
  t.strictSame(disabledIn(shards), [0, 0]);
});

t.test(
  'when all are restored, a narrowing counts only if the newest backup lacks it',
  async (t) => {
    const { shards, main, s1 } = linked();
    main.change(Commands.Disable, { name: 'known' });
    shards.pass();
    s1.isCut = true;
    s1.change(Commands.Disable, { name: 'unknown' });
    main.change(Commands.Enable, { name: 'known' });
    main.change(Commands.QuotaSet, { scope: 'lock', subject: 'a', rateMax: 1 });
    const [first] = shards.restore({ 0: main.backUp(), 1: s1.backUp() });
    shards.pass();
    t.strictSame(disabledIn(shards), [1, 1]);
    t.match(first!.config.join(), /"name unknown"/);
  },
);

t.test('after all were restored once, a later backup still counts as newer', async (t) => {
  const { shards, main, s1 } = linked();
  for (const rateMax of [1, 2, 3])
    main.change(Commands.QuotaSet, { scope: 'lock', subject: 'a', rateMax });
  shards.pass();
  const [second, other] = shards.restore({ 0: main.backUp(), 1: s1.backUp() }) as [Shard, Shard];
  shards.pass();
  const older = second.backUp();
  second.change(Commands.RoleRevoke, { subject: 'app' });
  shards.pass();
  const third = shards.restore({ 0: older, 1: other.backUp() });
  t.strictSame(
    third.map(({ state }) => shardStatus(state).restored_changes),
    [3, 4],
  );
});

t.test('a revocation that only a backup has discards what the token granted since', async (t) => {
  const { shards, main, s1 } = linked();
  const stolen = main.principal('ann', 'admin');
  shards.pass();
  s1.isCut = true;
  revoke(s1, stolen);
  const { token, hash: tokenHash } = newToken();
  main.ask(Commands.TokenAdd, { subject: 'root', tokenHash }, main.as(stolen));
  t.ok(main.accepts(token));
  shards.restore({ 1: s1.backUp() });
  shards.pass();
  t.notOk(shards.all.some((shard) => shard.accepts(token) || shard.accepts(stolen)));
});
