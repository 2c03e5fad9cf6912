/** Describes how a lock is used: its mode, holders, permits and delay, as text and as JSON. */

import type { LockSummary } from '../client/row-views.js';
import { LISTED_LOCK } from '../schema/rows/lock-rows.js';
import type { Json } from '../views/event-json.js';
import { formatDuration } from '../views/format.js';
import type { OptionsJson } from '../views/json-types.js';
import { optionsText } from '../views/options-text.js';
import { viewJson } from '../views/row-json.js';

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
export function describeOptions(options: OptionsJson): string {
  const { hold_ms_min: holdMsMin, hold_ms_max: holdMsMax, lock_delay_ms: lockDelayMs } = options;
  const parts = [
    optionsText(options),
    holdMsMin && `at least ${formatDuration(holdMsMin)}`,
    holdMsMax && `at most ${formatDuration(holdMsMax)}`,
    lockDelayMs && `lock delay ${formatDuration(lockDelayMs)}`,
    options.ask_yield && 'asks to yield',
    options.best_effort && 'best-effort',
  ];
  return parts.filter(Boolean).join(', ');
}

/** A lock's JSON as in HTTP, but without `fencing`, and with `revision` for `last_revision`. */
export function shownLockJson(lock: LockSummary): Json {
  const json: Json = viewJson(LISTED_LOCK, lock, lock.clusterTimeMs);
  const { name, last_revision: revision, fencing: _fencing, ...rest } = json;
  return { name, revision, ...rest };
}
