/** When the disk scrub first runs, and when it yields to the node's own work. */

import { READY_AGE_MS_MAX } from '../../gateway/limits.js';
import { MEMBERS_MAX } from '../../limits.js';
import type { Replica } from '../../replica/replica.js';
import {
  SCRUB_BEHIND_ENTRIES,
  SCRUB_BEHIND_MS,
  SCRUB_STAGGER_MS,
  SCRUB_START_MS,
} from '../limits.js';

/** Staggered by node id, so that a majority does not seal a segment at the same time. */
export function firstScrubDelayMs(nodeId: number): number {
  return SCRUB_START_MS + ((nodeId - 1) % MEMBERS_MAX) * SCRUB_STAGGER_MS;
}

/** True while the node has lost its leader, or lags in commit or apply. */
export function isNodeBehind(replica: Replica): boolean {
  const { isServing, leaderId, ageMs } = replica.health();
  if (!isServing && (leaderId === 0 || ageMs > READY_AGE_MS_MAX)) return true;
  if (replica.pendingAgeMs > SCRUB_BEHIND_MS) return true;
  const { commitIndex, appliedIndex } = replica.summary();
  return commitIndex - appliedIndex > SCRUB_BEHIND_ENTRIES;
}
