/** Mistakes that lock services have made with readers, semaphores and sets, one test for each. */

import t from 'tap';
import { OutcomeCode } from '../../../../src/schema/errors.js';
import { FEATURE_LEVEL_PRIMITIVES, Mode } from '../../../../src/schema/primitives.js';
import { readUse } from '../../../model/production-views.js';
import { matchExactly } from '../../../repo/match-exactly.js';
import {
  acquire,
  cancel,
  closeSession,
  downgrade,
  forceRelease,
  grantsIn,
  LockDriver,
  open,
  release,
  takeOver,
  upgrade,
  withDetails,
} from './lock-driver.js';

const { Ok, Queued, LockBusy, WaitTimeout, StaleLease } = OutcomeCode;
const SHARED = { mode: Mode.Shared };
const WAIT = { waitMs: 5_000 };

function newDriver(): LockDriver {
  return new LockDriver({}, FEATURE_LEVEL_PRIMITIVES);
}

function permits(count: number) {
  return { mode: Mode.Semaphore, capacity: 5, permits: count };
}

t.test('a downgrade lets no writer in, and no reader past a waiting writer', async (t) => {
  const driver = newDriver();
  const { token } = driver.answer(0, acquire('a', 'holder'));
  const [reader, writer, late] = [{ ...SHARED, ...WAIT }, WAIT, { ...SHARED, ...WAIT }].map(
    (fields, at) => driver.answer(0, acquire('a', `waiter ${at}`, fields)).revision,
  );
  const step = driver.after(0, downgrade(token, 'down'));
  matchExactly(t, step.outcomes, [{ code: Ok, token }]);
  matchExactly(t, grantsIn(step), [{ place: reader }]);
  t.strictSame(driver.get('a').places, [writer, late]);
  t.strictSame(grantsIn(driver.after(0, release(grantsIn(step)[0]!.token))), []);
  matchExactly(t, grantsIn(driver.after(0, release(token))), [{ place: writer }]);
});

t.test('two upgraders are both refused at once, and the last reader succeeds', async (t) => {
  const driver = newDriver();
  const [first, second] = ['1', '2'].map((id) => driver.answer(0, acquire('a', id, SHARED)).token);
  const writer = driver.answer(0, acquire('a', 'writer', WAIT)).revision;
  matchExactly(t, driver.after(0, upgrade(first!, 'u1'), upgrade(second!, 'u2')).outcomes, [
    { code: LockBusy, token: second },
    { code: LockBusy, token: first },
  ]);
  driver.after(0, release(first!));
  const { code, token } = driver.answer(0, upgrade(second!, 'u3'));
  t.equal(code, Ok);
  t.ok(token > writer, 'with a new token');
  matchExactly(t, [driver.get('a')], [{ token, places: [writer] }]);
  t.equal(driver.answer(0, release(second!)).code, Ok, 'and the same lease id');
});

t.test('permits come back exactly once, however a lease or wait ends', async (t) => {
  const driver = newDriver();
  const taken = (): number => readUse(driver.machine.machine, 's').permitsTaken;
  const take = (id: string, count: number, fields = {}) =>
    driver.answer(0, acquire('s', id, { ...permits(count), ...fields }));
  driver.after(0, open('session'));
  take('anchor', 1, { ttlMs: 600_000 });
  const { token } = take('released', 2);
  matchExactly(t, take('released', 2), { token, replay: true });
  t.equal(taken(), 3, 'a retry takes none');
  driver.after(0, release(token), release(token));
  t.equal(taken(), 1, 'a second release returns none');
  const expired = take('expired', 4, { ttlMs: 1_000 }).token;
  take('cancelled', 3, WAIT);
  take('timed out', 5, { waitMs: 500 });
  driver.after(0, cancel('cancelled'));
  t.equal(driver.answer(1_000, release(expired)).code, StaleLease);
  t.equal(taken(), 1, 'nor does a release after the expiry');
  driver.after(0, forceRelease('s', 'force', { token: take('forced', 4).token }));
  take('in a session', 4, { session: 1 });
  driver.after(0, takeOver(1, 'over'));
  t.equal(taken(), 5, 'a take-over moves them');
  driver.after(0, closeSession(2));
  t.equal(take('too many', 5).code, LockBusy);
  t.equal(take('the rest', 4).code, Ok);
  t.equal(take('one more', 1).code, LockBusy);
});

t.test('a set that is refused, times out or is cancelled leaves nothing behind', async (t) => {
  const driver = newDriver();
  const set = { moreNames: ['b', 'c'] };
  driver.after(0, acquire('c', 'holder'));
  const isClean = (): boolean => driver.machine.list('', 10).join() === 'c';
  matchExactly(t, withDetails(driver.answer(0, acquire('a', 'try', set))), {
    code: LockBusy,
    nameIndex: 2,
  });
  t.ok(isClean());
  t.equal(driver.answer(0, acquire('a', 'brief', { ...set, waitMs: 100 })).code, Queued);
  t.equal(driver.get('a').token, 0, 'a waiting set holds none of its locks');
  matchExactly(t, driver.after(100).completions, [{ outcome: { code: WaitTimeout } }]);
  t.ok(isClean());
  driver.after(0, acquire('a', 'cancelled', { ...set, ...WAIT }));
  const behind = driver.answer(0, acquire('b', 'behind', WAIT)).revision;
  matchExactly(t, grantsIn(driver.after(0, cancel('cancelled'))), [{ name: 'b', place: behind }]);
  matchExactly(t, driver.machine.counts, { waits: 0, leases: 2 });
});

t.test('a set ends whole, by release, expiry or force on any of its names', async (t) => {
  const driver = newDriver();
  const take = (id: string): number =>
    driver.answer(0, acquire('a', id, { moreNames: ['b', 'c'], ttlMs: 1_000 })).token;
  for (const end of [
    () => driver.after(0, release(take('released'))),
    () => driver.after(take('expired') && 1_000),
    () => driver.after(take('forced') && 0, forceRelease('b', 'force')),
  ]) {
    matchExactly(t, end().events, [{ name: 'a' }, { name: 'b' }, { name: 'c' }]);
    t.strictSame(driver.machine.list('', 10), []);
  }
});

t.test('busy and forced replies say who held, also of readers and delays', async (t) => {
  const driver = newDriver();
  const oldest = { ...SHARED, metadata: 'oldest', principal: 7, holdMsMin: 9_000 };
  const { token, deadline } = driver.answer(5, acquire('a', '1', oldest));
  driver.after(5, acquire('a', '2', { ...SHARED, metadata: 'newest' }));
  const who = { token, deadline, holderSince: 5, holderPrincipal: 7, blob: 'oldest' };
  matchExactly(t, driver.after(0, acquire('a', 'try'), forceRelease('a', 'force')).outcomes, [
    { code: LockBusy, ...who },
    { code: Ok, ...who },
  ]);
  driver.after(0, release(driver.answer(0, acquire('a', '3', oldest)).token, { principal: 7 }));
  const delay = { ...who, token: 0, holderSince: 10, deadline: 9_010 };
  const commands = [acquire('a', 'again'), forceRelease('a', 'delay'), forceRelease('a', 'none')];
  matchExactly(t, driver.after(0, ...commands).outcomes, [
    { code: LockBusy, ...delay },
    { code: Ok, ...delay },
    { code: OutcomeCode.Conflict, token: 0, blob: '' },
  ]);
});

t.test('a lock that only a set waits for reports no grace period that is over', async (t) => {
  const driver = new LockDriver({ expiriesPerEntryMax: 1 }, FEATURE_LEVEL_PRIMITIVES);
  driver.after(0);
  driver.machine.restore({ unixSeconds: 0, ageSeconds: 0, revisionFloor: 0, graceMs: 100 });
  driver.after(0, acquire('a', 'set', { moreNames: ['b', 'c'], ...WAIT }));
  matchExactly(t, driver.answer(0, acquire('a', 'during')), { code: LockBusy, deadline: 100 });
  matchExactly(t, driver.answer(200, acquire('a', 'after')), { code: LockBusy, deadline: 0 });
});
