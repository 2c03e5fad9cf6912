/**
 * The field `not_after` of the changes that can widen access.
 *
 * A request id protects against a repeat only while its result is stored. For example:
 *   1. A grant is sent, and the network holds it back.
 *   2. The caller sends it again on another connection, and it takes effect.
 *   3. An administrator revokes the role, and the result of the grant is forgotten.
 *   4. The first copy arrives. It looks new, and would grant the role again.
 *
 * Invariant: a change runs only before its `not_after`, and its result is kept at least until then.
 * So the copy of step 4 either finds the result or has expired. A command that can only take access
 * away lacks the field, because it is safer for it to run late than not at all.
 */
import { optional } from './define.js';
import type { Settings } from './settings.js';

export const FEATURE_LEVEL_NOT_AFTER = 11;

/**
 * A change may always expire this far ahead, because its caller may lack the right to read
 * `notAfterMsAhead`. This is replicated behaviour (I11).
 */
export const CHANGE_AHEAD_MS = 60_000;

/** How far ahead of cluster time the `not_after` of a change may be. */
export function changeAheadMs({ notAfterMsAhead }: Readonly<Settings>): number {
  return Math.max(notAfterMsAhead, CHANGE_AHEAD_MS);
}

export const NOT_AFTER = optional(
  'not_after',
  'uint',
  'cluster time from which the change is refused; it is not compared in a retry',
  {
    level: FEATURE_LEVEL_NOT_AFTER,
    range: (settings, nowMs) => [0, nowMs + changeAheadMs(settings)],
  },
);
