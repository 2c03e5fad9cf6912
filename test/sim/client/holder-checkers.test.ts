/** The checkers of updates, renewals, delays, promises and deadlocks, on fabricated histories. */
import t from 'tap';
import { LeaseEnd } from '../../../src/schema/events.js';
import type { Verdict } from '../checkers/verdict.js';
import { checkDeadlocks } from './checkers/deadlocks.js';
import { checkPromises } from './checkers/promises.js';
import { checkLockDelays, checkRenewals } from './checkers/tenures.js';
import { checkGuardedUpdates } from './checkers/updates.js';
import type { Access, Claim, ClusterLease, Tenure } from './history.js';

const OPTIONS = { holdMsMin: 0, holdMsMax: 0, lockDelayMs: 0 };

/** Token 5 is granted at cluster time 1,000, and ends after 100 µs of true time. */
function leases(fields: Partial<ClusterLease> = {}): Map<number, ClusterLease> {
  const times = { grantedUs: 0, endedUs: 100, sinceMs: 1_000 };
  const usual = { lock: 'a', token: 5, tag: 'first', isForced: false, options: OPTIONS };
  return new Map([[5, { ...usual, ...times, ...fields }]]);
}

function tenures(fields: Partial<Tenure> = {}): Tenure[] {
  return [{ processId: 1, token: 5, ttlMs: 1_000, isUnfinished: false, ...fields }];
}

/** How many problems a checker found, or -1 if it looked at nothing. */
function found({ problems, seen }: Verdict): number {
  return seen === 0 ? -1 : problems.length;
}

t.test('the checker "guarded updates" detects its violations', async (t) => {
  const usual = { atUs: 0, processId: 1, lock: 'a', token: 5, isAccepted: true, isCurrent: true };
  const check = (...rows: Partial<Access>[]): number => {
    const accesses = rows.map((row) => ({ ...usual, kind: 'exclusive', basedOn: 0, ...row }));
    return found(checkGuardedUpdates(accesses));
  };
  t.equal(check({}, { basedOn: 1 }), 0);
  t.equal(check({}, { token: 9 }), 1, 'two writes from one value');
  t.equal(check({}, { isAccepted: false }), 0, 'the second is refused');
  t.equal(check({}, { lock: 'b' }), 0, 'each lock has its own value');
  const read = { kind: 'shared', basedOn: undefined };
  t.equal(check(read), 0);
  t.equal(check({ ...read, isAccepted: false }), 1, 'a reader that holds is refused');
  t.equal(check({}, { ...read, isAccepted: false, isCurrent: false }), 0, 'a stale one is');
});

t.test('the checker "renewals" detects its violations', async (t) => {
  const lost = tenures({ unrenewedUs: 150 });
  t.equal(found(checkRenewals(tenures(), leases(), 100)), 0);
  t.equal(found(checkRenewals(lost, leases(), 100)), 1);
  t.equal(found(checkRenewals(lost, leases(), 101)), -1, 'the link is too slow for its TTL');
  t.equal(found(checkRenewals(lost, leases({ isForced: true }), 100)), 0, 'after a force');
  const forcedLater = leases({ isForced: true, endedUs: 200 });
  t.equal(found(checkRenewals(lost, forcedLater, 100)), 1, 'before a force');
});

t.test('the checker "lock delays" detects its violations', async (t) => {
  const check = (isUnfinished: boolean, cause: number, delayMs: number, holdMsMin = 0): number => {
    const options = { ...OPTIONS, lockDelayMs: 400, holdMsMin };
    const end = { cause, atMs: 2_000, freeAtMs: 2_000 + delayMs };
    const isForced = cause === LeaseEnd.Forced;
    return found(checkLockDelays(tenures({ isUnfinished }), leases({ options, end, isForced })));
  };
  t.equal(check(true, LeaseEnd.Released, 400), 0);
  t.equal(check(true, LeaseEnd.Released, 0), 1, 'unfinished work without a delay');
  t.equal(check(true, LeaseEnd.SessionClosed, 399), 1, 'with too short a delay');
  t.equal(check(true, LeaseEnd.Forced, 0), -1, 'an operator decides');
  t.equal(check(false, LeaseEnd.Released, 0), 0);
  t.equal(check(false, LeaseEnd.Released, 400), 1, 'finished work with a delay');
  t.equal(check(false, LeaseEnd.Released, 400, 1_400), 0, 'a minimum hold is not a lock delay');
});

t.test('the checker "promises" detects its violations', async (t) => {
  const options = { holdMsMin: 30, holdMsMax: 900, lockDelayMs: 50 };
  const check = (claim: Claim, token = 5, held = options): number =>
    found(checkPromises([{ atUs: 0, processId: 1, token, claim }], leases({ options: held })));
  const acquire = { kind: 'acquire', asked: options, mode: 'shared', holdUntilMs: 1_900 } as const;
  t.equal(check(acquire), 0);
  t.equal(check(acquire, 6), 1, 'a token that was never granted');
  t.equal(check({ ...acquire, holdUntilMs: 1_899 }), 1, 'the maximum hold is cut short');
  t.equal(check({ ...acquire, holdUntilMs: 0 }, 5, { ...options, holdMsMax: 0 }), 1, 'or missing');
  const uncovered = [{ mode: 'exclusive' }, { holdMsMin: 31 }, { holdMsMax: 899 }];
  for (const asked of [...uncovered, { lockDelayMs: 51 }]) {
    t.equal(check({ ...acquire, asked }), 1, JSON.stringify(asked));
  }
  t.equal(check({ kind: 'reentry', isLate: false, isAborted: false, expectedRevision: 5 }), 0);
  t.equal(check({ kind: 'reentry', isLate: true }), 1);
  t.equal(check({ kind: 'reentry', isAborted: true }), 1);
  t.equal(check({ kind: 'reentry', expectedRevision: 4 }), 1);
  t.equal(check({ kind: 'upgrade', mode: 'exclusive' }), 0);
  t.equal(check({ kind: 'upgrade', mode: 'shared' }), 1);
  t.equal(check({ kind: 'acquireInOrder', isExpired: false }), 0);
  t.equal(check({ kind: 'acquireInOrder', isExpired: true }), 1);
  t.equal(check({ kind: 'withLock', leaseEnd: 'expired' }), 0, 'it expired after the work');
  t.equal(check({ kind: 'withLock', leaseEnd: 'forced' }), 1);
  t.equal(check({ kind: 'withLock', leaseEnd: 'taken_over' }), 1);
});

t.test('the checker "deadlocks in order" detects its violations', async (t) => {
  // Each letter is a caller, and the first of a queue holds the lock.
  const check = (forMs: number, ...queues: string[]): number => {
    const first = { atUs: 0, queues: queues.map((queue) => [...queue]) };
    return found(checkDeadlocks([first, { atUs: forMs * 1_000, queues: [] }]));
  };
  t.equal(check(1_000, 'xs', 'sx'), 1, 'x has one lock, and waits behind the set s');
  t.equal(check(100, 'xs', 'sx'), 0, 'until an overdue lease is ended');
  t.equal(check(1_000, 'xs', 'yxs'), 0, 'x is ahead of the set in both queues');
  t.equal(check(1_000, 'xy', 'yz', 'zx'), 1, 'a cycle of three');
});
