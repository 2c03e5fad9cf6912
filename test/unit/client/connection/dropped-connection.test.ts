/** The first call after a NAT has forgotten an idle connection. */
import t from 'tap';
import { CommandKind } from '../../../../src/schema/commands.js';
import type { FakeCluster } from '../fake-cluster.js';
import { advanced, connected } from '../fixture.js';

function forgetConnections({ network }: FakeCluster): void {
  for (const wire of network.wires) wire.isMuted = wire.isDeafened = true;
}

for (const deadlineMs of [1_500, 3_000, 10_000, 60_000]) {
  t.test(`it succeeds after a second with a deadline of ${deadlineMs} ms`, async (t) => {
    for (const idleMs of [1_500, 12_000, 600_000]) {
      const { clock, cluster, client } = await connected();
      await clock.advance(idleMs);
      forgetConnections(cluster);
      const lease = await advanced(clock, client.acquire('a', { deadlineMs }), 1_100);
      t.equal(lease.state, 'held');
      await advanced(clock, client.close());
    }
  });
}

t.test('a suspend counts as idle time', async (t) => {
  const { clock, cluster, client } = await connected();
  clock.suspend(600_000);
  forgetConnections(cluster);
  t.equal((await advanced(clock, client.get('a', { deadlineMs: 3_000 }))).name, 'a');
  await advanced(clock, client.close());
});

t.test('a renewal or a patient call that goes first does not delay an urgent one', async (t) => {
  const { clock, cluster, client } = await connected();
  const lease = await advanced(clock, client.acquire('held', { ttlMs: 30_000 }));
  clock.stall(12_000);
  forgetConnections(cluster);
  await clock.advance(1);
  const patient = client.get('b', { deadlineMs: 60_000 });
  await clock.advance(1);
  t.equal((await advanced(clock, client.get('a', { deadlineMs: 1_000 }))).name, 'a');
  t.equal((await advanced(clock, patient)).name, 'b');
  t.equal(lease.state, 'held');
  await advanced(clock, client.close());
});

t.test('a connection that works is kept, and pinged only if the answer is slow', async (t) => {
  const { clock, cluster, client } = await connected();
  const pings = cluster.seen(CommandKind.Ping).length;
  await clock.advance(12_000);
  await advanced(clock, client.get('a'));
  await clock.advance(12_000);
  t.equal(cluster.seen(CommandKind.Ping).length, pings);
  cluster.interfere = ({ command }) =>
    command === CommandKind.Ping ? undefined : { delayMs: 2_500 };
  await advanced(clock, client.get('a', { deadlineMs: 3_000 }));
  t.equal(client.counters.connectionsLost, 0);
  await advanced(clock, client.close());
});
