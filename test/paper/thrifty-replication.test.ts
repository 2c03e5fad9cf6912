/** Thrifty replication: which followers are deferred, and that none is for long. */
import t from 'tap';
import { DEFERRED_BYTES_MAX, DEFERRED_TICKS_MAX } from '../../src/core/limits.js';
import { EntryKind, MessageKind } from '../../src/core/raft/message.js';
import type { Raft } from '../../src/core/raft/raft.js';
import { leaderWith, messageOf, take, takeDurable } from './single.js';

const SMALL = new Uint8Array(100);
const LEARNER = 6;

function acknowledge(raft: Raft, ...nodeIds: number[]): void {
  const fields = { term: raft.term, index: raft.lastIndex };
  for (const from of nodeIds) raft.step(messageOf(MessageKind.AppendReply, from, 1, fields));
}

/** Of five voters; the learner answered first, then nodes 5 and 3. */
function leader(): Raft {
  const raft = leaderWith({ voters: [1, 2, 3, 4, 5], learners: [LEARNER] });
  acknowledge(raft, LEARNER, 5, 3, 2, 4);
  takeDurable(raft);
  return raft;
}

/** The appends of a turn, as `to×entries`. */
function sent(raft: Raft): string {
  const appends = takeDurable(raft).filter(({ kind }) => kind === MessageKind.Append);
  return appends.map(({ to, entries }) => `${to}×${entries.length}`).join(' ');
}

function proposeThrifty(raft: Raft, data = SMALL): string {
  raft.propose(EntryKind.Batch, data, true);
  return sent(raft);
}

function tickThrough(raft: Raft): string {
  for (let tick = 0; tick < DEFERRED_TICKS_MAX; tick += 1) raft.tick();
  return sent(raft);
}

t.test('the two quickest voters get each entry, the others several in one append', async (t) => {
  const raft = leader();
  for (let entry = 0; entry < 3; entry += 1) {
    t.equal(proposeThrifty(raft), '3×1 5×1');
    acknowledge(raft, 3, 5);
    t.equal(raft.commitIndex, raft.lastIndex);
  }
  t.equal(tickThrough(raft), '2×3 4×3 6×3');
});

t.test('a chosen voter that is silent delays one commit, and loses its place', async (t) => {
  const raft = leader();
  proposeThrifty(raft);
  acknowledge(raft, 3);
  t.equal(raft.commitIndex, raft.lastIndex - 1);
  tickThrough(raft);
  acknowledge(raft, 4, 2);
  t.equal(raft.commitIndex, raft.lastIndex);
  t.equal(proposeThrifty(raft), '3×1 4×1');
});

t.test('a leader with a slow disk chooses a majority without itself', async (t) => {
  const raft = leader();
  raft.propose(EntryKind.Batch, SMALL);
  take(raft);
  acknowledge(raft, 2, 3, 4, 5);
  t.equal(proposeThrifty(raft), '2×1 3×1 4×1');
});

t.test('entries deferred for a follower are bounded in bytes', async (t) => {
  const raft = leader();
  t.equal(proposeThrifty(raft, new Uint8Array(DEFERRED_BYTES_MAX)), '3×1 5×1');
  t.equal(proposeThrifty(raft), '2×2 3×1 4×2 5×1 6×2');
});

t.test('a read round, a transfer and a plain proposal wait for no tick', async (t) => {
  const causes = [
    (raft: Raft) => raft.readIndex(1),
    (raft: Raft) => raft.transfer(2),
    (raft: Raft) => raft.propose(EntryKind.Batch, SMALL),
  ];
  for (const cause of causes) {
    const raft = leader();
    proposeThrifty(raft);
    cause(raft);
    t.match(sent(raft), /^2×1 4×1 6×1/);
  }
});
