/** Checks the accesses to the guarded resource, in the order in which it handled them. */
import { Verdict } from '../../checkers/verdict.js';
import type { Access } from '../history.js';
import { inMs } from './leases.js';

/**
 * Every accepted write was computed from the newest value, so no update is lost. A guard that
 * refused everything would achieve that too, so a reader that holds the lock must be accepted.
 */
export function checkGuardedUpdates(accesses: readonly Access[]): Verdict {
  const verdict = new Verdict('guarded updates');
  const writers = new Map<string, number[]>();
  for (const { atUs, processId, lock, token, kind, basedOn, isAccepted, isCurrent } of accesses) {
    const who = (): string => `at ${inMs(atUs)} client ${processId} with ${kind} token ${token}`;
    if (basedOn === undefined && kind === 'shared' && isCurrent) {
      verdict.demand(isAccepted, () => `${who()} holds ${lock} and may not read it`);
    }
    if (basedOn === undefined || !isAccepted) continue;
    const tokens = writers.get(lock) ?? [];
    verdict.demand(basedOn === tokens.length, () => {
      return `${who()} overwrites the update of ${lock} by token ${tokens.at(-1)}, unread`;
    });
    tokens.push(token);
    writers.set(lock, tokens);
  }
  return verdict;
}
