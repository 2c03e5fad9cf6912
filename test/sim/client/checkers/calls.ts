/** Checks when and how the calls of the public API settle. */
import { Verdict } from '../../checkers/verdict.js';
import type { CallRecord, Probe } from '../history.js';

/** How a call fails that was not answered in time. */
export const TIMEOUT_CODES: readonly string[] = ['DEADLINE_PASSED', 'UNKNOWN_OUTCOME', 'NO_QUORUM'];
/** How a call fails whose lease or session has ended. */
export const LOSS_CODES: readonly string[] = ['LEASE_EXPIRED', 'STALE_LEASE', 'SESSION_EXPIRED'];
/** Timers have whole milliseconds, and each step of a call gets at least one. */
const TIMER_SLACK_MS = 10;

function describe({ processId, what, startedUs }: CallRecord): string {
  return `client ${processId}'s ${what} of ${(startedUs / 1_000).toFixed(1)} ms`;
}

/** Every call settles by its deadline. Time in which its process was stopped does not count. */
export function checkCallDeadlines(calls: readonly CallRecord[]): Verdict {
  const verdict = new Verdict('call deadlines');
  for (const call of calls) {
    const { code, tookMs, boundMs } = call;
    verdict.demand(code !== '' && tookMs <= boundMs + TIMER_SLACK_MS, () => {
      const end = code === '' ? 'is still open' : `settled with ${code}`;
      return `${describe(call)} ${end} after ${tookMs.toFixed(0)} ms, allowed ${boundMs}`;
    });
  }
  return verdict;
}

/**
 * One call's failure does not fail another: every error is accounted for by the call's own
 * circumstances. In a run with faults a call may also time out, lose its lease or session, or meet
 * full disks or a leader that cannot commit and so refuses work.
 */
export function checkIndependence(calls: readonly CallRecord[], hasFaults: boolean): Verdict {
  const verdict = new Verdict('independence');
  const general = ['', 'OK', ...(hasFaults ? [...TIMEOUT_CODES, ...LOSS_CODES, 'NO_SPACE'] : [])];
  for (const call of calls) {
    const { code, ownCodes, message } = call;
    const isThrottled = hasFaults && code === 'OVERLOADED' && !message.includes('in this client');
    verdict.demand(general.includes(code) || isThrottled || ownCodes.includes(code), () => {
      return `${describe(call)} failed with ${code} for no reason of its own: ${message}`;
    });
  }
  return verdict;
}

/** Every client that is open completes its probes once the cluster is healthy. */
export function checkProgress(probes: readonly Probe[]): Verdict {
  const verdict = new Verdict('progress');
  for (const { processId, what, isDone } of probes) {
    verdict.demand(isDone, () => `on the healthy cluster client ${processId} did not ${what}`);
  }
  return verdict;
}
