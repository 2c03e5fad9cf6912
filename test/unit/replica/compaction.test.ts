/** When a snapshot is begun, and from what. */
import t from 'tap';
import { MessageKind } from '../../../src/core/raft/message.js';
import { Compaction, staggeredPolicy } from '../../../src/replica/snapshot/compaction-state.js';
import { entries, Follower } from './follower.js';

t.test('a log of many bytes is not replayed, until memory has once been doubted', (t) => {
  const follower = new Follower(100);
  follower.take(MessageKind.Append, 1, 1, { index: 0, logTerm: 0, commit: 10, entries });
  follower.disagrees(10);
  follower.take(MessageKind.Heartbeat, 1, 1, { commit: 20 });
  t.strictSame(follower.asked, ['copy 10', 'make 20']);
  t.end();
});

t.test('five nodes make their snapshots at five different entries', async (t) => {
  const bounds = [1, 2, 3, 4, 5].map((nodeId) => staggeredPolicy(nodeId).entries);
  t.same(bounds, [100_000, 96_000, 92_000, 88_000, 84_000]);
});

t.test('snapshots that are triggered by log size stay staggered', async (t) => {
  const stepBytes = staggeredPolicy(1).logBytes / 5;
  const nodes = [1, 2, 3, 4, 5].map((nodeId) => new Compaction(staggeredPolicy(nodeId)));
  const turns: number[][] = [];
  for (let index = 1; index <= 10; index += 1) {
    for (const node of nodes) node.onApplied(stepBytes + 1);
    const due = nodes.filter((node) => node.isDue(index, false) && node.isHeavyLoad);
    for (const node of due) {
      node.restartCount();
      node.onSnapshot(index, 1);
    }
    turns.push(due.map((node) => nodes.indexOf(node) + 1));
  }
  t.same(turns, [[5], [4], [3], [2], [1], [5], [4], [3], [2], [1]]);
});

t.test('after an install, only a heavy load brings the next snapshot forward', async (t) => {
  const policy = staggeredPolicy(5);
  const isDueAfter = (count: number): boolean => {
    const node = new Compaction(policy);
    node.restartCount();
    node.onSnapshot(1, 1);
    node.onInstalled();
    for (let i = 0; i < count; i += 1) node.onApplied(policy.logBytes / 4 / count);
    return node.isDue(1 + count, false);
  };
  t.ok(isDueAfter(policy.entries / 10), 'a quarter of the bytes in a tenth of the entries');
  t.notOk(isDueAfter(policy.entries / 2), 'not in half of them');
});

t.test(
  'a log that spans ten minutes gets a snapshot, if it is large beside the last',
  async (t) => {
    const isDueAfter = (minutes: number, logMib: number, snapshotMib: number): boolean => {
      const node = new Compaction(staggeredPolicy(1));
      node.onSnapshot(1, snapshotMib << 20);
      node.onApplied(logMib << 20, 5_000_000);
      node.onApplied(1, 5_000_000 + minutes * 60_000);
      return node.isDue(3, false);
    };
    t.ok(isDueAfter(10, 8, 2));
    t.strictSame(
      [isDueAfter(9, 8, 2), isDueAfter(60, 7, 1), isDueAfter(60, 8, 3)],
      [false, false, false],
    );
  },
);
