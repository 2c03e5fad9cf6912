/** What a move tells its operator, and whom its pause holds back. */
import { TracerProvider } from '@opentelemetry/sdk-trace';
import t, { type Test } from 'tap';
import type { ConnectOptions } from '../../../../src/client/connect.js';
import { type MovePlan, movePrefix } from '../../../../src/ops/shards/move.js';
import { withShards } from '../../../../src/ops/shards/shard-set.js';
import { Commands } from '../../../../src/schema/commands.js';
import { sharded, WHO } from './lone-shards.js';

async function movable() {
  const world = await sharded();
  const { main, clock, network } = world;
  const notes: string[] = [];
  const operator = { clock, dial: network.dial, deadlineMs: 2_000, ...WHO };
  const move = (plan: Partial<MovePlan>) =>
    withShards(operator, [[main.address]], (set) =>
      movePrefix(set, {
        ...{ prefix: 'b/', to: ['b'], timeoutMs: 4_000, onWait: (note) => notes.push(note) },
        ...plan,
      }),
    );
  const isPaused = (): boolean => main.node.replica.shards.pausedUntil > 0;
  return { ...world, notes, move, isPaused };
}

const ATOMIC = { isAtomic: true, pauseMs: 3_000 };

t.test('an atomic move pauses nothing for a lock that stays held, and names it', async (t) => {
  const { client, clock, run, move, notes, isPaused } = await movable();
  const leadership = await run(client.elect('b/leader', 'me'));
  const moving = move(ATOMIC);
  await clock.advance(1_500);
  t.notOk(isPaused());
  t.match(notes.join(), /main .*b\/leader/);
  await run(leadership.resign());
  t.equal((await run(moving)).remaining, 0);
});

t.test('nor for a delay that outlasts the pause', async (t) => {
  const { client, clock, run, move, isPaused } = await movable();
  await run(client.withLock('b/cron', { holdMsMin: 20_000 }, () => undefined));
  const moving = move(ATOMIC);
  await clock.advance(1_500);
  t.notOk(isPaused());
  t.strictSame((await run(moving)).locks, ['b/cron']);
});

t.test('an atomic move pauses a lock that is never idle, but changes hands', async (t) => {
  const { client, clock, run, move } = await movable();
  const sleep = () => new Promise<void>((resolve) => clock.later(100, resolve));
  const contend = async (): Promise<void> => {
    for (let shard = 'main'; shard === 'main'; ) {
      shard = await client.withLock('b/hot', (lease) => sleep().then(() => lease.shard));
    }
  };
  const contenders = Promise.all([contend(), contend(), contend()]);
  await clock.advance(200);
  t.equal((await run(move(ATOMIC))).remaining, 0);
  await run(contenders);
});

t.test(
  'an election moves when its candidates restart during a pause, the leader last',
  async (t) => {
    const { client, clock, run, move, connect } = await movable();
    const patient = { waitMs: 60_000 };
    await run(client.elect('b/leader', 'old', patient));
    const standby = await connect();
    void standby.elect('b/leader', 'standby', patient).catch(() => undefined);
    await clock.advance(200);
    const moving = move({ pauseMs: 4_000 });
    await clock.advance(500);
    await run(standby.close());
    const electing = (await connect()).elect('b/leader', 'restarted', patient);
    await clock.advance(500);
    await run(client.close({ releaseAll: true }));
    t.equal((await run(moving)).remaining, 0);
    t.equal((await run(electing)).lease.shard, 'b');
  },
);

t.test('a shard that differs and is below the floor is told to upgrade', async (t) => {
  const { b, move, fails } = await movable();
  b.node.change(Commands.RoleGrant, { subject: 'app', verbs: 'lock' });
  const state = Reflect.get(b.node.replica, 'state');
  state.options.featureLevel = state.loggedLevel = state.machine.state.featureLevel = 11;
  t.match((await fails(move({}), 'UNSUPPORTED_VERSION')).message, /upgrade every node of/);
});

t.test('a move that old clients could not follow names them', async (t) => {
  const { main, move, fails } = await movable();
  main.node.connect(null, {}, { clientName: 'billing-1 pid 7' });
  t.match((await fails(move({}), 'CONFLICT')).message, /billing-1 pid 7 at test/);
});

async function nestInAPause(t: Test, options: Partial<ConnectOptions>): Promise<void> {
  const { main, b, connect, clock, run, fails } = await sharded();
  const client = await connect(options);
  const hasty = { deadlineMs: 500, waitMs: 0 };
  const work = async (): Promise<string> => {
    main.give('b/', b, { atomic: true, pauseMs: 60_000 });
    return client.withLock('x/inner', () =>
      client.withLock('b/inner', hasty, ({ shard }) => shard),
    );
  };
  t.equal(await run(client.withLock('b/outer', work)), 'main');
  t.equal(main.count(Commands.Acquire.number), 4, 'of three acquires, one was refused once');
  await fails(client.acquire('b/inner', hasty), 'SHARD_MOVING');
  await fails(
    client.withLock('x', () => client.acquire('b/inner', hasty)),
    'SHARD_MOVING',
  );

  main.give('b/', b, { slotsMax: 0, pauseMs: 0 });
  const second = await run(client.acquire('b/2'));
  const ordered = client.acquireInOrder(['b/1', 'b/2', 'b/3'], { deadlineMs: 2_000 });
  await clock.advance(100);
  main.give('b/', b, { atomic: true, pauseMs: 60_000 });
  await run(second.release());
  await t.resolves(run(ordered), 'acquireInOrder gets the rest of its locks');
}

t.test('a pause lets only the work under a paused lock acquire more', (t) => nestInAPause(t, {}));
t.test('it does so with tracing too', (t) =>
  nestInAPause(t, { tracerProvider: new TracerProvider() }),
);

t.test('a target may be named only once', async (t) => {
  const { main, run, move } = await movable();
  await t.rejects(run(move({ to: ['b', 'b'] })), /names the shard b twice/);
  t.equal(main.count(Commands.ShardGive.number), 0);
});
