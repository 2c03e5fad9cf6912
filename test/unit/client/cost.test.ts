/** What the client avoids doing for each lease, counted, and what must hold in spite of that. */
import { createHook } from 'node:async_hooks';
import os from 'node:os';
import t, { type Test } from 'tap';
import { elapsedMs, SystemClock } from '../../../src/client/time/clock.js';
import { matchExactly } from '../../repo/match-exactly.js';
import { settle } from './fake-clock.js';
import { advanced, connected, rejected } from './fixture.js';

const NAMES = Array.from({ length: 200 }, (_, at) => `job/${at}`);

/** A system clock whose three sources are moved by hand. */
function handClock(t: Test) {
  const now = { awakeMs: 100, wallMs: 1_700_000_000_000, uptimeMs: 9_000 };
  const uptimes = t.capture(os, 'uptime', () => now.uptimeMs / 1_000);
  t.capture(Date, 'now', () => Math.floor(now.wallMs));
  const clock = Object.assign(new SystemClock(), { nowMs: () => now.awakeMs });
  return { now, clock, uptimes };
}

t.test('the uptime is read at most once a millisecond', async (t) => {
  const { now, clock, uptimes } = handClock(t);
  for (let read = 0; read < 1_024; read += 1) {
    clock.read();
    now.awakeMs += 1 / 128;
    now.wallMs += 1 / 128;
  }
  t.equal(uptimes.calls.length, 8);
});

t.test('a suspend counts at the next read, wherever the wall clock is set to', async (t) => {
  const { now, clock } = handClock(t);
  for (const wallStepMs of [60_000, -3_600_000, 1]) {
    const before = clock.read();
    now.uptimeMs += 60_000;
    now.wallMs += wallStepMs;
    t.ok(elapsedMs(clock, before, clock.read()) >= 60_000, `wall clock moved by ${wallStepMs}`);
  }
});

t.test('a frozen wall clock hides a suspend for less than a millisecond', async (t) => {
  const { now, clock } = handClock(t);
  const before = clock.read();
  now.uptimeMs += 60_000;
  now.awakeMs += 1;
  t.ok(elapsedMs(clock, before, clock.read()) >= 60_000);
});

t.test('a step of the wall clock alone ages no lease', async (t) => {
  const { now, clock } = handClock(t);
  const before = clock.read();
  now.wallMs += 3_600_000;
  t.equal(elapsedMs(clock, before, clock.read()), 0);
});

t.test('a short lease costs no timer, no signal and one promise a call', async (t) => {
  const { clock, client } = await connected();
  await advanced(clock, client.acquire('opens the session'));
  const signals = t.intercept(AbortController.prototype, 'signal');
  const timersBefore = clock.timers;
  const types: string[] = [];
  const hook = createHook({ init: (_id, type) => void types.push(type) });
  const counted = <Value>(call: () => Promise<Value>[]) => {
    hook.enable();
    const results = call();
    hook.disable();
    return advanced(clock, Promise.all(results));
  };
  const leases = await counted(() => NAMES.map((name) => client.acquire(name)));
  t.ok(clock.timers <= timersBefore + 1, `${clock.timers - timersBefore} more timers`);
  await counted(() => leases.map((lease) => lease.release()));
  t.equal(types.filter((type) => type === 'PROMISE').length, 2 * NAMES.length);
  t.same(signals(), []);
  await advanced(clock, client.close());
  t.equal(clock.timers, 0);
});

t.test('a signal that is first read after the end has the right state', async (t) => {
  const { clock, client } = await connected();
  const lost = await advanced(clock, client.acquire('a', { ttlMs: 5_000 }));
  const released = await advanced(clock, client.acquire('b', { ttlMs: 5_000 }));
  await advanced(clock, released.release());
  clock.suspend(6_000);
  matchExactly(t, lost.signal, { aborted: true, reason: { code: 'LEASE_EXPIRED' } });
  t.equal(lost.signal, lost.signal);
  t.equal(released.signal.aborted, false);
  await advanced(clock, client.close());
});

t.test('an abort listener cannot enter the lock of the work that noticed the loss', async (t) => {
  const { clock, client } = await connected();
  const short = await advanced(clock, client.acquire('short', { ttlMs: 2_000 }));
  let entering: Promise<unknown> = Promise.resolve();
  short.signal.addEventListener('abort', () => {
    entering = client.acquire('long', { reentrant: true, waitMs: 0 });
  });
  const working = client.withLock('long', async () => {
    clock.suspend(3_000);
    t.equal(short.state, 'lost');
    await rejected(entering, 'LOCK_BUSY');
  });
  await advanced(clock, working);
  await advanced(clock, client.close());
});

t.test('withLock settles when the failed release cannot be added to the error', async (t) => {
  const { clock, client } = await connected();
  const failure = Object.assign(new Error('work failed'), { suppressed: Object.freeze([]) });
  const working = client.withLock('a', { ttlMs: 2_000 }, () => {
    clock.suspend(3_000);
    throw failure;
  });
  await t.rejects(advanced(clock, working), failure);
  await settle();
  await advanced(clock, client.close());
});
