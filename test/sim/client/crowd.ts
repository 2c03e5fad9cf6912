/** A process that is killed while many of its callers wait for one lock. */
import { Verdict } from '../checkers/verdict.js';
import type { Caller } from './caller.js';
import { inMs, type Leases } from './checkers/leases.js';
import { plainAttempt, take } from './lock-workload.js';

const LOCK = 'private/crowd';
const CALLERS = 10;
/** Below every other TTL of an acquire, so that no other wait joins the crowd's session. */
const TTL_MS = 500;
/** A renewal may be on its way, clocks drift, and the leader looks for expiries now and then. */
const SLACK_MS = 200;
export const CROWD_KILL_US = 1_500_000;

/** The first caller keeps the lock until its process ends. */
export async function crowd(caller: Caller): Promise<void> {
  const options = { ttlMs: TTL_MS, waitMs: 20_000 };
  const wait = () => take(caller, plainAttempt(caller, LOCK, options));
  await Promise.all(Array.from({ length: CALLERS }, wait));
}

/** The lock is free for good one TTL after the death. `killedUs` is undefined without a death. */
export function checkCrowd(killedUs: number | undefined, leases: Leases): Verdict {
  const verdict = new Verdict('dead process');
  if (killedUs === undefined) return verdict;
  for (const { lock, token, endedUs } of leases.values()) {
    verdict.demand(lock !== LOCK || endedUs <= killedUs + (TTL_MS + SLACK_MS) * 1_000, () => {
      return `a client died at ${inMs(killedUs)}, but token ${token} lasted to ${inMs(endedUs)}`;
    });
  }
  return verdict;
}
