/** Derives from the committed events who holds and who waits for some exclusive locks. */
import { EventKind } from '../../../src/schema/events.js';
import type { LedgerEntry } from '../ledger.js';
import type { QueueState } from './history.js';

/**
 * The state of the locks with `prefix` after each entry that changes it. `tagOf` names the caller
 * of the acquire that was granted or queued at a revision.
 */
export function queueStatesOf(
  entries: readonly LedgerEntry[],
  prefix: string,
  tagOf: (revision: number) => string,
): QueueState[] {
  // For each lock the holder and then the waiters, by the revision of their acquire.
  const locks = new Map<string, number[]>();
  const states: QueueState[] = [];
  for (const { events, appliedUs } of entries) {
    const own = events.filter(({ lock }) => lock.startsWith(prefix));
    for (const { kind, lock, token, place } of own) {
      let queue = locks.get(lock) ?? [];
      if (kind === EventKind.Queued) queue.push(place);
      else if (kind === EventKind.Granted && place === 0) queue.push(token);
      else if (kind === EventKind.Left) queue = queue.filter((each) => each !== place);
      else if (kind === EventKind.Ended) queue.shift();
      locks.set(lock, queue);
    }
    if (own.length === 0) continue;
    states.push({ atUs: appliedUs, queues: [...locks.values()].map((queue) => queue.map(tagOf)) });
  }
  return states;
}
