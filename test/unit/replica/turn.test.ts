/** The order of a follower's work. */
import t from 'tap';
import { Entry, EntryKind, MessageKind } from '../../../src/core/raft/message.js';
import { APPLY_PUT_OFF_ENTRIES_MAX, APPLY_PUT_OFF_US_MAX } from '../../../src/replica/limits.js';
import { EntryWriter } from '../../../src/wire/disk/entry.js';
import { entries, Follower } from './follower.js';

/** A follower that has ten entries on their way to its disk, `commit` of them committed. */
function writing(commit: number): Follower {
  const follower = new Follower();
  follower.isDiskBusy = true;
  const append = { index: 0, logTerm: 0, commit, entries: entries.slice(0, 10) };
  follower.take(MessageKind.Append, 1, 1, append);
  return follower;
}

t.test('a follower applies an entry once it has sent its acknowledgement', async (t) => {
  const follower = writing(APPLY_PUT_OFF_ENTRIES_MAX);
  t.equal(follower.appliedIndex, 0);
  follower.isDiskBusy = false;
  follower.settle();
  t.equal(follower.appliedIndex, APPLY_PUT_OFF_ENTRIES_MAX);
});

t.test('a slow disk delays a follower’s apply by a few entries at most', async (t) => {
  t.equal(writing(APPLY_PUT_OFF_ENTRIES_MAX + 1).appliedIndex, APPLY_PUT_OFF_ENTRIES_MAX + 1);
});

t.test('a hung disk does not keep a follower from applying a committed entry', async (t) => {
  const follower = writing(1);
  follower.nowUs += APPLY_PUT_OFF_US_MAX;
  follower.settle();
  t.equal(follower.appliedIndex, 1);
});

t.test('after a leader change, committed entries apply and truncated ones do not', async (t) => {
  const follower = writing(1);
  const writer = new EntryWriter();
  writer.open();
  const noOp = new Entry(2, 2, EntryKind.NoOp, writer.close(777, 1, new Uint8Array(16)));
  follower.take(MessageKind.Append, 3, 2, { index: 1, logTerm: 1, commit: 2, entries: [noOp] });
  t.equal(follower.appliedIndex, 0);
  follower.isDiskBusy = false;
  follower.settle();
  t.same([follower.appliedIndex, follower.clusterTimeMs], [2, 777]);
});
