/**
 * Thrifty replication: an entry is sent at once to just enough voters for a majority. The other
 * members get it together with later entries, and so sync less often (Moraru, Andersen and
 * Kaminsky, "There Is More Consensus in Egalitarian Parliaments", 2013). To Raft, a deferred
 * follower is only a follower with slow messages.
 */
import { DEFERRED_BYTES_MAX } from '../limits.js';
import { majorityOf } from './members.js';
import { type Progress, ProgressState } from './progress.js';
import type { RaftState } from './state.js';

/** Before an entry of `bytes` is appended, defers the followers that its commit does not need. */
export function deferFollowers(state: RaftState, bytes: number): void {
  // A leader whose disk lags behind the commit index does not count itself.
  const countsItself = state.isVoter && state.durableIndex >= state.commitIndex;
  const needed = majorityOf(state.members.voters.length) - (countsItself ? 1 : 0);
  for (let i = 0; i < state.progress.length; i += 1) {
    const progress = state.progress[i] as Progress;
    const deferredBytes = progress.deferredBytes + bytes;
    // A follower that is catching up is never deferred.
    const isInStep = progress.deferredBytes > 0 || progress.nextIndex > state.log.lastIndex;
    const isDeferred =
      isInStep &&
      progress.state === ProgressState.Replicate &&
      deferredBytes <= DEFERRED_BYTES_MAX &&
      (!state.members.voters.includes(progress.nodeId) || votersAhead(state, progress) >= needed);
    progress.deferredBytes = isDeferred ? deferredBytes : 0;
  }
}

/** Counts the voters with a higher matchIndex, or that reached the same one sooner. */
function votersAhead(state: RaftState, progress: Progress): number {
  let count = 0;
  for (let i = 0; i < state.progress.length; i += 1) {
    const other = state.progress[i] as Progress;
    const lead = other.matchIndex - progress.matchIndex || progress.matchOrder - other.matchOrder;
    if (lead > 0 && state.members.voters.includes(other.nodeId)) count += 1;
  }
  return count;
}
