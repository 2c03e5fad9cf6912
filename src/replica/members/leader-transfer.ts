/** Chooses the voter to which a leader transfers leadership. */

import type { BaseContext } from '../base/context.js';

/** Transfers leadership to the most up-to-date voter, unless a transfer is running. */
export function transferLeadership(state: BaseContext): void {
  const { raft } = state;
  if (raft.leaderId !== raft.nodeId || raft.isTransferring) return;
  const target = mostAdvanced(state, () => true);
  if (target !== 0) raft.transfer(target);
}

/** The other voter that passes `mayLead` and reached the highest match index first; 0 for none. */
export function mostAdvanced({ raft }: BaseContext, mayLead: (nodeId: number) => boolean): number {
  const fit = raft.progress.filter(({ nodeId, hasLostEntries }) => {
    return !hasLostEntries && raft.members.voters.includes(nodeId) && mayLead(nodeId);
  });
  fit.sort(
    (left, right) => right.matchIndex - left.matchIndex || left.matchOrder - right.matchOrder,
  );
  return fit[0]?.nodeId ?? 0;
}
