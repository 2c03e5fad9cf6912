/** Checks how leases ended: that none was lost needlessly, and which ends had a lock delay. */
import { LeaseEnd } from '../../../../src/schema/events.js';
import { Verdict } from '../../checkers/verdict.js';
import type { Tenure } from '../history.js';
import { inMs, type Leases } from './leases.js';

/** A TTL of this many round trips leaves time for a renewal even after a new connection. */
const ROUND_TRIPS_PER_TTL = 10;

/**
 * A lease whose renewals are all answered in time is not lost, whatever other leases its client
 * has. `answerMsMax` bounds the time to any answer; it is Infinity in a run with faults.
 */
export function checkRenewals(
  tenures: readonly Tenure[],
  leases: Leases,
  answerMsMax: number,
): Verdict {
  const verdict = new Verdict('renewals');
  for (const { processId, token, ttlMs, unrenewedUs } of tenures) {
    if (ttlMs < ROUND_TRIPS_PER_TTL * answerMsMax) continue;
    const lease = leases.get(token);
    const wasForced = lease?.isForced === true && lease.endedUs <= (unrenewedUs ?? 0);
    verdict.demand(unrenewedUs === undefined || wasForced, () => {
      const loss = `client ${processId} lost token ${token} with a TTL of ${ttlMs} ms`;
      return `at ${inMs(unrenewedUs ?? 0)} ${loss}, though answers take at most ${answerMsMax} ms`;
    });
  }
  return verdict;
}

/**
 * The lock delay follows the end of a lease whose work was cut short or given up, unless an
 * operator or a take-over ended it. It does not follow a release after finished work.
 */
export function checkLockDelays(tenures: readonly Tenure[], leases: Leases): Verdict {
  const verdict = new Verdict('lock delays');
  for (const { processId, token, isUnfinished } of tenures) {
    const lease = leases.get(token);
    if (lease?.end === undefined || lease.isForced || lease.options.lockDelayMs === 0) continue;
    const { lock, endedUs, options, sinceMs } = lease;
    const { cause, atMs, freeAtMs } = lease.end;
    const about = (work: string): string =>
      `at ${inMs(endedUs)} ${lock} token ${token} ended with client ${processId}'s work ${work}, ` +
      `and is free after ${freeAtMs - atMs} ms; its lock delay is ${options.lockDelayMs} ms`;
    if (isUnfinished) {
      verdict.demand(freeAtMs >= atMs + options.lockDelayMs, () => about('unfinished'));
    } else if (cause === LeaseEnd.Released) {
      const dueMs = Math.max(atMs, sinceMs + options.holdMsMin);
      verdict.demand(freeAtMs <= dueMs, () => about('finished'));
    }
  }
  return verdict;
}

/** After a close, a lease with running work ends only by its expiry or by an operator. */
export function checkKeptLeases(tenures: readonly Tenure[], leases: Leases): Verdict {
  const verdict = new Verdict('kept leases');
  for (const { processId, token, wasClosed, workEndedUs } of tenures) {
    const lease = leases.get(token);
    if (wasClosed !== true || workEndedUs === undefined || lease?.end === undefined) continue;
    const wasFreed = [LeaseEnd.Released, LeaseEnd.SessionClosed].some(
      (e) => e === lease.end?.cause,
    );
    verdict.demand(!wasFreed || lease.endedUs >= workEndedUs, () => {
      const what = `client ${processId} freed ${lease.lock} token ${token}`;
      return `at ${inMs(lease.endedUs)} a close of ${what} under its running work`;
    });
  }
  return verdict;
}
