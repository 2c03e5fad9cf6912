/** A renewal with a new TTL that is never answered does not cost a healthy lease. */
import t from 'tap';
import { CommandKind } from '../../../../src/schema/commands.js';
import { advanced, connected, rejected } from '../fixture.js';

t.test('a lease that is longer than its session is renewed at the pace of that', async (t) => {
  const { clock, cluster, client } = await connected();
  const session = await advanced(clock, client.openSession({ ttlMs: 9_000 }));
  const lease = await advanced(clock, client.acquire('a', { session, ttlMs: 90_000 }));
  cluster.interfere = ({ command }) => (command === CommandKind.Renew ? 'lose-request' : undefined);
  await advanced(clock, rejected(lease.renew({ ttlMs: 1_000, deadlineMs: 50 }), 'UNKNOWN_OUTCOME'));
  cluster.interfere = () => undefined;
  await clock.advance(60_000);
  t.equal(lease.state, 'held');
});
