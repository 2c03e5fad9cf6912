/** Describes the grace period after a restore, in the same words for every command. */
import { formatDuration } from '../ops/terminal/duration.js';

export const SHORTEN_GRACE_HINT = 'holdfast admin shorten-grace shortens it';

export function describeGrace(msLeft: number): string {
  return `nothing is granted for another ${formatDuration(msLeft)}, the grace period of a restore`;
}
