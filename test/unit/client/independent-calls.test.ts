/** One call does not fail or delay another, and a call that has ended leaves nothing behind. */

import { executionAsyncResource } from 'node:async_hooks';
import t from 'tap';
import { CommandKind } from '../../../src/schema/commands.js';
import { ErrorCode } from '../../../src/schema/errors.js';
import { settle } from './fake-clock.js';
import { refusal } from './fake-cluster.js';
import { advanced, connected, connectedTo, rejected, watchRejections } from './fixture.js';

const unhandled = watchRejections();

t.test('a burst beyond the window is served beside a waiting acquire', async (t) => {
  const { clock, cluster, client } = await connected();
  const other = await connectedTo(clock, cluster);
  await advanced(clock, other.acquire('primary'));
  void client.acquire('primary', { waitMs: 3_600_000 });
  await clock.until(() => cluster.waits.length === 1, 1_000);
  const burst = Array.from({ length: 1_100 }, (_, at) => client.acquire(`item/${at}`));
  const results = await advanced(clock, Promise.allSettled(burst));
  t.equal(results.filter(({ status }) => status === 'fulfilled').length, 1_100);
});

t.test('a refused TTL fails neither the acquire beside it nor a held lease', async (t) => {
  const { clock, cluster, client } = await connected();
  cluster.interfere = ({ command, elements }) => {
    const isSession = command === CommandKind.SessionOpen || command === CommandKind.SessionRenew;
    const ttlMs = Number(isSession ? elements[5] : elements[6]);
    if (ttlMs > 86_400_000) return { reply: cluster.refused(ErrorCode.BadRequest, ['ttl_ms']) };
    return undefined;
  };
  const bad = client.acquire('bad', { ttlMs: 1e9 });
  const lease = await advanced(clock, client.acquire('good'));
  await rejected(advanced(clock, bad), 'BAD_REQUEST');
  await rejected(advanced(clock, client.acquire('bad', { ttlMs: 1e9 })), 'BAD_REQUEST');
  t.equal(lease.state, 'held');
  await rejected(advanced(clock, lease.renew({ ttlMs: 1e9 })), 'BAD_REQUEST');
  t.equal(lease.state, 'held');
});

t.test("an acquire at its deadline does not report another call's refused TTL", async (t) => {
  const { clock, cluster, client } = await connected();
  cluster.interfere = ({ command }) =>
    command === CommandKind.SessionOpen
      ? { reply: cluster.refused(ErrorCode.BadRequest, ['ttl_ms']) }
      : undefined;
  const bad = client.acquire('bad', { ttlMs: 1e9 });
  const hurried = client.acquire('good', { deadlineMs: 5 });
  // The refusal is read after the deadline has passed and before its timer has fired.
  clock.stall(10);
  await rejected(advanced(clock, bad), 'BAD_REQUEST');
  t.equal((await rejected(advanced(clock, hurried), 'DEADLINE_PASSED')).outcome, 'none');
});

t.test('a cluster whose longest TTL is below 30 s serves the default session', async (t) => {
  const { clock, cluster, client } = await connected();
  cluster.interfere = ({ command, elements }) =>
    command === CommandKind.SessionOpen && Number(elements[5]) > 10_000
      ? { reply: cluster.refused(ErrorCode.BadRequest, ['ttl_ms']) }
      : undefined;
  t.equal((await advanced(clock, client.acquire('job', { ttlMs: 5_000 }))).state, 'held');
});

t.test(
  'an acquire has its whole deadline, whenever the shared session began to open',
  async (t) => {
    const { clock, cluster, client } = await connected();
    cluster.elect(0, false);
    const first = client.acquire('first');
    await clock.advance(9_500);
    const second = client.acquire('second');
    await clock.advance(2_000);
    cluster.elect(2, false);
    await rejected(first, 'NO_QUORUM');
    t.equal((await advanced(clock, second)).state, 'held');
  },
);

for (const options of [{}, { session: null }]) {
  t.test(`an abort settles without the cluster: ${JSON.stringify(options)}`, async (t) => {
    const { clock, cluster, client } = await connected();
    const holder = await advanced(clock, client.acquire('busy'));
    const controller = new AbortController();
    const wait = client.acquire('busy', { ...options, waitMs: 60_000, signal: controller.signal });
    await clock.until(() => cluster.waits.length === 1, 1_000);
    cluster.interfere = () => 'lose-request';
    controller.abort();
    const error = await rejected(advanced(clock, wait, 1_600), 'UNKNOWN_OUTCOME');
    t.equal(error.outcome, 'unknown');
    cluster.interfere = () => undefined;
    await advanced(clock, holder.release());
    await clock.advance(13_000);
    t.equal(cluster.live.length + cluster.waits.length, 0, 'the cancel follows later');
  });
}

t.test('close cancels a wait without a session', async (t) => {
  const { clock, cluster, client } = await connected();
  const other = await connectedTo(clock, cluster);
  await advanced(clock, other.acquire('busy'));
  const wait = client.acquire('busy', { session: null, waitMs: 60_000 });
  await clock.until(() => cluster.waits.length === 1, 1_000);
  await advanced(clock, client.close());
  await rejected(wait, 'SHUTTING_DOWN');
  t.equal(cluster.waits.length, 0);
});

t.test('close gives back a grant and finishes a release that are under way', async (t) => {
  const { clock, cluster, client } = await connected();
  const lease = await advanced(clock, client.acquire('one', { session: null }));
  const session = await advanced(clock, client.openSession());
  await advanced(clock, client.acquire('two', { session }));
  cluster.interfere = () => 'lose-reply';
  void client.acquire('three', { session: null });
  await settle();
  cluster.interfere = () => undefined;
  void lease.release();
  void session.close();
  await advanced(clock, client.close());
  t.equal(cluster.live.length, 0);
  t.equal(clock.timers, 0);
});

t.test('close ends the acquires that wait for room in the session', async (t) => {
  const { clock, cluster, client } = await connected();
  await advanced(clock, client.acquire('first'));
  cluster.interfere = ({ command }) =>
    command === CommandKind.Acquire ? 'lose-request' : undefined;
  const burst = Array.from({ length: 1_100 }, (_, at) => client.acquire(`item/${at}`));
  await settle();
  await advanced(clock, client.close());
  const results = await advanced(clock, Promise.allSettled(burst), 10);
  const codes = results.map((each) => (each.status === 'rejected' ? each.reason.code : 'ok'));
  t.strictSame([...new Set(codes)], ['SHUTTING_DOWN']);
  t.equal(clock.timers, 0);
});

t.test('closed clients add no async context to later promises', async (t) => {
  const { clock, cluster } = await connected();
  const stores = async (): Promise<number> => {
    await Promise.resolve();
    return Object.getOwnPropertySymbols(executionAsyncResource()).length;
  };
  const before = await stores();
  for (let count = 0; count < 20; count += 1) {
    const client = await connectedTo(clock, cluster);
    await advanced(
      clock,
      client.withLock('job', {}, () => undefined),
    );
    await advanced(clock, client.close());
  }
  t.ok((await stores()) <= before + 2);
});

t.test('a longer TTL lengthens the client’s own session, but not one of the program', async (t) => {
  const { clock, client } = await connected();
  const session = await advanced(clock, client.openSession());
  const shared = await advanced(clock, client.acquire('a'));
  const bound = await advanced(clock, client.acquire('b', { session }));
  for (const lease of [shared, bound]) await advanced(clock, lease.renew({ ttlMs: 600_000 }));
  t.ok(shared.remainingMs() > 500_000);
  t.ok(bound.remainingMs() <= 30_000);
});

t.test('a set and a leadership are released within the given deadline', async (t) => {
  const { clock, cluster, client } = await connected();
  const set = await advanced(clock, client.acquireInOrder(['a', 'b']));
  const leadership = await advanced(clock, client.elect('c', 'me'));
  cluster.interfere = () => 'lose-reply';
  await rejected(advanced(clock, set.release(200), 250), 'UNKNOWN_OUTCOME');
  await rejected(advanced(clock, leadership.resign({ deadlineMs: 200 }), 250), 'UNKNOWN_OUTCOME');
  t.equal(cluster.live.length, 0);
});

t.test('a page size above the node’s limit is fetched in several pages', async (t) => {
  const { clock, cluster, client } = await connected();
  await advanced(clock, client.list('', { pageSize: 1_000 })[Symbol.asyncIterator]().next());
  t.equal(cluster.seen(CommandKind.List)[0]?.fault, '');
});

t.test('a follower without a leader is not asked for a read in a tight loop', async (t) => {
  const { clock, cluster } = await connected();
  cluster.elect(0, false);
  const client = await connectedTo(clock, cluster, { needs: 'node' });
  cluster.network.latencyMs = 1;
  cluster.interfere = ({ command }) =>
    command === CommandKind.Get ? { reply: refusal(ErrorCode.NoQuorum) } : undefined;
  await rejected(advanced(clock, client.get('a', { deadlineMs: 1_000 })), 'NO_QUORUM');
  t.ok(cluster.seen(CommandKind.Get).length < 100);
});

for (const answer of ['lose-request', { reply: refusal(ErrorCode.DeadlinePassed) }] as const) {
  t.test(`a read that no leader confirms is NO_QUORUM: ${JSON.stringify(answer)}`, async (t) => {
    const { clock, cluster } = await connected();
    cluster.elect(0, false);
    const client = await connectedTo(clock, cluster, { needs: 'node' });
    cluster.interfere = ({ command }) => (command === CommandKind.Get ? answer : undefined);
    const error = await rejected(advanced(clock, client.get('a')), 'NO_QUORUM');
    t.match(error.message, /does not lead and knows no leader/);
  });
}

t.test('no rejection went unhandled', async (t) => t.strictSame(unhandled, []));
