/**
 * Draws the ids of requests.
 *
 * Invariant: no id depends only on what the process had before the call. For example, a platform
 * restores two copies from one snapshot. Their generators are in the same state, so both would open
 * one session and get the same lease. The kernel's bytes and the clocks differ between them.
 */
import crypto from 'node:crypto';
import { closeSync, openSync, readSync } from 'node:fs';
import { performance } from 'node:perf_hooks';

const ID_BYTES = 16;
/** The kernel's bytes are read again once either clock has moved this far. */
const FRESH_MS = 1_000;
/** Windows has no such file, and Deno would ask the user for a permission. */
const HAS_DEVICE = process.platform !== 'win32' && !('Deno' in globalThis);

const ofKernel = new Uint8Array(ID_BYTES);
/** The wall clock and the monotonic clock: now, and when the kernel was last read. */
const [times, readAt] = [new Float64Array(2), new Float64Array(2).fill(Number.NaN)];
const ofTimes = new Uint8Array(times.buffer);

function readKernel(): void {
  readAt.set(times);
  try {
    const file = openSync('/dev/urandom', 'r');
    try {
      readSync(file, ofKernel);
    } finally {
      closeSync(file);
    }
  } catch {
    // In a sandbox without the device, only the clocks tell copies apart.
  }
}

/** 16 unguessable bytes. */
export function drawRequestId(): Uint8Array {
  times[0] = Date.now();
  times[1] = performance.now();
  const isFresh = times.every((now, at) => Math.abs(now - readAt[at]!) < FRESH_MS);
  if (HAS_DEVICE && !isFresh) readKernel();
  const id = new Uint8Array(crypto.randomBytes(ID_BYTES));
  for (let at = 0; at < ID_BYTES; at += 1) id[at]! ^= ofKernel[at]! ^ ofTimes[at]!;
  return id;
}
