/**
 * Retries transient failures of object store requests, with exponential backoff and full jitter. A
 * timeout is not retried, so that the caller's time limit holds. Only an ObjectStoreError is
 * retried; a store with other errors has its own policy.
 */
import { setTimeout as delay } from 'node:timers/promises';
import { isTimeout, ObjectStoreError } from './store-error.js';

/** Attempts to read or replace a head that others replace too, and the first pause between them. */
export const HEAD_ATTEMPTS_MAX = 24;
export const HEAD_PAUSE_MS = 5;
const TRIES_MAX = 6;
const FIRST_PAUSE_MS = 40;
const PAUSE_MS_MAX = 500;

/** Sleeps for a random time of up to `firstMs × 2^attempt`, and at most half a second. */
export async function backOff(attempt: number, firstMs: number): Promise<void> {
  await delay(Math.random() * Math.min(PAUSE_MS_MAX, firstMs * 2 ** attempt));
}

/** Calls `request` until it succeeds, fails permanently, or has failed six times. */
export async function withRetries<T>(request: () => Promise<T>): Promise<T> {
  for (let attempt = 0; ; attempt += 1) {
    try {
      return await request();
    } catch (error) {
      const isTransient = error instanceof ObjectStoreError && error.retryable && !isTimeout(error);
      if (!isTransient || attempt + 1 === TRIES_MAX) throw error;
    }
    await backOff(attempt, FIRST_PAUSE_MS);
  }
}
