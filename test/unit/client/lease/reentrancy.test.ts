/** A reentrant acquire has what it asks for, and only while its withLock runs. */
import t from 'tap';
import type { AcquireOptions } from '../../../../src/client/index.js';
import { Deferred } from '../../../../src/client/results.js';
import { CommandKind } from '../../../../src/schema/commands.js';
import { advanced, connected, rejected } from '../fixture.js';

const AGAIN = { reentrant: true };
const READ = { mode: 'shared', reentrant: true } as const;

async function converting() {
  const fixture = await connected();
  const { cluster } = fixture;
  let token = 500;
  cluster.interfere = ({ command }) => {
    if (command === CommandKind.Upgrade) token += 1;
    else if (command !== CommandKind.Downgrade) return undefined;
    return { reply: cluster.ok([token, token]) };
  };
  return fixture;
}

t.test('a context that outlives its withLock queues, even while the lease lives on', async (t) => {
  const { clock, cluster, client } = await connected();
  const [tick, finish] = [new Deferred<void>(), new Deferred<void>()];
  const started = await advanced(
    clock,
    client.withLock('cache', ({ token }) => ({
      token,
      inner: client.withLock('cache', AGAIN, async () => {
        await finish.promise;
        return client.withLock('cache', AGAIN, (lease) => lease.token);
      }),
      late: tick.promise.then(() => client.withLock('cache', AGAIN, (lease) => lease.token)),
    })),
  );
  tick.resolve();
  await clock.advance(100);
  t.equal(cluster.waits.length, 1);
  finish.resolve();
  t.equal(await advanced(clock, started.inner), started.token, 'running work still enters');
  t.ok((await advanced(clock, started.late)) > started.token);
  await advanced(clock, client.close());
});

t.test('a context that outlives an inner withLock enters through the outer one', async (t) => {
  const { clock, client } = await connected();
  const tick = new Deferred<void>();
  const working = client.withLock('a', async ({ token }) => {
    const late = () => tick.promise.then(() => client.withLock('a', AGAIN, (each) => each.token));
    const [entering] = await client.withLock('a', AGAIN, () => [late()]);
    tick.resolve();
    t.equal(await entering, token);
  });
  await advanced(clock, working);
  await advanced(clock, client.close());
});

t.test('of concurrent readers only the first upgrades', async (t) => {
  const { clock, client } = await converting();
  let counter = 0;
  const increment = (thinkMs: number) =>
    client.withLock('counter', READ, async (lease) => {
      const seen = counter;
      await new Promise((resolve) => clock.later(thinkMs, () => resolve(0)));
      await lease.upgrade();
      counter = seen + 1;
    });
  const working = client.withLock('counter', { mode: 'shared' }, async (outer) => {
    const [first, second, third] = [increment(10), increment(10), increment(500)];
    await Promise.all([first, rejected(second, 'LOCK_BUSY'), rejected(third, 'LOCK_BUSY')]);
    await increment(10);
    await outer.upgrade();
    await increment(10);
  });
  await advanced(clock, working);
  t.equal(counter, 3, 'one after the other, they all may');
  await advanced(clock, client.close());
});

t.test('a reader that enters beside a writer cannot upgrade after it', async (t) => {
  const { clock, client } = await converting();
  const working = client.withLock('a', { mode: 'shared' }, async () => {
    const writer = await client.acquire('a', READ);
    await writer.upgrade();
    await using reader = await client.acquire('a', READ);
    await writer.release();
    t.equal((await rejected(reader.upgrade(), 'LOCK_BUSY')).details.name, 'a');
  });
  await advanced(clock, working);
  await advanced(clock, client.close());
});

t.test('a branch that was overtaken does not write through a nested call', async (t) => {
  const { clock, client } = await converting();
  const upgrade = () => client.withLock('a', READ, (lease) => lease.upgrade());
  const working = client.withLock('a', { mode: 'shared' }, async () => {
    const first = client.withLock('a', READ, upgrade);
    await client.withLock('a', READ, async () => {
      await first;
      await rejected(upgrade(), 'LOCK_BUSY');
      await rejected(client.acquire('a', AGAIN), 'MODE_MISMATCH');
    });
    t.ok(await upgrade());
  });
  await advanced(clock, working);
  await advanced(clock, client.close());
});

t.test('a handle from an exclusive acquire does not block a nested upgrade', async (t) => {
  const { clock, client } = await converting();
  const working = client.withLock('a', async () => {
    await using _again = await client.acquire('a', AGAIN);
    t.ok(await client.withLock('a', READ, (lease) => lease.upgrade()));
  });
  await advanced(clock, working);
  await advanced(clock, client.close());
});

t.test('a reader that tries again at once lets the writer finish and downgrade', async (t) => {
  const { clock, client } = await converting();
  let [counter, tries] = [0, 0];
  const increment = async (): Promise<void> => {
    tries += 1;
    if (tries > 1_000) throw new Error('no timer has run');
    await client
      .withLock('a', READ, async (lease) => {
        const seen = counter;
        await lease.upgrade();
        await new Promise((resolve) => clock.later(50, () => resolve(0)));
        counter = seen + 1;
        await lease.downgrade();
      })
      .catch((error) => (error.code === 'LOCK_BUSY' ? increment() : Promise.reject(error)));
  };
  await advanced(
    clock,
    client.withLock('a', READ, () => Promise.all([increment(), increment()])),
  );
  t.equal(counter, 2);
  await advanced(clock, client.close());
});

t.test('no handle downgrades under the upgrade of another', async (t) => {
  const { clock, client } = await converting();
  const working = client.withLock('a', { mode: 'shared' }, async (outer) => {
    await using inner = await client.acquire('a', READ);
    const upgrading = inner.upgrade();
    await rejected(outer.downgrade(), 'BAD_REQUEST');
    await upgrading;
    t.equal(inner.mode, 'exclusive');
  });
  await advanced(clock, working);
  await advanced(clock, client.close());
});

t.test('a reentrant acquire has its options and conditions, or is refused', async (t) => {
  const { clock, cluster, client } = await connected();
  const grant = cluster.grant.bind(cluster);
  cluster.grant = (name, session, ttlMs) => {
    const reply = grant(name, session, ttlMs);
    return name === 'timed' ? { ...reply, fields: [...reply.fields, 9_000, 0] } : reply;
  };
  const keptOptions = { holdMsMin: 1_000, holdMsMax: 9_000, lockDelayMs: 2_000 };
  const enter = (name: string, options: AcquireOptions) =>
    client.withLock(name, { ...AGAIN, ...options }, () => 'ok').catch((error) => error.code);
  const timed = client.withLock('timed', keptOptions, async ({ revision }) => {
    const cases: [AcquireOptions, string][] = [
      [keptOptions, 'ok'],
      [{ holdMsMin: 1, holdMsMax: 10_000, lockDelayMs: 1 }, 'ok'],
      [{ holdMsMin: 1_001 }, 'MODE_MISMATCH'],
      [{ holdMsMax: 8_999 }, 'MODE_MISMATCH'],
      [{ lockDelayMs: 2_001 }, 'MODE_MISMATCH'],
      [{ expectedRevision: revision }, 'ok'],
      [{ expectedRevision: revision - 1 }, 'CONFLICT'],
      [{ session: null, notAfterMs: cluster.time + 1_000 }, 'ok'],
      [{ session: null, notAfterMs: cluster.time - 1_000 }, 'DEADLINE_PASSED'],
      [{ signal: AbortSignal.abort() }, 'CANCELLED'],
    ];
    for (const [options, code] of cases) t.equal(await enter('timed', options), code);
  });
  await advanced(clock, timed);
  const shared = client.withLock('read', READ, async ({ revision }) => {
    t.equal(await enter('read', { ...READ, holdMsMax: 500 }), 'MODE_MISMATCH');
    t.equal(await enter('read', { ...READ, expectedRevision: revision }), 'BAD_REQUEST');
  });
  await advanced(clock, shared);
  await advanced(clock, client.close());
});
