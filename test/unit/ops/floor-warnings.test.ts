/** The operator is told whenever the clock alone may not keep tokens rising. */
import t from 'tap';
import {
  REVISIONS_PER_SECOND,
  restoreFloor,
  revisionBumpOf,
} from '../../../src/core/locks/revision-floors.js';
import {
  aheadUntil,
  demandClockPast,
  floorWarnings,
} from '../../../src/ops/recovery/floor-warnings.js';

const NOW = 1_800_000_000;
const INPUTS = { unixSeconds: NOW, ageSeconds: 60, revisionFloor: 0 };
const floorAt = (seconds: number): number => (NOW + seconds) * REVISIONS_PER_SECOND;

t.test('a restore warns if it leaves tokens ahead of the clock', async (t) => {
  const warned = (before: number, more = {}) =>
    floorWarnings(before, { ...INPUTS, ...more }).join();
  t.equal(warned(7), '');
  t.equal(warned(restoreFloor(NOW - 60)), '', 'a cluster that was restored before');
  t.equal(warned(7, { revisionFloor: floorAt(-1) }), '');
  t.match(warned(floorAt(86_400)), /until 2027-01-28T11:16:15.*restore.*--revision-floor/);
  t.match(warned(7, { revisionFloor: floorAt(3_661) }), /until 2027-01-15T09:00:00/);
});

t.test('tokens count as ahead only while a restore could fall below them', async (t) => {
  t.equal(aheadUntil(0, NOW), null);
  t.equal(aheadUntil(revisionBumpOf(7, INPUTS) + 1_000, NOW), null, 'just after a restore');
  t.equal(aheadUntil(floorAt(66), NOW), null);
  t.equal(aheadUntil(floorAt(66) + 1, NOW), '2027-01-15T08:00:06.000Z');
  t.ok(restoreFloor(NOW + 6) > floorAt(66) + 1, 'a restore at that time rises');
});

t.test('a clock before the time of the backup is refused, unless a floor is given', async (t) => {
  const inputs = { ...INPUTS, ageSeconds: 0 };
  t.throws(() => demandClockPast(NOW + 3_600, inputs), {
    message: /shows 2027-01-15T08:00:00.*saved at 2027-01-15T09:00:00.*give --revision-floor/,
  });
  t.doesNotThrow(() => demandClockPast(NOW + 3_600, { ...inputs, revisionFloor: 1 }));
  t.doesNotThrow(() => demandClockPast(NOW - 60, INPUTS));
});
