/** Describes the grace period after a restore, in the same words for every command. */

import { toggle } from '../ops/terminal/flag-rows.js';
import { formatDuration } from '../views/format.js';

export const TRUST_ESTIMATE = toggle(
  'trust-estimate',
  'confirm that no lease can be running that is longer than those in the backup',
);

export const SHORTEN_GRACE_HINT = 'holdfast admin shorten-grace shortens it';

export function describeGrace(msLeft: number): string {
  return `nothing is granted for another ${formatDuration(msLeft)}, the grace period of a restore`;
}
