/** The system clock where the uptime counts whole seconds, as in Bun and Deno. */
import os from 'node:os';
import { performance } from 'node:perf_hooks';
import t, { type Test } from 'tap';
import { elapsedMs, SystemClock, UPTIME_QUANTUM_MS } from '../../../src/client/time/clock.js';

/** Elsewhere the uptime's step is a second anyway, and the clock allows for that. */
const ON_LINUX = { skip: UPTIME_QUANTUM_MS === 1_000 };

function machine(t: Test, round: (seconds: number) => number) {
  const time = { awakeMs: 0, suspendedMs: 0, wallStepMs: 0, stallMs: 0 };
  t.capture(performance, 'now', () => time.awakeMs);
  t.capture(Date, 'now', () => Math.floor(time.awakeMs + time.suspendedMs + time.wallStepMs));
  t.capture(os, 'uptime', () => {
    time.awakeMs += time.stallMs;
    return round((77_300 + time.awakeMs + time.suspendedMs) / 1_000);
  });
  const clock = new SystemClock();
  /** The time beyond the monotonic clock's that is counted across `event` and the next `ms`. */
  const extraMs = (ms: number, event: () => unknown = () => undefined): number => {
    const from = clock.read();
    event();
    time.awakeMs += ms;
    const to = clock.read();
    return Math.round(elapsedMs(clock, from, to) - (to.awakeMs - from.awakeMs));
  };
  return { time, extraMs };
}

for (const round of [Math.floor, Math.ceil]) {
  t.test(`a step of the uptime is no suspend (${round.name})`, ON_LINUX, async (t) => {
    const { time, extraMs } = machine(t, round);
    const extras = new Set<number>();
    for (let turn = 0; turn < 300; turn += 1) extras.add(extraMs(17.3));
    for (time.stallMs of [1_500, 0, 900, 0]) extras.add(extraMs(20));
    extras.add(extraMs(20, () => (time.wallStepMs -= 60_000)));
    t.strictSame([...extras], [0]);
  });

  t.test(`a suspend counts in full, however short (${round.name})`, ON_LINUX, async (t) => {
    const { time, extraMs } = machine(t, round);
    const errors: number[] = [];
    for (let turn = 0; turn < 10; turn += 1) {
      for (const ms of [30, 400, 999, 1_001, 1_900, 3_600_000]) {
        errors.push(extraMs(37, () => (time.suspendedMs += ms)) - ms);
      }
    }
    t.strictSame([...new Set(errors)], [UPTIME_QUANTUM_MS]);
  });

  t.test(`the uptime bounds a wall clock that is wrong (${round.name})`, ON_LINUX, async (t) => {
    const { time, extraMs } = machine(t, round);
    const hidden = extraMs(20, () => {
      time.suspendedMs += 5_000;
      time.wallStepMs -= 5_000;
    });
    t.ok(hidden >= 5_000 && hidden <= 7_010, `a suspend that it misses counts ${hidden} ms`);
    const stepped = extraMs(20, () => (time.wallStepMs += 3_600_000));
    t.equal(stepped, 0, 'a step of an hour is no suspend');
  });
}
