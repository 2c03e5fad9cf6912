/**
 * Single-server membership changes (thesis §4.1, §4.2). A membership takes effect when its entry is
 * appended, committed or not, and is reverted if the entry is truncated. The majorities of any two
 * leaders therefore overlap.
 */
import { assert } from '../../collections/assert.js';
import { Role } from './effects.js';
import { addProgress, becomeFollower } from './election.js';
import type { Members } from './members.js';
import { type Entry, EntryKind, MessageKind } from './message.js';
import { newMessage, type RaftState, sendNow } from './state.js';

/** Why a change cannot be proposed here and now. */
export const ChangeRefusal = {
  None: 0,
  /** This node is not leader, is transferring leadership, or has no commit in its term. */
  NotReady: 1,
  /** The change before it is not committed yet. */
  Pending: 2,
  /** More than one voter would be added or removed, or a node would be voter and learner. */
  TooMuch: 3,
  /** No voter would be left. */
  NoVoter: 4,
} as const;
export type ChangeRefusal = (typeof ChangeRefusal)[keyof typeof ChangeRefusal];

/** Notes an entry that was appended; a membership is in force from here on. */
export function noteAppended(state: RaftState, entry: Entry): void {
  if (entry.kind !== EntryKind.Membership) return;
  state.memberships.push({ index: entry.index, members: state.readMembers(entry.data) });
  putInForce(state);
}

/** Reverts the memberships of the entries truncated from `index` on. */
export function noteTruncated(state: RaftState, index: number): void {
  const { memberships } = state;
  let newest = memberships.length - 1;
  if ((memberships[newest] as { index: number }).index < index) return;
  while ((memberships[newest] as { index: number }).index >= index) newest -= 1;
  assert(newest >= 0, 'membership: the base membership is never truncated');
  memberships.length = newest + 1;
  putInForce(state);
}

/** A snapshot at `index` with these members has replaced the log. */
export function noteReset(state: RaftState, index: number, members: Members): void {
  state.memberships.length = 0;
  state.memberships.push({ index, members });
  putInForce(state);
}

/** Drops memberships older than the one in force at the log's base. */
export function noteCompacted(state: RaftState, index: number): void {
  const { memberships } = state;
  let past = 0;
  while (past + 1 < memberships.length) {
    if ((memberships[past + 1] as { index: number }).index > index) break;
    past += 1;
  }
  memberships.splice(0, past);
}

function putInForce(state: RaftState): void {
  const { members } = state.memberships[state.memberships.length - 1] as { members: Members };
  state.members = members;
  if (state.role !== Role.Leader) return;
  const { voters, learners } = members;
  state.progress = state.progress.filter(({ nodeId }) => {
    return voters.includes(nodeId) || learners.includes(nodeId);
  });
  addProgress(state, voters);
  addProgress(state, learners);
  if (!voters.includes(state.transferTarget)) state.transferTarget = 0;
  state.isLeaving = !state.isVoter;
}

/**
 * A removed voter may still campaign until it knows that its removal is committed. It may be the
 * only node with that entry, in which case no other node can win (thesis §4.2.2). It does not count
 * its own vote.
 */
export function mayCampaign(state: RaftState): boolean {
  if (state.lostIndex > state.log.lastIndex) return false;
  if (state.isVoter) return true;
  const before = state.memberships[state.memberships.length - 2];
  if (before === undefined || membershipIndex(state) <= state.commitIndex) return false;
  return before.members.voters.includes(state.nodeId);
}

/** Index of the entry whose membership is in force; that of the base when none came after it. */
export function membershipIndex(state: RaftState): number {
  return (state.memberships[state.memberships.length - 1] as { index: number }).index;
}

/** Whether a leader may propose `next`: one voter at a time, one change at a time. */
export function refuseChange(state: RaftState, next: Members): ChangeRefusal {
  const isReady =
    state.role === Role.Leader &&
    state.isTermOpen &&
    state.transferTarget === 0 &&
    // Until it commits in its own term, a leader may be unaware of a committed change.
    state.commitIndex >= state.termStartIndex;
  if (!isReady) return ChangeRefusal.NotReady;
  if (membershipIndex(state) > state.commitIndex) return ChangeRefusal.Pending;
  const { voters, learners } = next;
  if (voters.length === 0) return ChangeRefusal.NoVoter;
  if (learners.some((nodeId) => voters.includes(nodeId))) return ChangeRefusal.TooMuch;
  const now = state.members.voters;
  const come = voters.filter((nodeId) => !now.includes(nodeId)).length;
  const gone = now.filter((nodeId) => !voters.includes(nodeId)).length;
  return come + gone > 1 ? ChangeRefusal.TooMuch : ChangeRefusal.None;
}

/**
 * A removed leader steps down once its removal is committed (thesis §4.2.2). It sends TimeoutNow to
 * the most up-to-date voter, which avoids an election timeout.
 */
export function leaveWhenCommitted(state: RaftState): void {
  if (state.role !== Role.Leader || membershipIndex(state) > state.commitIndex) return;
  let best = 0;
  let match = -1;
  for (const { nodeId, matchIndex } of state.progress) {
    if (matchIndex <= match || !state.members.voters.includes(nodeId)) continue;
    best = nodeId;
    match = matchIndex;
  }
  if (best !== 0) sendNow(state, newMessage(state, MessageKind.TimeoutNow, best));
  becomeFollower(state, state.term, 0);
}
