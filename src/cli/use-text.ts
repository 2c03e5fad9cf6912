/** Describes how a lock is used: its mode, holders, permits and delay, as text and as JSON. */
import type { LockSummary } from '../client/lock-view.js';
import { optionsJsonOf, type TermsView } from '../client/terms.js';
import { formatDuration } from '../ops/terminal/duration.js';
import { optionsText } from '../views/terms-json.js';

/** `shared, 3 holders` or `7 of 10 permits taken, 2 holders`; '' for an exclusive lock. */
export function describeUse({ mode, holderCount, capacity, permitsTaken }: LockSummary): string {
  const holders = `${holderCount} ${holderCount === 1 ? 'holder' : 'holders'}`;
  if (capacity !== undefined) return `${permitsTaken} of ${capacity} permits taken, ${holders}`;
  return mode === 'shared' ? `shared, ${holders}` : '';
}

/** `delayed for 4s by a minimum hold`; '' without a delay. */
export function describeDelay({ delay, unavailableUntilMs, clusterTimeMs }: LockSummary): string {
  if (unavailableUntilMs === undefined) return '';
  const why = delay === 'lock_delay' ? 'a lock delay' : 'a minimum hold';
  return `delayed for ${formatDuration(unavailableUntilMs - clusterTimeMs)} by ${why}`;
}

/** `shared, owner "job-7", at most 1h`; '' for an ordinary exclusive lease or wait. */
export function describeOptions(options: TermsView): string {
  const { holdMsMin, holdMsMax, lockDelayMs } = options;
  const parts = [
    optionsText(optionsJsonOf(options)),
    holdMsMin && `at least ${formatDuration(holdMsMin)}`,
    holdMsMax && `at most ${formatDuration(holdMsMax)}`,
    lockDelayMs && `lock delay ${formatDuration(lockDelayMs)}`,
    options.askYield && 'asks to yield',
    options.bestEffort && 'best-effort',
  ];
  return parts.filter(Boolean).join(', ');
}

/** The members that a lock's JSON has beside its holder. Those that do not apply are undefined. */
export function useJson(lock: LockSummary): Record<string, unknown> {
  return {
    mode: lock.mode,
    holder_count: lock.holderCount,
    capacity: lock.capacity,
    permits_taken: lock.permitsTaken,
    delay: lock.delay,
    unavailable_until: lock.unavailableUntilMs,
    yield_requested: lock.yieldRequested,
  };
}
