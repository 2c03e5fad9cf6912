/** A follower whose disk was reverted to an older copy, which Raft itself does not allow for. */
import t from 'tap';
import { MessageKind } from '../../src/core/raft/message.js';
import { entriesOf, messageOf, raftWith, takeDurable, tickToCampaign } from './single.js';

/** Node 1 had acknowledged five entries of node 2. Its copy ends with one that was replaced. */
function reverted() {
  const raft = raftWith({ log: [1, 1], commitIndex: 1 });
  raft.step(messageOf(MessageKind.Heartbeat, 2, 1, { term: 2, commit: 5 }));
  return { raft, replies: takeDurable(raft) };
}

t.test('it commits none of its old entries, and tells the leader', async (t) => {
  const { raft, replies } = reverted();
  t.equal(raft.commitIndex, 1);
  t.strictSame(
    replies.map(({ kind, reject }) => [kind, reject]),
    [[MessageKind.HeartbeatReply, true]],
  );
});

t.test('it helps to elect only a node that can have the lost entries', async (t) => {
  const { raft } = reverted();
  t.throws(() => tickToCampaign(raft), /does not fire/);
  for (const kind of [MessageKind.PreVote, MessageKind.Vote]) {
    raft.step(messageOf(kind, 3, 1, { term: 3, index: 6, logTerm: 1 }));
    t.equal(takeDurable(raft).at(-1)?.reject, true, 'a longer log of a deposed leader');
    for (const [index, isRefused] of [
      [4, true],
      [5, false],
    ] as const) {
      raft.step(messageOf(kind, 3, 1, { term: 3, index, logTerm: 2 }));
      t.equal(takeDurable(raft).at(-1)?.reject, isRefused, `kind ${kind}, last index ${index}`);
    }
  }
});

t.test('it is an ordinary node again once a new leader has sent the entries', async (t) => {
  const { raft } = reverted();
  const entries = entriesOf([2, 2, 2, 2, 3], 2);
  raft.step(messageOf(MessageKind.Append, 3, 1, { term: 3, index: 1, logTerm: 1, entries }));
  takeDurable(raft);
  t.ok(tickToCampaign(raft) > 0);
});
