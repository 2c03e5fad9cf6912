/** The answers to a lease's renewals take effect in the order in which they arrive. */
import t from 'tap';
import { CommandKind } from '../../../../src/schema/commands.js';
import { advanced, connected } from '../fixture.js';

t.test('a background renewal does not undo a shorter TTL that is answered with it', async (t) => {
  const { clock, cluster, client } = await connected(1);
  const lease = await advanced(clock, client.acquire('a', { ttlMs: 30_000, session: null }));
  const { wire } = cluster.seen(CommandKind.Acquire)[0]!;
  const send = wire.send.bind(wire);
  const answers: Uint8Array[] = [];
  wire.send = (bytes) => void answers.push(bytes);
  while (answers.length === 0) await clock.advance(100);
  const shortened = lease.renew({ ttlMs: 2_000 });
  await clock.advance(10);
  t.equal(cluster.seen(CommandKind.Renew).length, 2);
  wire.send = send;
  send(Buffer.concat(answers));
  await advanced(clock, shortened);
  t.equal(lease.ttlMs, 2_000);
  await advanced(clock, client.close());
});
