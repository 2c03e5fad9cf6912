/**
 * The share of recent events that belong to the busiest locks and principals. It is computed at a
 * scrape, so it costs the hot path nothing, and it reveals no names.
 */
import { hashBytes } from '../../collections/hash-index.js';
import { HOT_EVENTS_MAX, HOT_RANKS_MAX } from '../limits.js';
import type { EventRing } from './event-ring.js';

/** Shares of the newest HOT_EVENTS_MAX events, 0 to 1, the greatest HOT_RANKS_MAX first. */
export interface HotSpots {
  readonly locks: readonly number[];
  readonly principals: readonly number[];
}

export function readHotSpots(events: EventRing): HotSpots {
  const locks: number[] = [];
  const principals: number[] = [];
  const first = Math.max(events.oldest, events.step(events.next, -HOT_EVENTS_MAX));
  for (let revision = first; revision < events.next; revision = events.step(revision, 1)) {
    const name = events.nameOf(revision);
    if (name.length > 0) locks.push(hashBytes(name, 0, name.length));
    principals.push(events.principalOf(revision));
  }
  return { locks: greatestShares(locks), principals: greatestShares(principals) };
}

function greatestShares(keys: readonly number[]): number[] {
  const counts = new Map<number, number>();
  for (const key of keys) counts.set(key, (counts.get(key) ?? 0) + 1);
  const ranked = [...counts.values()].sort((left, right) => right - left);
  return ranked.slice(0, HOT_RANKS_MAX).map((count) => count / keys.length);
}
