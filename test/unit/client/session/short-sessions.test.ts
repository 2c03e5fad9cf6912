/** A client's further waits on one lock must not outlive its process by more than their TTL. */
import t from 'tap';
import { SHORT_SESSION_IDLE_MS, SHORT_SESSIONS_MAX } from '../../../../src/client/bounds.js';
import { connectWith } from '../../../../src/client/connect.js';
import { CommandKind } from '../../../../src/schema/commands.js';
import { ErrorCode } from '../../../../src/schema/errors.js';
import { times } from '../../replica/access/lone-leader.js';
import { refusal } from '../fake-cluster.js';
import type { FakeWire } from '../fake-network.js';
import { advanced, connected, connectedTo, rejected, watchRejections } from '../fixture.js';
import { sharded } from '../shards/lone-shards.js';

const unhandled = watchRejections();
const SHORT = { ttlMs: 2_000, waitMs: 60_000 };

async function contended() {
  const { clock, cluster, client } = await connected();
  const held = await advanced(clock, client.acquire('a', SHORT));
  const openTtls = () =>
    [...cluster.sessions.values()].filter((each) => !each.isEnded).map(({ ttlMs }) => ttlMs);
  return { clock, cluster, client, held, openTtls };
}

for (const call of ['acquire', 'acquireAll', 'elect'] as const) {
  t.test(`ten calls of ${call} in a dead process delay a rival by one TTL`, async (t) => {
    const { clock, network, main, client: rival, run } = await sharded();
    const wires: FakeWire[] = [];
    let diedAtMs = 0;
    const dial: typeof network.dial = (...target) => {
      const wire = network.dial(...target) as FakeWire;
      wire.isMuted = diedAtMs > 0;
      wires.push(wire);
      return wire;
    };
    const client = await run(connectWith({ endpoints: main.address }, { clock, dial }));
    const start = {
      acquire: () => client.acquire('a/1', SHORT),
      acquireAll: (at: number) => client.acquireAll([`a/own/${at}`, 'a/1'], SHORT),
      elect: () => client.elect('a/1', 'me', SHORT),
    }[call];
    void Promise.allSettled(times<Promise<unknown>>(10, start));
    await clock.advance(5_000);
    t.equal((await run(client.get('a/1'))).waiters, 9);
    for (const wire of wires) wire.isMuted = true;
    diedAtMs = clock.nowMs();
    const taking = rival.acquire('a/1', { waitMs: 60_000 });
    await t.resolves(advanced(clock, taking, SHORT.ttlMs + 100));
    t.ok(clock.nowMs() - diedAtMs > SHORT.ttlMs / 2, 'the holder had its lease');
  });
}

t.test('the waits are served in order, and their session closes when it is idle', async (t) => {
  const { clock, cluster, client, held, openTtls } = await contended();
  const order: number[] = [];
  const calls = times(5, (at) => client.withLock('a', SHORT, () => void order.push(at)));
  await clock.advance(3 * SHORT_SESSION_IDLE_MS);
  t.strictSame(openTtls(), [30_000, 2_000]);
  await advanced(clock, Promise.all([held.release(), ...calls]));
  t.strictSame(order, [0, 1, 2, 3, 4]);
  await clock.advance(2 * SHORT_SESSION_IDLE_MS);
  t.strictSame(openTtls(), [30_000]);
  await advanced(clock, client.acquire('a', SHORT));
  t.equal(cluster.sessions.size, 2, 'every claim was dropped, so this is a first one');
  await advanced(clock, client.close());
  t.equal(clock.timers, 0);
});

t.test('other names, tries, long TTLs and sessions of the program are not affected', async (t) => {
  const { clock, cluster, client, openTtls } = await contended();
  const session = await advanced(clock, client.openSession({ ttlMs: 20_000 }));
  void client.acquire('b', SHORT);
  void client.tryAcquire('a', SHORT);
  void client.acquire('a', { waitMs: 60_000 });
  void client.acquire('a', { ...SHORT, session });
  void client.acquire('a', { ...SHORT, session: null });
  await clock.advance(100);
  t.equal(cluster.waits.length, 3);
  t.strictSame(openTtls(), [30_000, 20_000]);
  await advanced(clock, client.close());
});

t.test('waits without a TTL leave a shared session that a long lease has raised', async (t) => {
  const { clock, cluster, client } = await connected();
  await advanced(clock, client.acquire('long', { ttlMs: 600_000 }));
  void Promise.allSettled(times(3, () => client.acquire('a', { waitMs: 60_000 })));
  await clock.advance(100);
  t.strictSame(
    cluster.waits.map(({ session }) => session?.ttlMs),
    [30_000, 30_000],
  );
  await advanced(clock, client.close());
});

t.test('after a pause, a wait queues again for the time that it has left', async (t) => {
  const { clock, cluster, client } = await connected();
  const rival = await connectedTo(clock, cluster);
  const held = await advanced(clock, rival.acquire('a'));
  const first = client.withLock('a', SHORT, () => 'first');
  const second = client.withLock('a', SHORT, () => 'second');
  const brief = rejected(client.acquire('a', { ...SHORT, waitMs: 3_000 }), 'WAIT_TIMEOUT');
  await clock.advance(100);
  const { until } = cluster.waits[1]!;
  clock.stall(4_000);
  await advanced(clock, brief, 1_000);
  await clock.advance(100);
  t.equal(cluster.waits.length, 2);
  t.ok(Math.abs(cluster.waits[1]!.until - until) <= 1, 'it ends when it would have ended');
  await advanced(clock, held.release());
  t.strictSame(await advanced(clock, Promise.all([first, second])), ['first', 'second']);
  await advanced(clock, Promise.all([client.close(), rival.close()]));
});

t.test(
  'beyond the limit of sessions, a wait takes a longer one or raises the longest',
  async (t) => {
    const { clock, cluster, client } = await contended();
    const own = times(SHORT_SESSIONS_MAX, (at) => 2_000 * (at + 1));
    for (const ttlMs of [...own, 3_000, 20_000]) void client.acquire('a', { ...SHORT, ttlMs });
    await clock.advance(100);
    t.strictSame(
      new Map(cluster.waits.map(({ ttlMs, session }) => [ttlMs, session?.ttlMs])),
      new Map([
        [2_000, 2_000],
        [3_000, 4_000],
        [4_000, 4_000],
        [6_000, 6_000],
        [8_000, 20_000],
        [20_000, 20_000],
      ]),
    );
    await advanced(clock, client.close());
  },
);

t.test('if the cluster refuses the session, the waits use the shared one', async (t) => {
  const { clock, cluster, client } = await contended();
  cluster.interfere = ({ command }) =>
    command === CommandKind.SessionOpen ? { reply: refusal(ErrorCode.Limit) } : undefined;
  for (let count = 0; count < 3; count += 1) {
    void client.acquire('a', SHORT);
    await clock.advance(100);
  }
  t.strictSame(
    cluster.waits.map(({ session }) => session?.ttlMs),
    [30_000, 30_000, 30_000],
  );
  t.equal(cluster.seen(CommandKind.SessionOpen).length, 2, 'the refusal is remembered');
  await advanced(clock, client.close());
});

t.test('a renewal can raise the TTL of a lease beyond that of its short session', async (t) => {
  const { clock, cluster, client, held } = await contended();
  const waiting = client.acquire('a', SHORT);
  await clock.advance(100);
  await advanced(clock, held.release());
  const lease = await advanced(clock, waiting);
  await advanced(clock, lease.renew({ ttlMs: 20_000 }));
  t.ok(lease.remainingMs() > 19_000);
  void client.acquire('a', SHORT);
  await clock.advance(100);
  t.equal(cluster.waits[0]?.session?.ttlMs, 2_000, 'a later wait does not join it');
  await advanced(clock, client.close());
});

t.test('closing the client grants nothing to its own waits', async (t) => {
  const { clock, cluster, client } = await contended();
  void client.acquire('a', SHORT);
  await clock.advance(100);
  await advanced(clock, client.close());
  t.equal(cluster.leases.size, 1);
});

t.test('the waits follow a lock to another shard', async (t) => {
  const { clock, main, b, client, run } = await sharded();
  const held = await run(client.acquire('b/1', SHORT));
  main.give('b/', b, { atomic: true, pauseMs: 9_000 });
  const calls = times(3, () => client.withLock('b/1', SHORT, ({ shard }) => shard));
  await clock.advance(100);
  await run(held.release());
  main.move('b/', b);
  t.strictSame(await run(Promise.all(calls)), ['b', 'b', 'b']);
  t.equal(b.count(CommandKind.SessionOpen), 2, 'they have a short session there');
});

t.test('no rejection went unhandled', async (t) => t.strictSame(unhandled, []));
