/** A renewal counts whenever it is answered before the safe deadline. */
import t from 'tap';
import { CommandKind } from '../../../../src/schema/commands.js';
import { matchExactly } from '../../../repo/match-exactly.js';
import { advanced, connected } from '../fixture.js';

for (const tripMs of [250, 400, 900]) {
  t.test(`short leases do not cost a long one at a round trip of ${tripMs} ms`, async (t) => {
    const { clock, cluster, client } = await connected(1);
    const long = await advanced(clock, client.acquire('primary'));
    cluster.network.latencyMs = tripMs / 2;
    for (let job = 0; job < 12; job += 1) {
      await clock.advance(4_000);
      const work = () => new Promise((resolve) => clock.later(100, () => resolve(0)));
      await advanced(clock, Promise.allSettled([client.withLock('tick', { ttlMs: 1_000 }, work)]));
    }
    t.match(long.state, /held|jeopardy/);
    t.equal(client.counters.connectionsSilent, 0);
    await advanced(clock, client.close());
  });
}

for (const session of [undefined, null]) {
  const where = session === null ? 'without a session' : 'in a session';
  t.test(`a lease ${where} lives on a round trip of 0.45 TTL`, async (t) => {
    const { clock, cluster, client } = await connected(1);
    cluster.network.latencyMs = 225;
    const lease = await advanced(
      clock,
      client.acquire('a', { ttlMs: 1_000, ...(session === null && { session }) }),
    );
    await clock.advance(10_000);
    t.match(lease.state, /held|jeopardy/);
    t.equal(client.counters.renewalFailures, 0);
    await advanced(clock, client.close());
  });

  t.test(`one unanswered renewal ${where} causes no jeopardy after later ones`, async (t) => {
    const { clock, cluster, client } = await connected(1);
    const lease = await advanced(
      clock,
      client.acquire('a', { ttlMs: 3_000, ...(session === null && { session }) }),
    );
    const renewal = session === null ? CommandKind.Renew : CommandKind.SessionRenew;
    cluster.interfere = ({ command }) =>
      command === renewal && cluster.seen(renewal).length === 1 ? 'lose-reply' : undefined;
    await clock.advance(40_000);
    t.equal(lease.state, 'held');
    t.equal(client.counters.jeopardies, session === null ? 1 : 2);
    await advanced(clock, client.close());
  });
}

t.test('a forced release is noticed beside a short lease on a slow link', async (t) => {
  const { clock, cluster, client } = await connected(1);
  const forced = await advanced(clock, client.acquire('forced'));
  cluster.network.latencyMs = 200;
  await advanced(clock, client.acquire('short', { ttlMs: 1_000 }));
  cluster.endLease(cluster.holderOf('forced')!, 5);
  await clock.advance(3_000);
  matchExactly(t, forced.signal.reason, { code: 'STALE_LEASE' });
  await advanced(clock, client.close());
});
