/**
 * Elapsed time from CLOCK_MONOTONIC, through `performance.now`. Unlike the wall clock it is never
 * stepped (I8). It does not advance during suspend.
 */
import { performance } from 'node:perf_hooks';
import { US_PER_MS } from '../collections/units.js';
import type { ClockPort } from '../replica/ports.js';

export class MonotonicClock implements ClockPort {
  nowUs(): number {
    return performance.now() * US_PER_MS;
  }
}
