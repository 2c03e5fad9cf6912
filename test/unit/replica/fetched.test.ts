/**
 * A snapshot that was fetched while entries came that cover it: it counts, and is not installed.
 * None is made over it at the same index.
 */
import t, { type Test } from 'tap';
import { MessageKind } from '../../../src/core/raft/message.js';
import { entries, Follower } from './follower.js';

const SNAPSHOT_AT = 50;

/** It lacks entries 11 to 50, is offered a snapshot, and then sent what it lacks by another. */
function covered(commit: number, last: number): Follower {
  const follower = new Follower();
  const first = { index: 0, logTerm: 0, commit: 10, entries: entries.slice(0, 10) };
  follower.take(MessageKind.Append, 1, 1, first);
  follower.take(MessageKind.SnapshotOffer, 1, 1, { index: SNAPSHOT_AT, logTerm: 1 });
  const rest = { index: 10, logTerm: 1, commit, entries: entries.slice(10, last) };
  follower.take(MessageKind.Append, 3, 2, rest);
  follower.fetched(SNAPSHOT_AT);
  return follower;
}

function check(t: Test, commit: number, last: number, makes: readonly string[]): void {
  const follower = covered(commit, last);
  t.strictSame(follower.asked, [`fetch ${SNAPSHOT_AT}`, ...makes]);
  t.equal(follower.appliedIndex, Math.max(commit, SNAPSHOT_AT));
}

t.test('no snapshot is made at the index of a fetched one', (t) => {
  check(t, 40, 60, []);
  check(t, SNAPSHOT_AT, SNAPSHOT_AT, []);
  t.end();
});

t.test('the next snapshot is made after the fetched one', (t) => {
  check(t, 60, 60, ['make 60']);
  const follower = covered(40, 60);
  follower.take(MessageKind.Heartbeat, 3, 2, { commit: 60 });
  t.strictSame(follower.asked, [`fetch ${SNAPSHOT_AT}`, 'make 60']);
  t.end();
});
