/** Every end but a release after finished work tells the cluster that the lock delay follows. */
import t from 'tap';
import { CommandKind } from '../../../../src/schema/commands.js';
import type { FakeCluster } from '../fake-cluster.js';
import type { FakeRequest } from '../fake-network.js';
import { advanced, connected, rejected } from '../fixture.js';

const DELAYED = { ttlMs: 3_000, lockDelayMs: 8_000 };
const ENDS = new Map<number, string>([
  [CommandKind.Release, 'release'],
  [CommandKind.SessionClose, 'close'],
]);

function isUnfinished({ command, elements }: FakeRequest): boolean {
  return ENDS.has(command) && elements.at(-1) === true;
}

function ends(cluster: FakeCluster): string[] {
  const sent = cluster.requests.filter(({ command }) => ENDS.has(command));
  return sent.map((each) => `${isUnfinished(each) ? 'unfinished ' : ''}${ENDS.get(each.command)}`);
}

function loseRenewals({ command }: FakeRequest) {
  return command === CommandKind.SessionRenew ? ('lose-reply' as const) : undefined;
}

t.test('finished work has no delay, even if it throws', async (t) => {
  const { clock, cluster, client } = await connected();
  await advanced(
    clock,
    client.withLock('a', DELAYED, () => 1),
  );
  await t.rejects(
    advanced(
      clock,
      client.withLock('a', DELAYED, () => Promise.reject(new Error('no'))),
    ),
    /^no$/,
  );
  await advanced(clock, client.acquire('plain'));
  await advanced(clock, client.close({ releaseAll: true }));
  t.strictSame(ends(cluster), ['release', 'release', 'close']);
});

t.test('a lost lease is released as unfinished, and so is its session closed', async (t) => {
  const { clock, cluster, client } = await connected();
  const lease = await advanced(clock, client.acquire('a', DELAYED));
  cluster.interfere = loseRenewals;
  await clock.advance(3_000);
  t.equal(lease.state, 'lost');
  await advanced(clock, client.close());
  t.strictSame(ends(cluster), ['unfinished release', 'unfinished close']);
});

t.test('a session that is lost after its lease is closed as unfinished', async (t) => {
  const { clock, cluster, client } = await connected();
  const session = await advanced(clock, client.openSession({ ttlMs: 6_000 }));
  await advanced(clock, client.acquire('a', { ...DELAYED, session }));
  cluster.interfere = loseRenewals;
  await clock.advance(6_500);
  t.equal(session.state, 'lost');
  t.strictSame(ends(cluster), ['unfinished release', 'unfinished close']);
  await advanced(clock, client.close());
});

t.test('close() ends held leases as unfinished', async (t) => {
  const { clock, cluster, client } = await connected();
  await advanced(clock, client.acquire('a', DELAYED));
  await advanced(clock, client.acquire('b', { ...DELAYED, session: null }));
  await advanced(clock, client.close({ releaseAll: true }));
  t.strictSame(ends(cluster), ['unfinished release', 'unfinished close']);
});

t.test('an unfinished close comes after the releases that are owed no delay', async (t) => {
  const { clock, cluster, client } = await connected();
  await advanced(clock, client.acquire('held', DELAYED));
  const finished = await advanced(clock, client.acquire('finished', DELAYED));
  void client.acquireInOrder(['first', 'held'], DELAYED);
  await clock.advance(10);
  void finished.release();
  await advanced(clock, client.close({ releaseAll: true }));
  // The plain close is that of the short session, in which the set waits for `held`.
  t.strictSame(ends(cluster), ['close', 'release', 'release', 'unfinished close']);
});

t.test('every wrapper of a lease can release it as unfinished', async (t) => {
  const { clock, cluster, client } = await connected();
  const unfinished = { unfinished: true };
  const use = async () => {
    await (await client.acquire('a', DELAYED)).release(unfinished);
    await (await client.elect('b', 'me', DELAYED)).resign(unfinished);
    await (await client.acquireInOrder(['c'], DELAYED)).release(unfinished);
    await client.withLock('d', DELAYED, async () => {
      await (await client.acquire('d', { reentrant: true })).release(unfinished);
    });
  };
  await advanced(clock, use());
  t.strictSame(ends(cluster), Array(4).fill('unfinished release'));
  await advanced(clock, client.close());
});

t.test('a detached session is neither renewed nor closed', async (t) => {
  const { clock, cluster, client } = await connected();
  const session = await advanced(clock, client.openSession());
  const lease = await advanced(clock, client.acquire('a', { session }));
  const waiting = client.acquire('a', { session });
  await clock.advance(10);
  t.strictSame(session.detach(), { id: session.id, secret: session.secret });
  t.strictSame([session.state, lease.state, lease.signal.aborted], ['closed', 'released', true]);
  await rejected(waiting, 'SESSION_EXPIRED');
  t.equal(session.detach().id, session.id, 'a second call changes nothing');
  await advanced(clock, lease.release());
  await clock.advance(15_000);
  await advanced(clock, Promise.all([session.close(), client.close()]));
  t.strictSame([...ends(cluster), ...cluster.seen(CommandKind.SessionRenew)], []);
  t.equal(cluster.live.length, 1);
});
