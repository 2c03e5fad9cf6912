/** A close frees no lock whose work has not returned. */
import t from 'tap';
import type { Client } from '../../../../src/client/client.js';
import { type ConnectOptions, connectWith } from '../../../../src/client/connect.js';
import type { Lease } from '../../../../src/client/lease/lease.js';
import type { AcquireOptions } from '../../../../src/client/options.js';
import { Deferred } from '../../../../src/client/results.js';
import { advanced, watchRejections } from '../fixture.js';
import { sharded } from '../shards/lone-shards.js';

const unhandled = watchRejections();

async function site(options: Partial<ConnectOptions> = {}, replyMs = 0) {
  const world = await sharded();
  const { clock, network, main, run, client: rival } = world;
  const warnings: string[] = [];
  const slowDial: typeof network.dial = (address, handlers, ...rest) => {
    const onBytes = (bytes: Uint8Array) => {
      const copy = Buffer.from(bytes);
      clock.later(replyMs, () => handlers.onBytes(copy));
    };
    return network.dial(
      address,
      new Proxy(handlers, {
        get: (own, key) => (key === 'onBytes' ? onBytes : Reflect.get(own, key)?.bind(own)),
      }),
      ...rest,
    );
  };
  const dial = replyMs > 0 ? slowDial : network.dial;
  const environment = { clock, dial, warn: (text: string) => warnings.push(text) };
  const client = await run(connectWith({ endpoints: main.address, ...options }, environment));
  const isTaken = async (name: string) => (await run(rival.get(name))).holder !== null;
  /** Starts work that ignores its signal. */
  const start = async (name: string, terms: AcquireOptions = {}, own: Client = client) => {
    const [began, end] = [new Deferred<Lease>(), new Deferred<string>()];
    const result = own.withLock(name, terms, (lease) => {
      began.resolve(lease);
      return end.promise;
    });
    return { lease: await run(began.promise), result, end: () => end.resolve('done') };
  };
  return { ...world, client, rival, warnings, isTaken, start };
}

const KINDS: Record<string, AcquireOptions> = {
  'the shared session': {},
  'no session': { session: null },
  'a session of its own': { detachable: true },
};

for (const [kind, terms] of Object.entries(KINDS)) {
  t.test(`work in ${kind} that outlasts the close keeps its lock until it returns`, async (t) => {
    const { client, rival, clock, network, run, fails, warnings, isTaken, start } = await site();
    const works = [await start('x', { ...terms, lockDelayMs: 9_000 }), await start('a/1', terms)];
    await run(client.acquire('plain', terms));
    const waiting = client.acquire('x', { ...terms, waitMs: 60_000 });
    await clock.advance(100);
    const beganMs = clock.nowMs();
    await run(client.close({ releaseAll: true }));
    t.ok(clock.nowMs() - beganMs <= 2_050, 'the close is bounded');
    await fails(waiting, 'SHUTTING_DOWN');
    t.equal((await run(rival.get('x'))).waiters, 0);
    t.strictSame(await Promise.all(['x', 'a/1', 'plain'].map(isTaken)), [true, true, false]);
    t.ok(works.every(({ lease }) => lease.signal.aborted && lease.state === 'released'));
    t.match(warnings.join(), /"x".*has outlasted a close/);
    for (const { end, result, lease } of works) {
      end();
      t.equal((await fails(result, lease.signal.reason.code)).details.value, 'done');
      t.equal(await isTaken(lease.name), false);
    }
    t.equal((await run(rival.get('x'))).delay, 'lock_delay');
    await run(rival.close());
    await clock.advance(100);
    t.strictSame([clock.timers, network.wires.size], [0, 0], 'nothing is left');
  });

  t.test(`a lease in ${kind} is renewed while the close waits, and then expires`, async (t) => {
    const { client, clock, run, isTaken, start } = await site();
    await start('x', { ...terms, ttlMs: 1_000 });
    await run(client.close());
    t.equal(await isTaken('x'), true);
    await clock.advance(1_100);
    t.equal(await isTaken('x'), false);
  });

  t.test(`the close ends as soon as told work in ${kind} has returned`, async (t) => {
    const { client, clock, run, warnings, isTaken, start } = await site();
    const { lease, end } = await start('x', terms);
    lease.signal.addEventListener('abort', () => clock.later(300, end));
    const beganMs = clock.nowMs();
    await run(client.close());
    t.ok(clock.nowMs() - beganMs < 400);
    t.strictSame([await isTaken('x'), warnings], [false, []]);
  });
}

type Take = (client: Client) => Promise<{ signal: AbortSignal } & AsyncDisposable>;
const PLAIN: Record<string, Take> = {
  acquire: (client) => client.acquire('x'),
  'acquire without a session': (client) => client.acquire('x', { session: null }),
  'a detachable acquire': (client) => client.acquire('x', { detachable: true }),
  acquireAll: (client) => client.acquireAll(['x', 'y']),
  acquireInOrder: (client) => client.acquireInOrder(['a/1', 'x']),
  elect: (client) => client.elect('x', 'value'),
  resume: async (client) =>
    client.resume(await (await client.acquire('x', { detachable: true })).detach()),
  takeOverSession: async (client) => {
    const session = await client.openSession();
    await client.acquire('x', { session });
    return (await client.takeOverSession(session.detach())).leases[0]!;
  },
  'a reentrant acquire': (client) =>
    client.withLock('x', () => client.acquire('x', { reentrant: true })),
};

for (const [kind, take] of Object.entries(PLAIN)) {
  t.test(`a close keeps the lease of ${kind} until its release`, async (t) => {
    const { client, run, warnings, isTaken } = await site();
    const held = await run(take(client));
    await run(client.close());
    t.strictSame([await isTaken('x'), held.signal.aborted], [true, true]);
    t.match(warnings.join(), /"x".*releaseAll/);
    await run(Promise.resolve(held[Symbol.asyncDispose]()));
    t.equal(await isTaken('x'), false);
  });

  t.test(`releaseAll frees the lease of ${kind}, also in a later close`, async (t) => {
    for (const earlier of ['none', 'under way', 'done']) {
      const { client, clock, run, isTaken } = await site();
      await run(take(client));
      if (earlier !== 'none') void client.close();
      await clock.advance(earlier === 'done' ? 3_000 : 100);
      const beganMs = clock.nowMs();
      await run(client.close({ releaseAll: true }));
      t.ok(clock.nowMs() - beganMs < 500, earlier);
      t.equal(await isTaken('x'), false, earlier);
    }
  });
}

t.test('a lease that nobody releases after a close expires', async (t) => {
  const { client, clock, run, isTaken } = await site();
  await run(client.acquire('x', { ttlMs: 1_000 }));
  await run(client.close());
  t.equal(await isTaken('x'), true);
  await clock.advance(1_100);
  t.equal(await isTaken('x'), false);
});

t.test('the end of a block frees no lease that a plain handle shares', async (t) => {
  const { client, run, fails, isTaken } = await site();
  let inner: Lease | undefined;
  const result = client.withLock('x', async () => {
    inner = await client.acquire('x', { reentrant: true });
    await client.close();
  });
  await fails(result, 'LEASE_EXPIRED');
  t.equal(await isTaken('x'), true);
  await run(inner!.release());
  t.equal(await isTaken('x'), false);
});

for (const isAfter of [false, true]) {
  t.test(`session.close() is a release ${isAfter ? 'after' : 'before'} the close`, async (t) => {
    const { client, run, isTaken, start } = await site();
    const session = await run(client.openSession());
    await run(client.acquire('x', { session }));
    await start('y', { session });
    if (isAfter) await run(client.close());
    await run(session.close());
    t.strictSame([await isTaken('x'), await isTaken('y')], [false, true]);
  });
}

t.test('a close frees the locks of an unfinished acquireInOrder', async (t) => {
  const { client, rival, clock, run, fails, isTaken } = await site();
  await run(rival.acquire('y'));
  const both = client.acquireInOrder(['x', 'y']);
  await clock.advance(100);
  await run(client.close());
  await fails(both, 'SHUTTING_DOWN');
  t.equal(await isTaken('x'), false);
});

t.test(
  'a close just after the grant keeps the lock only if the program gets the lease',
  async (t) => {
    for (const [kind, take] of Object.entries(PLAIN)) {
      let left = kind === 'resume' || kind === 'takeOverSession' ? 2 : 1;
      const { client, run, isTaken } = await site({
        onActivity: ({ kind }) => void (kind === 'acquired' && --left === 0 && client.close()),
      });
      const hasGot = await run(take(client).then(Boolean, () => false));
      await run(client.close());
      t.equal(await isTaken('x'), hasGot, kind);
    }
  },
);

t.test('a bad releaseAll is refused, and leaves the client open', async (t) => {
  const { client, run, fails } = await site();
  const { message } = await fails(client.close({ releaseAll: 'yes' as never }), 'BAD_REQUEST');
  t.match(message, /releaseAll is "yes"/);
  t.ok(await run(client.acquire('x')));
});

t.test('a drain refuses acquires, and lets holders finish without being told', async (t) => {
  const { client, rival, clock, run, fails, isTaken, start } = await site({
    drainTimeoutMs: 60_000,
  });
  const { lease, end, result } = await start('x', { ttlMs: 1_000 });
  const plain = await run(client.acquire('a/1'));
  const waiting = client.acquire('x', { waitMs: Number.POSITIVE_INFINITY });
  await clock.advance(100);
  let isClosed = false;
  const closing = client.close().then(() => {
    isClosed = true;
  });
  await fails(waiting, 'SHUTTING_DOWN');
  await fails(client.acquire('other'), 'SHUTTING_DOWN');
  await fails(client.openSession(), 'SHUTTING_DOWN');
  await clock.advance(10_000);
  t.strictSame([lease.state, (await run(rival.get('x'))).waiters], ['held', 0]);
  await run(lease.renew());
  end();
  t.equal(await run(result), 'done');
  await clock.advance(1_000);
  t.equal(isClosed, false, 'a plain lease counts as a holder');
  await run(plain.release());
  await advanced(clock, closing, 100);
  t.equal(await isTaken('x'), false);
});

t.test('work is told when the drain is over', async (t) => {
  const { client, clock, run, isTaken, start } = await site({ drainTimeoutMs: 5_000 });
  const { lease } = await start('x');
  const closing = client.close();
  await clock.advance(4_900);
  t.equal(lease.signal.aborted, false);
  await clock.advance(200);
  t.equal(lease.signal.aborted, true);
  await run(closing);
  t.equal(await isTaken('x'), true);
});

for (const isFirst of [true, false]) {
  t.test(`a close that the work ${isFirst ? 'begins' : 'repeats'} is bounded`, async (t) => {
    const { client, clock, fails, isTaken } = await site({ drainTimeoutMs: 3_000 });
    const [began, beganMs] = [new Deferred<void>(), clock.nowMs()];
    if (!isFirst) void began.promise.then(() => client.close());
    const result = client.withLock('x', { ttlMs: 1_000 }, async () => {
      began.resolve();
      await new Promise<void>((resolve) => clock.later(50, resolve));
      await client.close();
    });
    await clock.advance(4_900);
    t.equal(await isTaken('x'), true);
    await fails(result, 'LEASE_EXPIRED');
    t.ok(clock.nowMs() - beganMs < 5_500);
    t.equal(await isTaken('x'), false);
  });
}

t.test('a handler that the work has registered drains that work too', async (t) => {
  const { client, clock, run } = await site({ drainTimeoutMs: 20_000 });
  const signalled = new Deferred<void>();
  let closing: Promise<void> | undefined;
  const result = client.withLock('x', { ttlMs: 1_000 }, async ({ signal }) => {
    closing = signalled.promise.then(() => client.close());
    await new Promise<void>((resolve) => clock.later(5_000, resolve));
    return signal.aborted;
  });
  await clock.advance(100);
  signalled.resolve();
  t.equal(await advanced(clock, result), false);
  await run(closing!);
});

t.test('a close does not free working locks through a repeat of their acquire', async (t) => {
  const { client, run, isTaken, start } = await site();
  const terms = { session: null, requestId: 'repeated-request' };
  const { lease } = await start('x', terms);
  t.equal((await run(client.acquire('x', terms))).token, lease.token);
  await run(client.close());
  t.equal(await isTaken('x'), true);
});

t.test('nor through a repeat that has no answer yet', async (t) => {
  const { client, run, fails, isTaken, start, clock } = await site({}, 20);
  const terms = { session: null, requestId: 'repeated-request' };
  const { end, result } = await start('x', terms);
  const repeat = client.acquire('x', terms);
  await clock.advance(10);
  await run(client.close());
  await fails(repeat, 'SHUTTING_DOWN');
  t.equal(await isTaken('x'), true);
  end();
  await fails(result, 'SHUTTING_DOWN');
  t.equal(await isTaken('x'), false);
});

t.test('work never starts under a lock that a close has freed', async (t) => {
  let hasRun = false;
  const { client, fails } = await site({
    onActivity: ({ kind }) => void (kind === 'acquired' && client.close()),
  });
  const result = client.withLock('x', () => {
    hasRun = true;
  });
  await fails(result, 'SHUTTING_DOWN');
  t.equal(hasRun, false);
});

t.test('the close of a session keeps the lock of its work, which cannot enter anew', async (t) => {
  const { client, run, fails, isTaken } = await site();
  const session = await run(client.openSession());
  const [closed, end] = [new Deferred<void>(), new Deferred<void>()];
  const result = client.withLock('x', { session }, async () => {
    await session.close();
    await client
      .withLock('x', { reentrant: true, waitMs: 60_000 }, () => t.fail('a new lease'))
      .catch(({ code }) => t.equal(code, 'LEASE_EXPIRED'));
    closed.resolve();
    await end.promise;
  });
  await run(closed.promise);
  t.equal(await isTaken('x'), true);
  end.resolve();
  await fails(result, 'LEASE_EXPIRED');
  t.equal(await isTaken('x'), false);
});

t.test('a session that is lost in one shard frees no lock in another', async (t) => {
  const { client, rival, a, network, clock, run, fails, isTaken, start } = await site();
  const session = await run(client.openSession({ ttlMs: 9_000 }));
  await run(client.acquire('a/1', { session }));
  const { lease, end, result } = await start('x', { session });
  const plain = await run(client.acquire('y', { session }));
  void client.acquire('x', { session, waitMs: 60_000 });
  network.blackHole(a.address);
  await clock.until(() => lease.signal.aborted, 10_000);
  await clock.advance(100);
  t.strictSame([await isTaken('x'), await isTaken('y'), plain.state], [true, true, 'lost']);
  t.equal((await run(rival.get('x'))).waiters, 0);
  end();
  await fails(result, 'LEASE_EXPIRED');
  await clock.advance(100);
  t.strictSame([await isTaken('x'), await isTaken('y')], [false, true]);
  await clock.advance(9_000);
  t.equal(await isTaken('y'), false);
});

t.test('a late release gives up on a cluster that is down, and leaves nothing', async (t) => {
  const { client, rival, main, network, clock, run, fails, start } = await site();
  const { end, result } = await start('x');
  await run(Promise.all([client.close(), rival.close()]));
  network.down.add(main.address);
  end();
  await fails(result, 'LEASE_EXPIRED');
  await clock.advance(100);
  t.strictSame([clock.timers, network.wires.size], [0, 0]);
});

t.test('a bad drain is refused', async (t) => {
  const { connect, fails } = await site();
  for (const drainTimeoutMs of [-1, Number.NaN, Number.POSITIVE_INFINITY, '5', null] as number[]) {
    const { message } = await fails(connect({ drainTimeoutMs }), 'BAD_REQUEST');
    t.match(message, /drainTimeoutMs is .*, wanted 0 to 86400000/);
  }
});

t.test('no rejection went unhandled', async (t) => t.strictSame(unhandled, []));
