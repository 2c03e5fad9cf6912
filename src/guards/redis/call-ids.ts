/**
 * Identifies the writing calls of this process, so that the script can recognize a repeat.
 *
 * Invariant: calls on one lock that overlap have different ids, and the times of one id rise. The
 * script therefore stores one time for each id, and as many ids as calls have overlapped.
 */
import { randomBytes } from 'node:crypto';

const PROCESS_ID = randomBytes(9).toString('base64url');

interface Ids {
  /** How many ids were made; free.length <= made. */
  made: number;
  readonly free: string[];
}

/** Only locks with a call under way have an entry. */
const idsByLock = new Map<string, Ids>();
/** It starts with the 16 digits that the script requires, in case the clock is not set. */
let lastTimeUs = 1e15;

export interface CallId {
  readonly id: string;
  /** Microseconds since 1970. It rises with each call, even if the clock is set back. */
  readonly timeUs: number;
}

/** Pass the result to `endCall` when the call has its answer, or is given up. */
export function beginCall(lock: string): CallId {
  const ids = idsByLock.get(lock) ?? { made: 0, free: [] };
  idsByLock.set(lock, ids);
  lastTimeUs = Math.max(lastTimeUs + 1, Date.now() * 1_000);
  return { id: ids.free.pop() ?? `${PROCESS_ID}${ids.made++}`, timeUs: lastTimeUs };
}

export function endCall(lock: string, { id }: CallId): void {
  const ids = idsByLock.get(lock) as Ids;
  if (ids.free.push(id) === ids.made) idsByLock.delete(lock);
}
