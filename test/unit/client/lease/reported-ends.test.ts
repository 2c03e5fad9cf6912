/** withLock and acquireInOrder resolve only with what they promise. */
import t from 'tap';
import { CommandKind } from '../../../../src/schema/commands.js';
import { LeaseEnd } from '../../../../src/schema/events.js';
import { matchExactly } from '../../../repo/match-exactly.js';
import { advanced, connected, connectedTo, rejected } from '../fixture.js';

for (const [leaseEnd, cause] of [
  ['forced', LeaseEnd.Forced],
  ['taken_over', LeaseEnd.TakenOver],
  ['released', LeaseEnd.Released],
  ['session_closed', LeaseEnd.SessionClosed],
] as const) {
  t.test(`withLock rejects when its release finds the lease ${leaseEnd}`, async (t) => {
    const { clock, cluster, client } = await connected();
    const working = client.withLock('job', () => {
      cluster.endLease(cluster.holderOf('job')!, cause);
      return 'done';
    });
    const { details } = await rejected(advanced(clock, working), 'STALE_LEASE');
    matchExactly(t, details, { leaseEnd, value: 'done' });
    await advanced(clock, client.close());
  });
}

t.test(
  'the result stands if the lease expires, or its release is repeated, after it',
  async (t) => {
    const { clock, cluster, client } = await connected();
    for (const interference of [{ delayMs: 1_500 }, 'reset-after'] as const) {
      const before = cluster.seen(CommandKind.Release).length;
      cluster.interfere = ({ command }) =>
        command === CommandKind.Release && cluster.seen(command).length === before + 1
          ? interference
          : undefined;
      const options = { ttlMs: 1_000, session: null };
      t.equal(
        await advanced(
          clock,
          client.withLock('job', options, () => 'done'),
        ),
        'done',
      );
    }
    await advanced(clock, client.close());
  },
);

t.test('acquireInOrder rejects as soon as a lock is lost while it waits', async (t) => {
  const { clock, cluster, client } = await connected();
  const other = await connectedTo(clock, cluster);
  await advanced(clock, other.acquire('c'));
  const all = client.acquireInOrder(['a', 'b', 'c'], { ttlMs: 2_000, deadlineMs: 600_000 });
  await clock.advance(100);
  cluster.endLease(cluster.holderOf('a')!, LeaseEnd.Forced);
  matchExactly(t, await rejected(advanced(clock, all), 'STALE_LEASE'), { message: /^a was lost/ });
  t.strictSame([cluster.live.map(({ name }) => name), cluster.waits], [['c'], []]);
  await advanced(clock, Promise.all([client.close(), other.close()]));
});

t.test('a set and a leadership read the clock, as a lease does', async (t) => {
  const { clock, client } = await connected();
  const set = await advanced(clock, client.acquireInOrder(['a', 'b'], { ttlMs: 2_000 }));
  const leadership = await advanced(clock, client.elect('c', 'me', { ttlMs: 2_000 }));
  await Promise.all([set.ready(), leadership.ready()]);
  t.strictSame([set.state, leadership.state], ['held', 'held']);
  clock.stall(2_000);
  t.strictSame([set.signal.aborted, leadership.signal.aborted], [true, true]);
  t.strictSame([set.state, leadership.state, leadership.remainingMs()], ['lost', 'lost', 0]);
  await rejected(set.ready(), 'LEASE_EXPIRED');
  await Promise.allSettled([set.release(), leadership.resign()]);
  t.strictSame([set.state, leadership.state], ['lost', 'lost'], 'that is final');
  await advanced(clock, client.close());
});
