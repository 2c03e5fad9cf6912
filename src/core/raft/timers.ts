/**
 * What a tick does: election timeouts, CheckQuorum, heartbeats and the end of a transfer (Raft
 * §5.2; thesis §3.10, §6.2).
 */
import { DEFERRED_TICKS_MAX, SLOW_EXCHANGE_TIMEOUTS_MAX } from '../limits.js';
import { Role } from './effects.js';
import { becomeFollower, campaignPreVote, checkQuorum } from './election.js';
import { mayCampaign } from './membership.js';
import { type Message, MessageKind } from './message.js';
import { abortOverdueReads } from './read-index.js';
import { beatInterval, heartbeatTo, sendDeferred } from './sending.js';
import { newMessage, type RaftState } from './state.js';

export function tick(state: RaftState): void {
  state.ticks += 1;
  if (state.role === Role.Leader) tickLeader(state);
  else tickOther(state);
}

/**
 * A node does not campaign while it writes. Its vote requests would wait behind those writes, and
 * a vote that it is storing has not had the time to elect anybody.
 */
function tickOther(state: RaftState): void {
  abortOverdueReads(state);
  const isWriting = state.pendingAppends.length > 0;
  if (isWriting && state.leaderId === 0) return;
  state.electionElapsed += 1;
  if (state.electionElapsed < state.electionTimeout || !mayCampaign(state)) return;
  if (isWriting) becomeFollower(state, state.term, 0);
  else campaignPreVote(state);
}

function tickLeader(state: RaftState): void {
  const { electionTicks, heartbeatTicks } = state.timers;
  state.electionElapsed += 1;
  if (state.electionElapsed >= electionTicks) {
    state.electionElapsed = 0;
    checkQuorum(state);
    if (state.role !== Role.Leader) return;
  }
  state.commitLag.track(state.commitIndex, state.log.lastIndex);
  state.diskLag.track(state.durableIndex, state.commitIndex);
  if (state.transferTarget !== 0) {
    // Restart the disk's lag, so that a failed transfer is not followed by another one at once.
    state.diskLag.reset();
    state.transferElapsed += 1;
    if (state.transferElapsed >= transferTicks(state)) state.transferTarget = 0;
  }
  if (state.ticks % DEFERRED_TICKS_MAX === 0) sendDeferred(state);
  state.heartbeatElapsed += 1;
  if (state.heartbeatElapsed >= heartbeatTicks) beatInterval(state);
}

/**
 * A leader's heartbeats, or a follower's answer to one. They confirm no read round and acknowledge
 * no entry, so each says no more than a late duplicate of an earlier message.
 */
export function signsOfLife(state: RaftState): Message[] {
  if (state.role === Role.Leader) return state.progress.map((each) => heartbeatTo(state, each));
  if (state.role !== Role.Follower || state.leaderId === 0) return [];
  const reply = newMessage(state, MessageKind.HeartbeatReply, state.leaderId);
  reply.reject = state.lostIndex > state.log.lastIndex || state.isAhead;
  return [reply];
}

/** The target finishes a write, stores the rest of the log, and stores its term: three commits. */
function transferTicks({ timers: { electionTicks }, commitLag }: RaftState): number {
  return Math.min(
    electionTicks + 3 * commitLag.lastTicks,
    SLOW_EXCHANGE_TIMEOUTS_MAX * electionTicks,
  );
}

/**
 * True when an entry that the followers committed without the leader is still not on its disk after
 * two election timeouts. With equally slow disks the leader can be one commit behind, so the lag
 * must also exceed two commits.
 */
export function isLeaderDiskSlow({ role, timers, commitLag, diskLag }: RaftState): boolean {
  const usualTicks = Math.max(timers.electionTicks, commitLag.lastTicks, commitLag.waitingTicks);
  return role === Role.Leader && diskLag.waitingTicks >= 2 * usualTicks;
}
