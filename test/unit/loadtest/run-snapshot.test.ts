/** What invalidates a run of the profile snapshot. */
import t from 'tap';
import { madeCheck } from '../../../loadtest/profiles/run-snapshot.js';

const sound = { counters: { snapshots_discarded: 0, snapshots_failed: 0 } };

t.test('a failed snapshot is not hidden by a later successful one', async (t) => {
  t.ok(madeCheck(3, [sound, sound]).isKept);
  t.notOk(madeCheck(2, [sound, sound]).isKept, 'the leader’s second is missing');
  for (const counter of Object.keys(sound.counters)) {
    const counters = { ...sound.counters, [counter]: 1 };
    t.notOk(madeCheck(4, [sound, { counters }]).isKept, counter);
  }
  t.notOk(madeCheck(4, [sound, { counters: {} }]).isKept, 'a node that does not tell');
});
