/** The digest is brought up to date in shares, and comes whatever the load. */
import t from 'tap';
import type { LockMachine } from '../../../src/core/locks/lock-machine.js';
import {
  DIGEST_RECORDS_STEP,
  DIGEST_TURNS_MAX,
  DIGEST_US_MAX,
} from '../../../src/replica/limits.js';
import { DigestWork } from '../../../src/replica/snapshot/digest-work.js';

/** The shares until the digest is due, with two who wait. All counts are in DIGEST_RECORDS_STEP. */
function sharesOf(work: DigestWork, changed: number, changedPerTurn: number): number[] {
  const shares = [0];
  let left = changed;
  const flushDigest = (records: number): boolean => {
    shares.push((shares.pop() ?? 0) + records / DIGEST_RECORDS_STEP);
    left -= records / DIGEST_RECORDS_STEP;
    return left <= 0;
  };
  const machine = { flushDigest } as LockMachine;
  while (!work.tryFlush(machine) && !work.tryFlush(machine)) {
    left += changedPerTurn;
    shares.push(0);
    work.onTurn();
  }
  return shares;
}

const STILL_CLOCK = { nowUs: () => 0 };

t.test('a turn hashes one share of the digest, which grows to outrun the load', async (t) => {
  t.same(sharesOf(new DigestWork(STILL_CLOCK), 3, 3), [1, 2, 3, 4, 5]);
});

t.test('a share ends when its time is used up', async (t) => {
  let nowUs = 0;
  const clock = { nowUs: () => (nowUs += DIGEST_US_MAX / 2) };
  t.same(sharesOf(new DigestWork(clock), 7, 0), [1, 2, 2, 2]);
});

t.test('a digest that never catches up is given up, and the next starts small', async (t) => {
  const work = new DigestWork(STILL_CLOCK);
  t.equal(sharesOf(work, 2, DIGEST_TURNS_MAX).length, DIGEST_TURNS_MAX);
  t.same(sharesOf(work, 3, 0), [1, 2]);
});
