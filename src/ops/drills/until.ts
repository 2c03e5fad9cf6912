/** Polls for a condition. On timeout, the error names the condition. */
import { setTimeout as delay } from 'node:timers/promises';
import { messageOf } from '../../collections/error-message.js';
import { CliError } from '../terminal/exit-codes.js';

const POLL_MS = 20;
/** Generous: a drill may run beside the work of a busy machine. */
export const UNTIL_MS_DEFAULT = 30_000;

/** Thrown by `look` to end the wait, when the condition can no longer become true. */
export class Hopeless extends Error {
  override readonly name = 'Hopeless';
}

function causeSuffix(error: unknown): string {
  if (error === null) return '';
  return `: ${messageOf(error)}`;
}

/**
 * Calls `look` until it returns something other than null or false, and returns that. An error from
 * `look` means "not yet". Throws CliError DRILL_FAILED on timeout.
 */
export async function until<T>(
  what: string,
  look: () => T | null | false | Promise<T | null | false>,
  timeoutMs = UNTIL_MS_DEFAULT,
): Promise<T> {
  const startedMs = performance.now();
  let lastError: unknown = null;
  for (;;) {
    try {
      const found = await look();
      if (found !== null && found !== false) return found;
      lastError = null;
    } catch (error) {
      lastError = error;
    }
    const isLate = performance.now() - startedMs > timeoutMs;
    if (isLate || lastError instanceof Hopeless) {
      const waited = Math.round(performance.now() - startedMs);
      throw new CliError(
        'DRILL_FAILED',
        `waited ${waited} ms for ${what}${causeSuffix(lastError)}`,
      );
    }
    await delay(POLL_MS);
  }
}
