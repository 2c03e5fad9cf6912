/**
 * Virtual timers and a virtual `performance.now()` for code that also does real I/O.
 *
 * No deadline of the code under test passes until the test advances the clock, however slow the
 * machine is. Short timers stay real, so that `waitFor` can still poll for the I/O.
 */

import type { Test } from 'tap';

const REAL_BELOW_MS_DEFAULT = 50;

class VirtualTimer {
  constructor(
    readonly run: () => void,
    public dueMs: number,
    /** 0 for a timer that runs once. */
    readonly periodMs: number,
  ) {}

  ref(): this {
    return this;
  }

  unref(): this {
    return this;
  }

  refresh(): this {
    return this;
  }
}

export class VirtualTime {
  private nowMs = Math.ceil(performance.now());
  private readonly timers = new Set<VirtualTimer>();

  constructor(t: Test, realBelowMs: number) {
    const real = { setTimeout, setInterval, clearTimeout, clearInterval };
    const starter = (name: 'setTimeout' | 'setInterval') => {
      return (run: (...values: unknown[]) => void, ms = 0, ...values: unknown[]) => {
        if (ms < realBelowMs) return real[name](run, ms, ...values);
        const periodMs = name === 'setInterval' ? ms : 0;
        const timer = new VirtualTimer(() => run(...values), this.nowMs + ms, periodMs);
        this.timers.add(timer);
        return timer;
      };
    };
    const clear = (timer: VirtualTimer | NodeJS.Timeout | undefined): void => {
      if (timer instanceof VirtualTimer) this.timers.delete(timer);
      else real.clearTimeout(timer);
    };
    Object.assign(globalThis, {
      setTimeout: starter('setTimeout'),
      setInterval: starter('setInterval'),
      clearTimeout: clear,
      clearInterval: clear,
    });
    Object.defineProperty(performance, 'now', { value: () => this.nowMs, configurable: true });
    t.teardown(() => {
      Object.assign(globalThis, real);
      Reflect.deleteProperty(performance, 'now');
    });
  }

  /** Moves the clock by `ms` and runs the timers that become due, in order. */
  advance(ms: number): void {
    const untilMs = this.nowMs + ms;
    for (;;) {
      const [timer] = [...this.timers].sort((left, right) => left.dueMs - right.dueMs);
      if (timer === undefined || timer.dueMs > untilMs) break;
      this.nowMs = Math.max(this.nowMs, timer.dueMs);
      if (timer.periodMs === 0) this.timers.delete(timer);
      else timer.dueMs = this.nowMs + timer.periodMs;
      timer.run();
    }
    this.nowMs = untilMs;
  }

  /** Moves the clock and runs no timer, as in a stopped process. `advance` then runs each once. */
  stall(ms: number): void {
    this.nowMs += ms;
  }
}

const installed = new WeakMap<Test, VirtualTime>();

/**
 * Makes time virtual until `t` ends. A second call for the same test returns the same clock.
 * Timers of less than `realBelowMs`, and those of `node:timers/promises`, stay real.
 */
export function useVirtualTime(t: Test, realBelowMs = REAL_BELOW_MS_DEFAULT): VirtualTime {
  const time = installed.get(t) ?? new VirtualTime(t, realBelowMs);
  installed.set(t, time);
  return time;
}
