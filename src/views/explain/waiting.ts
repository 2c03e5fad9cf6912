/** The sentences of an explanation about a lock's queue, and about what a waiter waits for. */

import { counted, formatDuration } from '../format.js';
import type { LockJson, WaiterJson } from '../json-types.js';
import { about, type Sentence } from './sentences.js';

/** True if the holders and delays leave room for the waiter. */
function fits(lock: LockJson, waiter: WaiterJson): boolean {
  const { mode, permits = 0 } = waiter;
  if (mode === 'semaphore') return permits <= freePermits(lock, waiter);
  if (lock.holder === null && lock.delay === undefined) return true;
  return mode === 'shared' && lock.mode === 'shared';
}

/** True if the first waiter could have this lock, but not yet the rest of its set. */
export function waitsForOtherLocks(lock: LockJson): boolean {
  const [first] = lock.queue;
  return first?.set_size !== undefined && fits(lock, first);
}

/** `place`: the caller's queue ticket, or null if it asks about the lock. */
export function queueSentences(
  lock: LockJson | null,
  place: number | null,
  now: number,
): Sentence[] {
  const own = lock?.queue.find((waiter) => waiter.place === place);
  // Too far back in the queue, or queued for another lock.
  if (place !== null && own === undefined) {
    return about('queue', `you queued with revision ${place}, and are not among those shown.`);
  }
  const waiter = own ?? lock?.queue[0];
  if (lock === null || waiter === undefined) return [];
  // A wait ends at its own deadline or its session's, and the session may be renewed.
  const ends = `its wait expires in ${formatDuration(waiter.until - now)} at the earliest`;
  const rank = own
    ? `you are number ${own.position} of ${lock.waiters} in the queue, since revision ${place}.`
    : `${lock.waiters} waiting; the first queued with revision ${waiter.place}, and ${ends}.`;
  const obstacle = obstacleOf(lock, waiter);
  const who = own ? 'your request' : 'the first waiter';
  return [
    ...about('queue', rank),
    ...(obstacle === null ? [] : about('obstacle', `${who} ${obstacle}.`)),
    ...(lock.yield_requested ? about('queue', 'a waiter has asked the holders to yield.') : []),
  ];
}

/** What keeps a waiter from its grant; null if that is only an exclusive holder or its rank. */
function obstacleOf(lock: LockJson, waiter: WaiterJson): string | null {
  const { mode, position, permits = 0, set_size: size } = waiter;
  const writer = lock.queue.find((each) => each.position < position && each.mode === 'exclusive');
  if (mode === 'shared' && writer !== undefined) {
    return `is behind a writer, number ${writer.position} in the queue, and may not overtake it`;
  }
  if (!fits(lock, waiter)) {
    const free = `the semaphore has ${freePermits(lock, waiter)} free${withinOf(lock, waiter)}`;
    if (mode === 'semaphore') return `needs ${counted(permits, 'permit')}, and ${free}`;
    if (lock.mode === 'shared') return 'is a writer, so it waits for the readers; new ones queue';
    return size ? `needs a set of ${size} locks, which are granted together` : null;
  }
  if (position > 1) return 'would fit now, but the waiters ahead of it keep their places';
  return size ? `could have this lock, but waits for the rest of its set of ${size} locks` : null;
}

function freePermits(lock: LockJson, { capacity: own = 0 }: WaiterJson): number {
  const { capacity = 0, permits_taken: taken = 0 } = lock;
  return taken === 0 ? own : Math.max(0, Math.min(own, capacity) - taken);
}

/** Names the capacity that counts, if the waiter and the holders have stated different ones. */
function withinOf(lock: LockJson, { capacity: own = 0, permits = 0 }: WaiterJson): string {
  const { capacity = 0, permits_taken: taken = 0 } = lock;
  if (own === capacity) return '';
  if (own > capacity && taken + permits > own) return '';
  if (own < capacity) return ` within the capacity of ${own} that it has asked for`;
  return `, because a holder or a delay has stated a capacity of ${capacity}, and not ${own}`;
}
