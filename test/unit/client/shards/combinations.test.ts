/** Moves and rejoins together with quotas, `notAfterMs` and earlier restores. */
import t from 'tap';
import { addShard } from '../../../../src/ops/shards/add.js';
import { rejoinShards } from '../../../../src/ops/shards/rejoin.js';
import { type ShardSet, withShards } from '../../../../src/ops/shards/shard-set.js';
import { Commands } from '../../../../src/schema/commands.js';
import { LoneShard, loneShards, WHO } from './lone-shards.js';

type World = ReturnType<typeof loneShards>;
const NOW = { unixSeconds: 1_800_000_000, trustsEstimate: async () => true };

function operate<T>(
  { run, clock, network }: World,
  at: LoneShard,
  work: (set: ShardSet) => Promise<T>,
) {
  return run(
    withShards({ clock, dial: network.dial, deadlineMs: 2_000, ...WHO }, [[at.address]], work),
  );
}

/** A new cluster at the old address, as a restore leaves it. */
function restore({ network, all }: World, old: LoneShard, idByte: number, restoredGraceMs: number) {
  const fresh = new LoneShard(network, old.name, old.number, idByte);
  Object.assign(fresh, { address: old.address });
  network.reset(old.address);
  network.servers.set(old.address, fresh);
  for (const each of [fresh, ...all.filter((shard) => shard !== old)]) fresh.learn(each);
  Object.assign(fresh.node.replica.shards, { isAttached: false, restoredGraceMs });
}

for (const options of [{}, { session: null, requestId: 'k' }]) {
  t.test(`a full quota refuses no name of another shard: ${JSON.stringify(options)}`, async (t) => {
    const { main, a, all, run, fails, connect, join } = loneShards();
    join();
    const quota = { scope: 'principal', subject: 'anonymous', leasesMax: 1 };
    for (const shard of all) shard.node.change(Commands.QuotaSet, quota);
    const client = await connect();
    await run(client.acquire('x', { session: null }));
    main.move('a/', a);
    t.equal((await run(client.acquire('a/1', options))).shard, 'a');
    await fails(client.acquire('y'), 'LIMIT');
    await fails(client.acquire('a/2'), 'LIMIT');
  });
}

t.test('an id with notAfterMs has one effect across a move', async (t) => {
  const { main, a, all, run, fails, connect, join, clock } = loneShards();
  join();
  for (const { node } of all)
    node.change(Commands.SettingsSet, { changes: 'resultRetentionMs=2000' });
  const client = await connect();
  const options = { session: null, requestId: 'k', notAfterMs: 600_000 };
  await run(client.acquire('a/1', options).then((lease) => lease.release()));
  main.move('a/', a);
  await clock.advance(6_000);
  t.equal((await run(client.lookup('k', { name: 'a/1' }))).state, 'done');
  await fails(client.shard('a').acquire('a/1', options), 'WRONG_SHARD');
  const lease = await run(client.shard('a').acquire('a/1', { ...options, requestId: 'new' }));
  t.equal(lease.shard, 'a', 'a client of one shard can use a new id during the detour');
});

t.test('notAfterMs lengthens the detour of its own hash slot only', async (t) => {
  const { main, a, all, run, fails, connect, join, clock } = loneShards();
  join();
  for (const { node } of all)
    node.change(Commands.SettingsSet, { changes: 'resultRetentionMs=2000' });
  const client = await connect();
  const options = { session: null, requestId: 'k', notAfterMs: 600_000 };
  await run(client.acquireAll(['a/{1}/x', 'a/{1}/y'], options).then((lease) => lease.release()));
  main.move('a/', a);
  await clock.advance(3_000);
  main.stop();
  const other = await connect({ endpoints: a.address });
  const own = { session: null, requestId: 'new', deadlineMs: 500 };
  t.equal((await run(other.acquire('a/2', own))).shard, 'a');
  await fails(other.acquire('a/{1}/x', { ...own, requestId: 'k' }), 'NO_QUORUM');
});

t.test('a rejoin that is run again keeps the grace period', async (t) => {
  const world = loneShards();
  world.join();
  restore(world, world.main, 5, 300_000);
  restore(world, world.a, 6, 30_000);
  const interrupted = operate(world, world.b, (set) => {
    const { link } = set.demand(1);
    const change = link.change.bind(link);
    link.change = (row, fields) =>
      row.number === Commands.ShardAttach.number
        ? Promise.reject(new Error('killed'))
        : change(row, fields);
    return rejoinShards(set, NOW).catch((error) => error.message);
  });
  t.equal(await interrupted, 'killed');
  const second = await operate(world, world.b, (set) => rejoinShards(set, NOW));
  t.same([second.restored, second.graceMs], [['a'], 300_000]);
});

t.test('a stalled rejoin changes nothing once another one has finished', async (t) => {
  const world = loneShards();
  const { main, a, b, network } = world;
  world.join();
  const setRate = ({ node }: LoneShard, rateMax: number): void =>
    node.change(Commands.QuotaSet, { scope: 'lock', subject: 'x', rateMax });
  for (const shard of [main, b]) setRate(shard, 10);
  restore(world, a, 6, 0);
  const fresh = network.servers.get(a.address) as LoneShard;
  const rejoin = (set: ShardSet) => rejoinShards(set, NOW);
  const stalled = operate(world, b, (set) => {
    const { link } = set.demand(1);
    const change = link.change.bind(link);
    link.change = async (...request) => {
      link.change = change;
      await withShards(set.operator, [[b.address]], rejoin);
      for (const shard of [main, b, fresh]) setRate(shard, 20);
      // The source is not asked again in time to repair the shard.
      await change(...request);
      throw new Error('killed');
    };
    return rejoin(set).catch((error) => error.message);
  });
  t.match(await stalled, /has rejoined meanwhile/);
  const config = ({ node }: LoneShard) =>
    Reflect.get(node.replica, 'state').machine.sharedConfig(node.unixMs);
  t.strictSame(config(fresh), config(main));
});

t.test(
  'tokens rise if main was ahead of the clock, and is restored without a backup of its own',
  async (t) => {
    const world = loneShards();
    const { main, a, b, run, connect } = world;
    // The layout gets the address that the node advertises.
    world.network.servers.set('c:1', Object.assign(main, { address: 'c:1' }));
    const revision = NOW.unixSeconds * 2 ** 20 + 2 ** 40;
    Object.assign(Reflect.get(main.node.replica, 'state').machine.state, { revision });
    for (const { name, address } of [a, b]) {
      await operate(world, main, (set) => addShard(set, { name, at: [address], ...NOW }));
    }
    const before = await run((await connect()).acquire('x'));
    restore(world, main, 5, 0);
    await operate(world, b, (set) => rejoinShards(set, NOW));
    const client = await connect();
    await run(client.admin.shortenGrace(0, WHO));
    const after = await run(client.acquire('x'));
    t.ok(after.token > before.token, `${before.token}, then ${after.token}`);
  },
);

t.test('a stalled add changes nothing once another one has finished', async (t) => {
  const world = loneShards();
  const { main, a } = world;
  main.node.change(Commands.RoleGrant, { subject: 'app', verbs: 'lock' });
  const add = (set: ShardSet) => addShard(set, { ...NOW, name: 'a', at: [a.address] });
  const stalled = operate(world, main, async (set) => {
    const joiner = await set.reach([a.address]);
    const change = joiner.link.change.bind(joiner.link);
    set.reach = async () => joiner;
    joiner.link.change = async (...request) => {
      await withShards(set.operator, [[main.address]], add);
      for (const { node } of [main, a]) node.change(Commands.RoleRemove, { subject: 'app' });
      await change(...request);
      throw new Error('the role is back');
    };
    return add(set).catch((error) => error.message);
  });
  t.match(await stalled, /has been added or has rejoined meanwhile/);
});
