/** A replayed reply has the time of its first entry, and must not be taken for a recent one. */
import t from 'tap';
import { CommandKind } from '../../../../src/schema/commands.js';
import { ErrorCode } from '../../../../src/schema/errors.js';
import type { FakeReply } from '../fake-cluster.js';
import { advanced, connected, connectedTo, rejected } from '../fixture.js';

t.test('a conversion that is repeated later gives no lease more than its TTL', async (t) => {
  const { clock, cluster, client } = await connected();
  const other = await connectedTo(clock, cluster);
  const first = await advanced(clock, other.acquire('job'));
  const waiting = client.acquire('job', { session: null, ttlMs: 2_000, waitMs: 30_000 });
  const catalog = await advanced(clock, client.acquire('catalog', { ttlMs: 120_000 }));
  let stored: FakeReply | undefined;
  cluster.interfere = ({ command }) => {
    if (command === CommandKind.Upgrade) {
      return { reply: cluster.refused(ErrorCode.LockBusy, [1, 1, 1, 1, new Uint8Array()]) };
    }
    if (command !== CommandKind.Downgrade) return undefined;
    if (stored !== undefined) return { reply: stored };
    stored = cluster.ok([catalog.token, 7], true);
    return 'lose-request';
  };
  await rejected(advanced(clock, catalog.downgrade({ deadlineMs: 1_000 })), 'UNKNOWN_OUTCOME');
  await clock.advance(5_000);
  await rejected(advanced(clock, catalog.upgrade()), 'LOCK_BUSY');
  void first.release();
  const leftMs = (await advanced(clock, waiting)).remainingMs();
  t.ok(leftMs > 0 && leftMs < 2_000, `${leftMs} ms are left`);
  await advanced(clock, Promise.all([client.close(), other.close()]));
});

t.test('a replayed grant keeps its whole maximum hold', async (t) => {
  const { clock, cluster, client } = await connected();
  const other = await connectedTo(clock, cluster);
  const first = await advanced(clock, other.acquire('import'));
  const grant = cluster.grant.bind(cluster);
  let grantedAt = 0;
  cluster.grant = (name, session, ttlMs) => {
    const reply = grant(name, session, ttlMs);
    grantedAt = cluster.time;
    return { ...reply, fields: [...reply.fields, 10_000, 0] };
  };
  const session = await advanced(clock, client.openSession({ ttlMs: 3_000 }));
  const waiting = client.acquire('import', { session, holdMsMax: 10_000, waitMs: 30_000 });
  await clock.advance(9_000);
  const { wire } = cluster.waits[0]!.listener;
  wire.isDeafened = true;
  await advanced(clock, first.release());
  wire.reset();
  const lease = await advanced(clock, waiting);
  t.equal(lease.holdUntilMs, grantedAt + 10_000);
  await clock.advance(9_000);
  t.equal(lease.state, 'held');
  await advanced(clock, Promise.all([client.close(), other.close()]));
});
