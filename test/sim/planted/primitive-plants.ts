/** Bugs to plant in each lock primitive. The simulation with the shipped client hunts them. */
import type { Theme } from '../client/plan.js';
import type { Plant } from './plants.js';

const HOLDERS = 'core/locks/grants/holders.ts';
const LEASES = 'core/locks/grants/lease-rules.ts';
const QUEUES = 'core/locks/grants/queue-rules.ts';
const HAND_OVER = 'core/locks/grants/hand-over.ts';
const ACQUIRE = 'core/locks/commands/acquire.ts';
const DELAY = '(isGivenUp && !isUnfinished ? 0 : lockDelayMs)';

function plant(name: string, file: string, find: string, replace: string, theme?: Theme): Plant {
  const patch = { file, find, replace };
  return { name: `primitives: ${name}`, ...patch, scenario: 'primitives', ...(theme && { theme }) };
}

export const PRIMITIVE_PLANTS: readonly Plant[] = [
  plant(
    'a reader overtakes a waiting writer',
    ACQUIRE,
    'if (locks.waiters[lock] !== 0 || !fits(',
    'if (!fits(',
  ),
  plant(
    'readers stay queued when the writer ahead of them leaves',
    QUEUES,
    'if (!isExclusivelyTaken(state, lock)) state.locksToGrant.push(lock);',
    'if (locks.length > 1 && !isExclusivelyTaken(state, lock)) state.locksToGrant.push(lock);',
  ),
  plant(
    'the end of one reader tells older watchers that the lock is free',
    LEASES,
    'EventKind.Ended : EventKind.ShareEnded;',
    'EventKind.Ended : EventKind.Ended;',
  ),
  plant(
    'a downgrade lets a writer in',
    HOLDERS,
    'if (mode !== leases.mode[claim] || mode === Mode.Exclusive) return false;',
    'if (leases.mode[claim] === Mode.Shared && locks.shares[lock] === 1) return true;\n' +
      '  if (mode !== leases.mode[claim] || mode === Mode.Exclusive) return false;',
  ),
  plant(
    'an upgrade ignores the other readers',
    'core/locks/commands/convert.ts',
    'if (holder !== lease) return holder;',
    'if (holder !== lease && holder < 0) return holder;',
  ),
  plant(
    'a semaphore gives one permit too many',
    HOLDERS,
    '+ permits <= least;',
    '+ permits <= least + 1;',
  ),
  plant(
    'a semaphore forgets the least capacity of its holders',
    'core/locks/grants/capacities.ts',
    '(mixed?.least ?? capacity)',
    'Math.max(taken + permits, capacity)',
  ),
  plant(
    'an ended lease returns only one of its permits',
    HOLDERS,
    'const permits = leases.permits[lease] as number;',
    'const permits = Math.min(1, leases.permits[lease] as number);',
  ),
  plant(
    'a set overtakes in its other queues',
    HAND_OVER,
    'if (locks.firstWait(lock) !== row || state.reserved.has(lock)) return false;',
    'if (row === wait && locks.firstWait(lock) !== row) return false;',
  ),
  plant(
    'the end of a set hands over only its first lock',
    LEASES,
    'options, until);\n  }\n  state.locksToGrant.push(...locks);',
    'options, until);\n  }\n  state.locksToGrant.push(locks[0] as number);',
  ),
  plant(
    'a cycle through a queue is missed',
    'core/locks/grants/deadlock.ts',
    'if (cycle === null && !chain.isConclusive) {',
    'if (cycle === null && chain.visits < 0) {',
  ),
  plant(
    'a holder that fits beside the waiter makes it a victim',
    'core/locks/grants/deadlock.ts',
    'const isCertain = link.isCertain && excludes;',
    'const isCertain = link.isCertain || excludes;',
  ),
  plant(
    'a release is followed by the lock delay',
    LEASES,
    DELAY,
    '(isGivenUp && lease < 0 ? 0 : lockDelayMs)',
  ),
  plant(
    'an expiry has no lock delay',
    LEASES,
    DELAY,
    '(isGivenUp && isUnfinished ? lockDelayMs : 0)',
  ),
  plant(
    'an unfinished release has no lock delay',
    'core/locks/commands/lease.ts',
    'LeaseEnd.Released, command.unfinished);',
    'LeaseEnd.Released);',
    'stale holders',
  ),
  plant(
    'the unfinished close of a session has no lock delay',
    'core/locks/commands/sessions.ts',
    'closeSession(state, session, command.unfinished)',
    'closeSession(state, session, false)',
    'stale holders',
  ),
  plant(
    'a conversion ignores its token',
    'core/locks/commands/convert.ts',
    'return token !== -1 && token !== leases.token[lease];',
    'return false;',
    'late requests',
  ),
  plant(
    'renewals extend the maximum hold',
    'core/locks/grants/deadlines.ts',
    'return Math.min(deadline, (leases.grantedAt[lease] as number) + holdMsMax);',
    'return Math.min(deadline, leases.renewedAt(lease) + holdMsMax);',
  ),
  plant(
    'the client is not told of the maximum hold',
    LEASES,
    'outcome.holdMsMax = leases.holdMsMax[lease] as number;',
    '',
  ),
  plant(
    'a minimum hold counts from the release',
    LEASES,
    '(leases.grantedAt[lease] as number) + holdMsMin;',
    'now + holdMsMin;',
  ),
  plant(
    'the release of an unused lease keeps its minimum hold',
    'core/locks/commands/lease.ts',
    'if (lease !== NONE && command.unused) dropMinimumHold(state, lease);',
    '',
  ),
  plant(
    'a yield request has no event',
    QUEUES,
    'if (options?.asksYield !== true) return;',
    'if (options?.asksYield !== true || wait >= 0) return;',
  ),
  plant(
    'the old session outlives its take-over',
    'core/locks/commands/take-over.ts',
    '  endSession(state, old, SessionState.Expired);',
    '  if (old < 0) endSession(state, old, SessionState.Expired);',
  ),
  plant(
    'a policy does not cut the wait',
    'core/locks/commands/acquire-request.ts',
    "acquire.waitMs = Math.min(acquire.waitMs, leastOf(policies, 'waitMsMax'));",
    '',
  ),
  plant(
    'a snapshot loses the lock delay of a lease',
    'core/locks/snapshot/rows.ts',
    'Number(options[key])',
    "key === 'lockDelayMs' ? 0 : Number(options[key])",
  ),
];
