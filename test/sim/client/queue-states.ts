/** Derives from the committed events who holds and who waits for some exclusive locks. */
import { EventKind } from '../../../src/schema/events.js';
import { PLAIN_TERMS } from '../../../src/schema/terms.js';
import type { LedgerEntry } from '../ledger.js';
import type { Queued, QueueState } from './history.js';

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
  const locks = new Map<string, Map<number, Queued>>();
  const states: QueueState[] = [];
  for (const { events, appliedUs } of entries) {
    const own = events.filter(({ lock }) => lock.startsWith(prefix));
    for (const { kind, lock, token, place, terms = PLAIN_TERMS } of own) {
      const queue = locks.get(lock) ?? new Map<number, Queued>();
      const revision = place > 0 ? place : token;
      locks.set(lock, queue);
      if (kind === EventKind.Queued || kind === EventKind.Granted) {
        const isUntracked = terms.owner === null && terms.setSize === 1;
        queue.set(revision, { tag: tagOf(revision), isHolder: token > 0, isUntracked });
      } else if (kind === EventKind.Left) queue.delete(place);
      else if (kind === EventKind.Ended) queue.delete([...queue.keys()][0] ?? 0);
    }
    if (own.length === 0) continue;
    const queues = [...locks.values()].map((queue) => [...queue.values()]);
    states.push({ atUs: appliedUs, queues });
  }
  return states;
}
