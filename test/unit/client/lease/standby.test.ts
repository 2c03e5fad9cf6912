/** A wait goes on through outages and lost sessions, against a real replica. */
import t from 'tap';
import type { AcquireOptions } from '../../../../src/client/options.js';
import { WAIT_UNLIMITED_MS } from '../../../../src/limits.js';
import { Commands } from '../../../../src/schema/commands.js';
import { ErrorCode } from '../../../../src/schema/errors.js';
import { advanced, connected, watchRejections } from '../fixture.js';
import { loneShards, sharded } from '../shards/lone-shards.js';

const unhandled = watchRejections();
const FOREVER = { waitMs: Number.POSITIVE_INFINITY };
const HOUR = { waitMs: 3_600_000 };
const NAME = 'a/leader';

/** Somebody holds NAME for ten minutes without renewing. */
async function scene(isSharded = false) {
  const shards = isSharded ? await sharded() : loneShards();
  const { clock, network, run, connect } = shards;
  const shard = isSharded ? shards.a : shards.main;
  const { node } = shard;
  const held = node.root.call(node.acquire(NAME, { ttlMs: 600_000 }));
  const client = await connect();
  const stop = (): void => {
    shard.isFrozen = true;
    shard.stop();
  };
  const outage = async (ms: number): Promise<void> => {
    stop();
    await clock.advance(ms);
    shard.isFrozen = false;
    network.down.clear();
    await clock.advance(2_000);
  };
  const release = (): void =>
    node.change(Commands.ForceRelease, { name: NAME, token: held.fields[1] });
  const places = async (): Promise<number[]> =>
    (await run(client.get(NAME))).queue.map(({ place }) => place);
  return { ...shards, shard, node, client, stop, outage, release, places };
}

const WAITS: Record<string, AcquireOptions> = {
  'a wait of an hour': HOUR,
  'an unlimited wait': FOREVER,
  'an unlimited wait without a session': { ...FOREVER, session: null },
};
for (const [what, options] of Object.entries(WAITS)) {
  for (const isSharded of [false, true]) {
    const where = isSharded ? ' of its shard' : '';
    t.test(`${what} keeps its place through an outage${where}`, async (t) => {
      const { clock, client, run, outage, release, places } = await scene(isSharded);
      const electing = client.elect(NAME, 'me', options);
      await clock.advance(1_000);
      const before = await places();
      await outage(70_000);
      t.strictSame([before.length, await places()], [1, before]);
      release();
      const leadership = await run(electing);
      await clock.advance(35_000);
      t.equal(leadership.signal.aborted, false);
      await run(client.close());
    });
  }

  t.test(`${what} queues again when its client was cut off`, async (t) => {
    const { clock, network, shard, client, run, release, places } = await scene();
    const acquiring = client.acquire(NAME, options);
    await clock.advance(1_000);
    const [before = 0] = await places();
    shard.stop();
    await clock.advance(45_000);
    network.down.clear();
    await clock.advance(2_000);
    t.equal((await places()).length, 1);
    t.ok(((await places())[0] ?? 0) > before);
    release();
    t.equal((await run(acquiring)).state, 'held');
  });
}

t.test('a grant that reached its maximum hold unseen is waited for again', async (t) => {
  const { clock, network, shard, client, run, release } = await scene();
  const acquiring = client.acquire(NAME, { ...FOREVER, holdMsMax: 2_000 });
  await clock.advance(1_000);
  shard.stop();
  release();
  await clock.advance(5_000);
  network.down.clear();
  t.equal((await run(acquiring)).state, 'held');
});

t.test('a lease is lost in an outage, though its session is kept for a wait', async (t) => {
  const { clock, client, run, stop, outage, places } = await scene();
  const lease = await run(client.acquire('other'));
  void client.acquire(NAME, FOREVER);
  await clock.advance(1_000);
  const before = await places();
  stop();
  await clock.advance(30_000);
  t.equal(lease.signal.aborted, true);
  await t.rejects(run(client.tryAcquire('third', {})), { code: 'NO_QUORUM' });
  await outage(10_000);
  t.equal((await run(client.get('other'))).holder, null, 'it is released');
  t.strictSame(await places(), before);
  t.ok(await run(client.tryAcquire('third', {})));
});

t.test('a session is kept only for as long as a wait needs it', async (t) => {
  const { clock, client, run, stop, fails } = await scene();
  const controller = new AbortController();
  const acquiring = client.acquire(NAME, { ...FOREVER, signal: controller.signal });
  await clock.advance(1_000);
  stop();
  await clock.advance(40_000);
  t.equal(client.counters.sessionsLost, 0);
  controller.abort();
  await fails(acquiring, 'UNKNOWN_OUTCOME');
  await clock.advance(2_000);
  t.equal(client.counters.sessionsLost, 1);
  await run(client.close());
});

t.test('a session of the program still ends its waits', async (t) => {
  const { clock, client, run, outage } = await scene();
  const session = await run(client.openSession({ ttlMs: 5_000 }));
  const acquiring = client.acquire(NAME, { ...FOREVER, session });
  await clock.advance(1_000);
  await outage(6_000);
  await t.rejects(run(acquiring), { code: 'SESSION_EXPIRED' });
});

t.test('a wait ends in WAIT_TIMEOUT, also if cluster time stood still meanwhile', async (t) => {
  const { clock, client, outage, places } = await scene();
  const acquiring = client.acquire(NAME, { waitMs: 60_000 });
  await clock.advance(1_000);
  await outage(40_000);
  await t.rejects(advanced(clock, acquiring, 30_000), { code: 'WAIT_TIMEOUT' });
  await clock.advance(1_000);
  t.strictSame(await places(), []);
});

t.test('only an unlimited wait starts while the cluster is down', async (t) => {
  const { client, run, stop, outage, release, fails } = await scene();
  stop();
  const acquiring = client.acquire(NAME, FOREVER);
  await fails(client.acquire(NAME, HOUR), 'NO_QUORUM');
  await outage(40_000);
  release();
  t.equal((await run(acquiring)).state, 'held');
});

t.test('a signal or a close ends an unlimited wait for a cluster that is down', async (t) => {
  const { clock, client, run, stop } = await scene();
  stop();
  const controller = new AbortController();
  const aborted = client.acquire(NAME, { ...FOREVER, signal: controller.signal });
  const closed = client.acquire(NAME, FOREVER);
  await clock.advance(25_000);
  controller.abort();
  await t.rejects(run(aborted), { code: 'CANCELLED' });
  await run(client.close());
  await t.rejects(run(closed), { code: 'SHUTTING_DOWN' });
});

t.test('unlimited waits keep their order beyond the longest wait of the cluster', async (t) => {
  const { clock, node, client, connect, run, release, places } = await scene();
  node.change(Commands.SettingsSet, { changes: 'waitMsGreatest=2000' });
  const first = client.acquire(NAME, FOREVER);
  await clock.advance(1_000);
  void (await connect()).acquire(NAME, FOREVER);
  await clock.advance(500);
  const before = await places();
  await clock.advance(5_000);
  t.strictSame([before.length, await places()], [2, before]);
  release();
  await t.resolves(run(first));
});

t.test('under a policy that cuts waits, an unlimited one queues again', async (t) => {
  const { clock, node, client, run, release, places } = await scene();
  node.change(Commands.PolicySet, { subject: 'a/', waitMsMax: 1_000 });
  const acquiring = client.acquire(NAME, FOREVER);
  await clock.advance(500);
  const before = await places();
  await clock.advance(3_000);
  t.notSame(await places(), before);
  release();
  await t.resolves(run(acquiring));
});

t.test('a refusal that is no outage ends an unlimited wait', async (t) => {
  const { client, run, node } = await scene();
  await t.rejects(run(client.acquire(NAME, { ...FOREVER, ttlMs: 1 })), { code: 'BAD_REQUEST' });
  node.change(Commands.Disable, { name: NAME });
  await t.rejects(run(client.acquire(NAME, FOREVER)), { code: 'DISABLED' });
});

t.test('a cluster that limits every wait gets an unlimited one in parts', async (t) => {
  const { clock, cluster, client } = await connected();
  cluster.grant('a', null, 5_000);
  const asked: number[] = [];
  cluster.interfere = ({ command, elements }) => {
    if (command !== Commands.Acquire.number) return undefined;
    asked.push(Number(elements.at(-1)));
    const reply = cluster.refused(ErrorCode.BadRequest, ['wait_ms']);
    return Number(elements.at(-1)) > 2_000 ? { reply } : undefined;
  };
  t.equal((await advanced(clock, client.acquire('a', FOREVER))).state, 'held');
  t.strictSame(asked.slice(0, 3), [WAIT_UNLIMITED_MS, 3_600_000, 1_800_000]);
  t.strictSame(asked.slice(-4), [3_515, 1_757, 1_757, 1_757]);
});

t.test('no rejection went unhandled', async (t) => t.strictSame(unhandled, []));
