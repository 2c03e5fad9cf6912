/**
 * Identifies the writing calls of this process, so that the script can recognize a repeat.
 *
 * Invariant: calls on one lock that overlap have different ids, and the times of one id rise. The
 * script therefore stores one time for each id, and as many ids as calls have overlapped.
 */
import { randomBytes } from 'node:crypto';

const PROCESS_ID = randomBytes(9).toString('base64url');
const FIRST_ID = `${PROCESS_ID}0`;

interface Ids {
  /** How many ids were made; free.length <= made. */
  made: number;
  readonly free: string[];
}

/** Only locks with a call under way have an entry. */
const idsByLock = new Map<string, Ids>();
/** The last call's time, in two parts, because a large number is slow to print. */
const last = { ms: 0, msText: '', us: 0 };
/** The script requires 16 digits, also from a machine whose clock is not set. */
const MS_MIN = 1e12;

function nextTimeUs(): string {
  const nowMs = Date.now();
  last.us += 1;
  if (nowMs > last.ms || last.us === 1_000) {
    last.ms = Math.max(nowMs, last.ms + 1, MS_MIN);
    last.msText = String(last.ms);
    last.us = 0;
  }
  return last.msText + String(last.us).padStart(3, '0');
}

export interface CallId {
  readonly id: string;
  /** Microseconds since 1970. It rises with each call, even if the clock is set back. */
  readonly timeUs: string;
}

/** Pass the result to `endCall` when the call has its answer, or is given up. */
export function beginCall(lock: string): CallId {
  const ids = idsByLock.get(lock);
  if (ids === undefined) {
    idsByLock.set(lock, { made: 1, free: [] });
    return { id: FIRST_ID, timeUs: nextTimeUs() };
  }
  return { id: ids.free.pop() ?? `${PROCESS_ID}${ids.made++}`, timeUs: nextTimeUs() };
}

export function endCall(lock: string, { id }: CallId): void {
  const ids = idsByLock.get(lock) as Ids;
  if (ids.free.length + 1 === ids.made) idsByLock.delete(lock);
  else ids.free.push(id);
}
