/** A lease is never `held` here while the cluster can give the lock to somebody else. */

import t from 'tap';
import type { Client } from '../../../../src/client/client.js';
import { connectWith } from '../../../../src/client/connect.js';
import { LeaseUsers } from '../../../../src/client/lease/releases.js';
import { CommandKind } from '../../../../src/schema/commands.js';
import type { FakeCluster, Interference } from '../fake-cluster.js';
import { advanced, connected, connectedTo, rejected, watchRejections } from '../fixture.js';

const unhandled = watchRejections();
const JOB = { session: null, requestId: 'job-7' } as const;

/** Interferes with the next `count` requests of one command. */
function disturb(cluster: FakeCluster, command: number, what: Interference, count = 1): void {
  const before = cluster.interfere;
  let left = count;
  cluster.interfere = (request, nodeId) => {
    if (request.command !== command || left === 0) return before(request, nodeId);
    left -= 1;
    return what;
  };
}

t.test('a replayed grant that was released does not run the work', async (t) => {
  const { clock, cluster, client } = await connected();
  const failing = client.withLock('job', JOB, () => Promise.reject(new Error('try again')));
  await t.rejects(advanced(clock, failing), /try again/);
  const other = await connectedTo(clock, cluster);
  await advanced(clock, other.acquire('job'));
  const again = client.withLock('job', JOB, () => t.fail('the work ran'));
  await rejected(advanced(clock, again), 'STALE_LEASE');
});

t.test('a retry under the same id does not hold a lease whose release is pending', async (t) => {
  const { clock, cluster, client } = await connected();
  const lease = await advanced(clock, client.acquire('job', JOB));
  disturb(cluster, CommandKind.Release, { delayMs: 3_000 }, 2);
  await rejected(advanced(clock, lease.release(100)), 'UNKNOWN_OUTCOME');
  await rejected(advanced(clock, client.acquire('job', JOB)), 'STALE_LEASE');
  await clock.advance(5_000);
  t.equal(cluster.live.length, 0);
});

t.test('the cancel of an unanswered acquire does not release the lease of its retry', async (t) => {
  const { clock, cluster, client } = await connected();
  disturb(cluster, CommandKind.Acquire, 'lose-reply');
  disturb(cluster, CommandKind.Cancel, { delayMs: 1_000 });
  const first = client.acquire('job', { ...JOB, deadlineMs: 100 });
  await rejected(advanced(clock, first), 'UNKNOWN_OUTCOME');
  const lease = await advanced(clock, client.acquire('job', JOB));
  await clock.advance(2_000);
  t.equal(lease.state, 'held');
  t.equal(cluster.holderOf('job')?.token, lease.token);
});

t.test('that cancel also spares a retry by another client of the process', async (t) => {
  const { clock, cluster } = await connected();
  const fixture = { clock, dial: cluster.network.dial, leaseUsers: new LeaseUsers() };
  const open = () => advanced(clock, connectWith({ endpoints: cluster.endpoints }, fixture));
  const [old, fresh] = [await open(), await open()];
  disturb(cluster, CommandKind.Acquire, 'lose-reply');
  disturb(cluster, CommandKind.Cancel, { delayMs: 1_000 });
  await t.rejects(advanced(clock, old.acquire('job', { ...JOB, deadlineMs: 100 })), {
    code: 'UNKNOWN_OUTCOME',
  });
  const lease = await advanced(clock, fresh.acquire('job', JOB));
  await clock.advance(2_000);
  t.equal(cluster.holderOf('job')?.token, lease.token);
});

t.test('of two leases from one request id, releasing one ends the other', async (t) => {
  const { clock, client } = await connected();
  const one = await advanced(clock, client.acquire('job', JOB));
  const other = await advanced(clock, client.acquire('job', JOB));
  t.equal(other.token, one.token);
  const released = one.release();
  t.equal(other.state, 'lost', 'before the release is sent');
  await advanced(clock, released);
});

for (const fault of ['lose-reply', { delayMs: 4_000 }] as const) {
  t.test(
    `a shorter TTL counts when its outcome is unknown: ${JSON.stringify(fault)}`,
    async (t) => {
      const { clock, cluster, client } = await connected();
      const lease = await advanced(clock, client.acquire('job', { ttlMs: 15_000 }));
      disturb(cluster, CommandKind.Renew, fault);
      const shorter = lease.renew({ ttlMs: 1_000, deadlineMs: 300 });
      await rejected(advanced(clock, shorter), 'UNKNOWN_OUTCOME');
      await advanced(clock, lease.renew({ ttlMs: 15_000 * (fault === 'lose-reply' ? 1 : 2) }));
      for (let step = 0; step < 200; step += 1) {
        await clock.advance(200);
        const [real] = cluster.live;
        const leftMs = real === undefined ? 0 : cluster.deadlineOf(real) - cluster.time;
        if (lease.remainingMs() > leftMs) t.fail(`believed ${lease.remainingMs()}, has ${leftMs}`);
      }
      t.equal(lease.state, 'held');
    },
  );
}

t.test('a shorter TTL whose reply is lost keeps the lease renewed in time', async (t) => {
  const { clock, cluster, client } = await connected();
  const lease = await advanced(clock, client.acquire('job', { ttlMs: 15_000 }));
  disturb(cluster, CommandKind.Renew, 'lose-reply');
  await t.rejects(advanced(clock, lease.renew({ ttlMs: 1_000, deadlineMs: 300 })), {
    code: 'UNKNOWN_OUTCOME',
  });
  await clock.advance(17_000);
  t.equal(cluster.holderOf('job')?.token, lease.token);
  t.ok(lease.remainingMs() <= 1_000);
});

const ENDINGS: Record<string, (client: Client) => Promise<unknown>> = {
  'the client': (client) => client.withLock('job', {}, () => client.close().then(() => 'done')),
  'the client, without a session': (client) =>
    client.withLock('job', { session: null }, () => client.close().then(() => 'done')),
  'the session': async (client) => {
    const session = await client.openSession();
    return client.withLock('job', { session }, () => session.close().then(() => 'done'));
  },
};
for (const [what, run] of Object.entries(ENDINGS)) {
  t.test(`withLock rejects when its work is overtaken by the close of ${what}`, async (t) => {
    const { clock, client } = await connected();
    const code = what === 'the client, without a session' ? 'SHUTTING_DOWN' : 'LEASE_EXPIRED';
    t.equal((await rejected(advanced(clock, run(client)), code)).details.value, 'done');
  });
}

t.test('no rejection went unhandled', async (t) => t.strictSame(unhandled, []));
