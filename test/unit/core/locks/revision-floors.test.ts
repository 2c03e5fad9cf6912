/** The floors of elections and restores keep tokens rising, exact, and far from their end. */
import t from 'tap';
import {
  CLOCK_SKEW_SECONDS,
  ELECTION_FLOOR_MAX,
  electionFloor,
  REVISIONS_PER_SECOND as RATE,
  RESTORE_REVISION_BUMP,
  restoreFloor,
  revisionBumpOf,
} from '../../../../src/core/locks/revision-floors.js';
import { RESTORED_REVISION_MAX } from '../../../../src/limits.js';
import { baseAt } from '../../../../src/ops/shards/rejoin.js';

const NOW = 1_800_000_000;
const YEAR = 365 * 86_400;
const INPUTS = { unixSeconds: NOW, ageSeconds: 60, revisionFloor: 0 };
const electedAt = (unixSeconds: number): number => electionFloor(unixSeconds * 1_000) + 1;

t.test('the floor of an election rises with each millisecond, up to its cap', async (t) => {
  t.ok(electionFloor(NOW * 1_000 + 1) - electionFloor(NOW * 1_000) > 1_000);
  t.ok(Number.isSafeInteger(electionFloor(NOW * 1_000 + 1)));
  t.strictSame([-1e12, 0, Number.NaN].map(electionFloor), [0, 0, 0]);
  t.strictSame([8.64e15, Infinity].map(electionFloor), [ELECTION_FLOOR_MAX, ELECTION_FLOOR_MAX]);
});

t.test('the fastest clock leaves room for a hundred restores of old backups', async (t) => {
  let revision = revisionBumpOf(ELECTION_FLOOR_MAX + 1, { ...INPUTS, ageSeconds: 10 * YEAR });
  for (let count = 0; count < 50; count += 1) {
    revision = baseAt(NOW, [], [revisionBumpOf(revision, INPUTS)]);
  }
  t.ok(revision > ELECTION_FLOOR_MAX && revision < RESTORED_REVISION_MAX);
});

t.test(
  'a restore rises above an election of the same second by a clock that is ahead',
  async (t) => {
    const granted = electedAt(NOW + CLOCK_SKEW_SECONDS + 0.999) + 1_000;
    t.ok(revisionBumpOf(7, INPUTS) > granted);
    t.ok(baseAt(NOW, [], [7]) > granted);
  },
);

t.test('a state below the clock’s floor is raised to exactly that floor', async (t) => {
  const floor = restoreFloor(NOW);
  for (const revision of [7, electedAt(NOW - 3_600), electedAt(NOW - 60 + CLOCK_SKEW_SECONDS)]) {
    t.equal(revisionBumpOf(revision, INPUTS), floor);
    t.equal(revisionBumpOf(revision, { ...INPUTS, revisionFloor: floor + 5 }), floor + 5);
  }
});

t.test('a state that was minutes ahead stays only minutes ahead', async (t) => {
  const revision = electedAt(NOW - 60 + 300);
  for (const raised of [revisionBumpOf(revision, INPUTS), baseAt(NOW, [], [revision])]) {
    t.ok(raised > electedAt(NOW + 300), 'above a later election by the same clocks');
    t.ok(raised < electedAt(NOW + 601));
  }
});

t.test('a state that was far ahead, or has no age, gets the whole bump', async (t) => {
  const ahead = electedAt(NOW + YEAR);
  t.equal(revisionBumpOf(ahead, INPUTS), ahead + RESTORE_REVISION_BUMP + 60 * RATE);
  t.equal(baseAt(NOW, [], [ahead]), ahead + RESTORE_REVISION_BUMP);
  const clockless = { unixSeconds: 0, ageSeconds: 0, revisionFloor: 0 };
  t.equal(revisionBumpOf(7, clockless), 7 + RESTORE_REVISION_BUMP);
});

t.test('a second restore of a state begins above the first', async (t) => {
  for (const revision of [7, electedAt(NOW), electedAt(NOW + 600), electedAt(2 * NOW)]) {
    const later = { ...INPUTS, unixSeconds: NOW + 1, ageSeconds: 61 };
    t.ok(revisionBumpOf(revision, later) - revisionBumpOf(revision, INPUTS) >= RATE);
  }
});
