/** The time by which a leader raises the revision counter. */
import t from 'tap';
import { VoterClocks } from '../../../src/replica/members/voter-clocks.js';

t.test('a clock that was corrected long ago does not count', async (t) => {
  const [nowMs, yearMs, dayUs] = [1.8e12, 3.15e10, 8.64e10];
  const clocks = new VoterClocks();
  clocks.onReport(2, nowMs + yearMs, 0);
  clocks.onReport(3, nowMs + yearMs, dayUs);
  clocks.onReport(1, nowMs, dayUs);
  t.strictSame(clocks.majorityTime([1, 2, 3], dayUs), { unixMs: nowMs, isSettled: false });
});
