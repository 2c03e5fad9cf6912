/** The present for reads that show how long ago something happened. */
import { US_PER_MS } from '../../collections/units.js';
import type { ReadContext } from './context.js';

/**
 * Cluster time advances only with entries, and a cluster without deadlines writes none. This adds
 * the time since the last one. No lease or wait exists then, so no deadline is compared with it.
 */
export function timeForAges({ machine, applying, nowUs }: ReadContext): number {
  if (machine.hasDeadlines || applying.endedAtUs === null) return machine.now;
  return machine.now + Math.max(0, Math.floor((nowUs - applying.endedAtUs) / US_PER_MS));
}
