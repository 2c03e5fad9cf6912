/** How long a restored shard waits after it has rejoined. */
import t from 'tap';
import { restorePeriodMs } from '../../../../src/core/locks/grace-length.js';
import type { LockMachine } from '../../../../src/core/locks/lock-machine.js';
import { Message, MessageKind } from '../../../../src/core/raft/message.js';
import { movePrefix } from '../../../../src/ops/shards/move.js';
import { rejoinShards } from '../../../../src/ops/shards/rejoin.js';
import { withShards } from '../../../../src/ops/shards/shard-set.js';
import { Condition } from '../../../../src/replica/base/conditions.js';
import { tagOf } from '../../../../src/replica/members/detached-calls.js';
import { Predecessor } from '../../../../src/replica/members/predecessor.js';
import { Commands } from '../../../../src/schema/commands.js';
import { outcomeOf } from '../../replica/access/lone-leader.js';
import { LoneShard, loneShards, WHO } from './lone-shards.js';

type World = ReturnType<typeof loneShards>;

const DAY_MS = 86_400_000;
const LOWERED = ['lease', 'session']
  .map((kind) => `${kind}TtlMsDefault=5000,${kind}TtlMsGreatest=5000`)
  .join();

const machineOf = ({ node }: LoneShard): LockMachine => Reflect.get(node.replica, 'state').machine;
const acquire = ({ node }: LoneShard, fields = {}) =>
  outcomeOf(node.root.call(node.acquire('a/x', fields)));

/** Replaces `old` with a backup of `from`. `leastMs` is the operator's --grace. */
function restore({ network }: World, old: LoneShard, idByte: number, from = old, leastMs = 0) {
  const machine = machineOf(from);
  const estimateMs = Math.max(leastMs, machine.greatestTtlMs);
  const mark = { replaces: [old.clusterId], savedAt: 1, estimateMs, tokenHash: '00' };
  const { shards, tables } = machine.shards;
  const placement = { shards, tables, self: old.number };
  const graceMs = restorePeriodMs(machine, estimateMs, placement);
  const inputs = { unixSeconds: 2, ageSeconds: 1, revisionFloor: 0, graceMs, mark, placement };
  const fresh = new LoneShard(network, old.name, old.number, idByte, machine.featureLevel);
  const id = new Uint32Array(new Uint8Array(16).fill(idByte).buffer);
  fresh.node.startFrom(machine.restored(inputs, id));
  fresh.node.root = fresh.node.connect(null, {}, { versionMax: 2 });
  network.reset(old.address);
  network.servers.set(old.address, Object.assign(fresh, { address: old.address }));
  return fresh;
}

/** Resolves with the grace period. */
async function rejoin({ run, clock, network, main }: World, trusts: boolean): Promise<number> {
  const plan = { unixSeconds: 1_800_000_000, trustsEstimate: async () => trusts };
  const operator = { clock, dial: network.dial, deadlineMs: 2_000, ...WHO };
  const rejoined = withShards(operator, [[main.address]], (set) => rejoinShards(set, plan));
  return (await run(rejoined)).graceMs;
}

/** Shard a has a lease of a minute, although the settings now allow only 5 s. */
function withLongLease(level?: number): World {
  const world = loneShards(level);
  world.join();
  world.main.move('a/', world.a);
  acquire(world.a, { ttlMs: 60_000 });
  for (const { node } of world.all) node.change(Commands.SettingsSet, { changes: LOWERED });
  return world;
}

for (const [from, periodMs] of [
  ['a', 60_000],
  ['b', 2 * DAY_MS],
] as const) {
  t.test(`shard a from a backup of ${from} outlasts a lease from before a lowering`, async (t) => {
    const world = withLongLease();
    const fresh = restore(world, world.a, 5, world[from]);
    t.equal(await rejoin(world, false), periodMs);
    await world.clock.advance(15_000);
    t.equal(acquire(world.a), 'LOCK_BUSY', 'the old lease lasts');
    t.equal(acquire(fresh), 'LOCK_BUSY', 'so the restored shard grants nothing');
  });
}

t.test('the operator can trust the estimate of another shard’s backup', async (t) => {
  const world = withLongLease();
  restore(world, world.a, 5, world.b);
  t.equal(await rejoin(world, true), 5_000);
});

t.test('an idle shard that waits no more does not lengthen the rejoin of another', async (t) => {
  const world = loneShards();
  world.join();
  const a = restore(world, world.a, 5, world.a, DAY_MS);
  await rejoin(world, false);
  a.node.change(Commands.ShortenGrace, { graceMs: 0 });
  await world.clock.advance(10_000);
  restore(world, world.b, 7);
  t.equal(await rejoin(world, true), 30_000);
  t.equal(machineOf(a).greatestTtlMs, DAY_MS, 'its own backup still owes the wait');
});

/** Restores every shard, after which main owns every name. Resolves with the new main. */
async function restoreAll(world: World): Promise<LoneShard> {
  const [main] = world.all.map((shard, at) => restore(world, shard, 5 + at));
  await rejoin(world, true);
  return main!;
}

t.test('an idle shard keeps the period that only its backup knew', async (t) => {
  const world = withLongLease();
  const main = await restoreAll(world);
  await world.clock.advance(65_000);
  restore(world, main, 8, world.main);
  t.equal(await rejoin(world, false), 60_000);
});

/** The part of a follower that notes calls. It answers heartbeats, and by default is current. */
function followerOf({ clock }: World, leader: LoneShard, state = () => machineOf(leader)) {
  const own = new Predecessor(state, { nowUs: () => leader.node.nowUs } as never);
  const beat = (): void => {
    own.reviewDetachedCalls(1, false);
    const reply = new Message(MessageKind.HeartbeatReply, 2, 1);
    reply.hintTerm = own.condition;
    own.reportCall(reply);
    leader.node.replica.onMessage(reply);
    clock.later(100, beat);
  };
  beat();
  return own;
}

for (const level of [12, 13]) {
  for (const role of ['leader', 'follower']) {
    t.test(`level ${level}: main waits again if its ${role} hears an old shard late`, async (t) => {
      const world = withLongLease(level);
      const main = await restoreAll(world);
      const called = role === 'leader' ? main.node.replica.predecessor : followerOf(world, main);
      await world.clock.advance(50_000);
      called.onShardCall(world.main.clusterId, world.a.clusterId);
      await world.clock.advance(55_000);
      t.not(acquire(main), 'OK', 'the old shard may have renewed its lease when it called');
      if (level === 12) main.node.change(Commands.ShortenGrace, { graceMs: 0 });
      await world.clock.advance(30_000);
      t.equal(acquire(main), 'OK');
    });
  }

  t.test(`level ${level}: no name moves while main waits again`, async (t) => {
    const world = withLongLease(level);
    const { clock, network, run, a } = world;
    const main = await restoreAll(world);
    await clock.advance(65_000);
    main.node.replica.predecessor.onShardCall(world.main.clusterId, a.clusterId);
    await clock.advance(200);
    const operator = { clock, dial: network.dial, deadlineMs: 2_000, ...WHO };
    const plan = { prefix: 'a/', to: ['a'], timeoutMs: 2_000, allowsOldClients: true };
    const move = withShards(operator, [[main.address]], (set) => movePrefix(set, plan));
    await t.rejects(run(move), /the grace period of main lasts another/);
    t.throws(() => main.give('a/', a), /CONFLICT/, 'nor if the command has checked already');
  });
}

t.test('main waits again for a call to a follower that has not applied the rejoin', async (t) => {
  const world = withLongLease();
  const main = await restoreAll(world);
  await world.clock.advance(50_000);
  main.node.replica.predecessor.onReport(2, Condition.OldShardCalls);
  await world.clock.advance(55_000);
  t.not(acquire(main), 'OK');
});

for (const level of [12, 13]) {
  for (const isCaughtUp of [false, true]) {
    const name = `a detached follower's call counts if it ${isCaughtUp ? 'catches up' : 'lags'}`;
    t.test(`level ${level}: ${name}`, async (t) => {
      const world = withLongLease(level);
      const detached = machineOf(restore(world, world.main, 9));
      const main = await restoreAll(world);
      await world.clock.advance(50_000);
      let machine = detached;
      const follower = followerOf(world, main, () => machine);
      follower.onShardCall(world.main.clusterId, world.a.clusterId);
      if (isCaughtUp) machine = machineOf(main);
      await world.clock.advance(55_000);
      t.not(acquire(main), 'OK');
    });
  }
}

t.test('level 12: a follower that was cut off reports an earlier call', async (t) => {
  const world = withLongLease(12);
  const main = await restoreAll(world);
  const { replica } = main.node;
  const onMessage = replica.onMessage.bind(replica);
  const follower = followerOf(world, main);
  await world.clock.advance(35_000);
  replica.onMessage = () => undefined;
  follower.onShardCall(world.main.clusterId, world.a.clusterId);
  await world.clock.advance(16_000);
  replica.onMessage = onMessage;
  await world.clock.advance(14_000);
  t.not(acquire(main), 'OK', 'an old lease of 60 s may be 30 s old');
});

t.test('a deposed leader passes on a call that a detached follower has reported', async (t) => {
  const world = withLongLease(12);
  const main = await restoreAll(world);
  await world.clock.advance(50_000);
  followerOf(world, main).onUnloggedCall(20_000, tagOf(world.a.clusterId));
  await world.clock.advance(25_000);
  t.not(acquire(main), 'OK', 'an old lease of 60 s may be 45 s old');
});

for (const role of ['leader', 'follower', 'lagging follower']) {
  t.test(
    `a call to a ${role} before the rejoin does not lengthen a trusted estimate`,
    async (t) => {
      const world = loneShards();
      world.join();
      const detached = machineOf(restore(world, world.main, 9));
      const main = world.all.map((shard, at) => restore(world, shard, 5 + at))[0]!;
      const follower = followerOf(world, main, role === 'follower' ? undefined : () => detached);
      const called = role === 'leader' ? main.node.replica.predecessor : follower;
      called.onShardCall(world.main.clusterId, world.a.clusterId);
      await world.clock.advance(20_000);
      await rejoin(world, true);
      await world.clock.advance(35_000);
      t.equal(acquire(main), 'OK');
    },
  );
}

t.test('a rejoin at level 12 leaves a period that also holds after the level rises', async (t) => {
  const main = await restoreAll(withLongLease(12));
  t.equal(machineOf(main).fullGraceMs, 2 * DAY_MS);
});

t.test('a known shard that still uses the old id does not begin the wait again', async (t) => {
  const world = withLongLease();
  const a = restore(world, world.a, 5);
  await rejoin(world, false);
  await world.clock.advance(50_000);
  a.node.replica.predecessor.onShardCall(world.a.clusterId, world.b.clusterId);
  await world.clock.advance(15_000);
  t.equal(acquire(a), 'OK');
});
