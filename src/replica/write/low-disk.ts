/**
 * Handles low disk space. A majority stores each entry, so commands that add state are rejected
 * when no majority of voters has space. A leader that is low transfers leadership.
 */

import { MIB } from '../../collections/units.js';
import { Role } from '../../core/raft/effects.js';
import { LOG_FREE_BYTES_LOW, LOG_FREE_BYTES_RECOVERED } from '../../limits.js';
import { isServing } from '../base/context.js';
import { LOW_TRANSFER_TICKS } from '../limits.js';
import { mostAdvanced } from '../members/leader-transfer.js';
import type { DiskContext } from './context.js';

const LOW_MIB = LOG_FREE_BYTES_LOW / MIB;
const RECOVERED_MIB = LOG_FREE_BYTES_RECOVERED / MIB;

/**
 * Each tick, checks whether this node is low on disk space and, on the leader, whether a majority
 * is.
 */
export function checkFreeSpace(state: DiskContext, ticks: number): void {
  const { freeSpace, raft, options } = state;
  freeSpace.onTicks(ticks);
  freeSpace.ownMib = options.freeMib?.() ?? 0;
  const wasLow = freeSpace.isLow;
  freeSpace.isLow = isBelow(freeSpace.ownMib, wasLow);
  // Request a snapshot, which allows older log segments and history to be deleted. That frees few
  // inodes, and the node would end if it found none for the snapshot.
  if (freeSpace.isLow && !wasLow && options.lacksInodes?.() !== true) {
    state.compaction.wantedIndex = Math.max(state.compaction.wantedIndex, state.appliedIndex);
  }
  if (raft.role !== Role.Leader) {
    freeSpace.isShort = false;
    return;
  }
  freeSpace.listen(raft.term, raft.members.voters);
  freeSpace.isShort = isMajorityShort(state);
  if (freeSpace.isLow && freeSpace.pauseTicks === 0 && isServing(state)) leaveLowDisk(state);
}

/** @param isLow whether it was low before: it then needs more free space to count as recovered */
function isBelow(mib: number, isLow: boolean): boolean {
  return mib > 0 && mib < (isLow ? RECOVERED_MIB : LOW_MIB);
}

/** An unreachable voter stores nothing, but it counts only if some voter is low on space. */
function isMajorityShort({ freeSpace, raft }: DiskContext): boolean {
  const { voters } = raft.members;
  let low = 0;
  let silent = 0;
  for (const voter of voters) {
    const mib = voter === raft.nodeId ? freeSpace.ownMib : freeSpace.mibOf(voter);
    if (mib < 0) silent += 1;
    else if (isBelow(mib, freeSpace.isShort)) low += 1;
  }
  return low > 0 && (voters.length - low - silent) * 2 <= voters.length;
}

/**
 * Transfers leadership to the most up-to-date voter with ample disk space. That test is stricter
 * than "not low", so leadership does not return as soon as this node has a little space. Proposals
 * stop during a transfer, so a failed one is not retried at once.
 */
function leaveLowDisk(state: DiskContext): void {
  const { freeSpace, raft, counters } = state;
  const target = mostAdvanced(state, (nodeId) => hasAmpleSpace(state, nodeId));
  if (target === 0 || !raft.transfer(target)) return;
  freeSpace.pauseTicks = LOW_TRANSFER_TICKS;
  counters.low_hand_overs += 1;
}

export function hasAmpleSpace({ freeSpace }: DiskContext, nodeId: number): boolean {
  return freeSpace.mibOf(nodeId) >= RECOVERED_MIB;
}
