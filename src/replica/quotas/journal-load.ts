/** Counts changes of the journal against the bounds on those that wait for another shard. */
import type { LockMachine } from '../../core/locks/lock-machine.js';
import type { SharedChange } from '../../core/locks/sync/journal.js';
import { deliveryTest, isSyncV2 } from '../../core/locks/sync/sync-state.js';
import { SYNC_RETAINED_FACTOR } from '../limits.js';

export function journalChanges({ access }: LockMachine): SharedChange[] {
  return [...access.all('change').values()].map(({ change }) => change);
}

export function isNameChange({ writes: [first] }: SharedChange): boolean {
  return first?.[0].startsWith('disabled/') === true;
}

/**
 * Returns how many of the changes wait for a shard. Those that only a merge still needs have a
 * wider bound, so that a caller who keeps them entangled cannot let the journal grow without end.
 * Below feature level 11 all count alike, because an older node merges a long journal too slowly.
 */
export function loadOf(machine: LockMachine, changes: readonly SharedChange[]): number {
  if (!isSyncV2(machine)) return changes.length;
  const waiting = changes.length - changes.filter(deliveryTest(machine)).length;
  return Math.max(waiting, Math.floor(changes.length / SYNC_RETAINED_FACTOR));
}
