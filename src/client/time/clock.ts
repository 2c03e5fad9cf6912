/**
 * The client's only source of time and randomness. A lease must age while the machine is suspended,
 * so elapsed time is the greater of the monotonic clock and the uptime. The wall clock only tells
 * when the uptime must be read again, and refines an uptime in whole seconds.
 */
import os from 'node:os';
import { performance } from 'node:perf_hooks';
import timers from 'node:timers';
import { drawRequestId } from './request-ids.js';
import { WholeSeconds } from './whole-seconds.js';

// A cluster runs in real time, so a test framework's fake timers must not reach the client. They
// replace the globals, `process.hrtime` and `process.nextTick`, but not these.
const { clearImmediate, clearTimeout, setImmediate, setTimeout } = timers;

/** CLOCK_MONOTONIC in ms. */
export function monotonicMs(): number {
  return performance.now();
}

/** Calls `callback` once, after the callbacks and promises of this turn of the event loop. */
export function atEndOfTurn(callback: () => void): void {
  let isDone = false;
  const once = (): void => {
    if (isDone) return;
    isDone = true;
    clearImmediate(fallback);
    callback();
  };
  const fallback = setImmediate(once);
  process.nextTick(once);
}

/** One reading of both counters. Only differences between two readings mean anything. */
export interface Instant {
  /** CLOCK_MONOTONIC in ms: fine, but it stands still while the machine is suspended. */
  readonly awakeMs: number;
  /** Time since boot in ms, suspend included, as coarse as uptimeQuantumMs. */
  readonly uptimeMs: number;
}

/** A timer that was started; cancel() after it fired does nothing. */
export interface Timer {
  cancel(): void;
}

/** Time and randomness. SystemClock is the real implementation. */
export interface Clock {
  /** Step of the uptime counter in ms. */
  readonly uptimeQuantumMs: number;
  /** Reads both counters. */
  read(): Instant;
  /** The awake counter alone, in ms: for everything but safe deadlines. */
  nowMs(): number;
  /** Calls `onTime` once, not before `afterMs` (0 … TIMER_MS_MAX), possibly much later. */
  startTimer(afterMs: number, onTime: () => void): Timer;
  /** A number from 0 to below 1. */
  random(): number;
  /** 16 unguessable bytes. */
  randomId(): Uint8Array;
}

/**
 * The time that has passed, suspend included, given how far each counter has advanced. If the
 * uptime is ahead by more than its own step, the machine was suspended. A step is then added, so
 * that rounding never makes a lease look younger than it is.
 */
export function elapsedWithSuspend(awake: number, uptime: number, quantum: number): number {
  return uptime > awake + quantum ? uptime + quantum : awake;
}

/** Milliseconds from one reading to a later one, suspend included. */
export function elapsedMs({ uptimeQuantumMs }: Clock, from: Instant, to: Instant): number {
  const awakeMs = to.awakeMs - from.awakeMs;
  return elapsedWithSuspend(awakeMs, to.uptimeMs - from.uptimeMs, uptimeQuantumMs);
}

/** Node reads /proc/uptime on Linux (steps of 10 ms); elsewhere the kernel gives seconds. */
export const UPTIME_QUANTUM_MS: number = process.platform === 'linux' ? 10 : 1_000;

class SystemTimer implements Timer {
  constructor(private readonly handle: NodeJS.Timeout) {}

  cancel(): void {
    clearTimeout(this.handle);
  }
}

/** The clock of this machine. Its timers keep the process alive. */
export class SystemClock implements Clock {
  readonly uptimeQuantumMs = UPTIME_QUANTUM_MS;
  /** The wall clock and the monotonic clock when the uptime was last read, and its lead then. */
  #wallMs = Number.NaN;
  #readAtMs = 0;
  #leadMs = 0;
  /** True once the uptime is known to have the steps of `uptimeQuantumMs`. */
  #isStepKnown = UPTIME_QUANTUM_MS === 1_000;
  #wholeSeconds: WholeSeconds | undefined;

  /**
   * The uptime costs three system calls. A suspend moves the wall clock too, so the last reading is
   * reused while that clock shows the same millisecond, and for at most 1 ms in case it is faked.
   */
  read(): Instant {
    const awakeMs = this.nowMs();
    const wallMs = Date.now();
    if (wallMs !== this.#wallMs || awakeMs - this.#readAtMs >= 1) {
      this.#wallMs = wallMs;
      this.#readAtMs = awakeMs;
      this.#leadMs = this.#readLeadMs(awakeMs, wallMs);
    }
    return { awakeMs, uptimeMs: awakeMs + this.#leadMs };
  }

  #readLeadMs(beforeMs: number, wallMs: number): number {
    const seconds = os.uptime();
    const uptimeMs = seconds * 1_000;
    this.#isStepKnown ||= !Number.isInteger(seconds);
    if (this.#isStepKnown) return uptimeMs - beforeMs;
    const reading = { beforeMs, uptimeMs, wallMs, afterMs: this.nowMs() };
    this.#wholeSeconds ??= new WholeSeconds(reading);
    return this.#wholeSeconds.leadMs(reading);
  }

  nowMs(): number {
    return monotonicMs();
  }

  startTimer(afterMs: number, onTime: () => void): Timer {
    return new SystemTimer(setTimeout(onTime, afterMs));
  }

  random(): number {
    return Math.random();
  }

  randomId(): Uint8Array {
    return drawRequestId();
  }
}
