/** A restore warns whenever the clock alone may not keep tokens rising. */
import t from 'tap';
import { REVISIONS_PER_SECOND } from '../../../src/core/locks/revision-floors.js';
import { floorWarnings } from '../../../src/ops/recovery/floor-warnings.js';

const INPUTS = { unixSeconds: 1_800_000_000, ageSeconds: 60, revisionFloor: 0, graceMs: 1 };
const floorAt = (seconds: number): number => (INPUTS.unixSeconds + seconds) * REVISIONS_PER_SECOND;

t.test('each reason for --revision-floor has its warning', async (t) => {
  const warned = (before: number, more = {}) =>
    floorWarnings(before, { ...INPUTS, ...more }).join();
  t.equal(warned(7), '');
  t.equal(warned(floorAt(-61)), '', 'a cluster that was restored before');
  t.equal(warned(7, { revisionFloor: floorAt(-1) }), '');
  t.match(warned(7, { ageSeconds: 0 }), /clock of this machine.*older backup.*--revision-floor/);
  t.match(warned(floorAt(0)), /until 2027-01-27T11:17:16.*older backup.*--revision-floor/);
  t.match(warned(7, { revisionFloor: floorAt(60) }), /until 2027-01-15T08:01:00/);
  t.match(warned(floorAt(-1)), /ahead of the clock/, 'overtaken only after the backup');
});
