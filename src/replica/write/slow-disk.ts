/**
 * Moves leadership off a disk that is much slower than a majority's. Followers commit without that
 * disk, but the leader stops proposing once its queue of appends is full.
 */
import { isServing } from '../base/context.js';
import { mostAdvanced } from '../members/leader-transfer.js';
import type { DiskContext } from './context.js';
import { hasAmpleSpace } from './low-disk.js';

/** Runs each tick. A target that is low on space is the second choice: it would transfer again. */
export function leaveSlowDisk(state: DiskContext): void {
  const { raft, counters, options } = state;
  if (!raft.isDiskSlow || !isServing(state)) return;
  const isCurrent = (nodeId: number): boolean =>
    raft.progress.some((peer) => peer.nodeId === nodeId && peer.matchIndex > raft.durableIndex);
  const isHeard = (nodeId: number): boolean => state.freeSpace.mibOf(nodeId) >= 0;
  const mayLead = (nodeId: number): boolean => isCurrent(nodeId) && isHeard(nodeId);
  const target =
    mostAdvanced(state, (nodeId) => mayLead(nodeId) && hasAmpleSpace(state, nodeId)) ||
    mostAdvanced(state, mayLead);
  if (target === 0 || !raft.transfer(target)) return;
  counters.slow_hand_overs += 1;
  options.onSlowDisk?.(target);
}
