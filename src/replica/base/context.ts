/**
 * The state that every part of the replica sees. Each part declares in its context.ts which further
 * fields it uses and which it may assign. ReplicaState has them all, and documents them.
 */

import type { LockMachine } from '../../core/locks/lock-machine.js';
import type { Raft } from '../../core/raft/raft.js';
import type { MemberRecord } from '../../wire/disk/membership-record.js';
import type { Counters } from '../counters.js';
import type { MembershipView, NewestMembers } from './membership-view.js';
import type { ReplicaOptions } from './options.js';
import type { RunCounts } from './run-counts.js';

export interface BaseContext {
  readonly options: ReplicaOptions;
  readonly raft: Raft;
  readonly machine: LockMachine;
  readonly appliedIndex: number;
  readonly nowUs: number;
  readonly isShuttingDown: boolean;
  readonly membershipView: MembershipView;
  readonly counters: Counters;
  readonly runs: RunCounts;
}

/** The newest members that this node knows of. */
export function newestMembers({ membershipView, raft, machine }: BaseContext): NewestMembers {
  return membershipView.newest(raft, machine);
}

/** The newest members, with the addresses at which they are reached now. */
export function reachableMembers(state: BaseContext): MemberRecord[] {
  const { options } = state;
  return newestMembers(state).records.map((member) => options.withAddresses?.(member) ?? member);
}

/** Where clients reach the leader that this node knows, '' for none. */
export function leaderAddress(state: BaseContext): string {
  const { leaderId } = state.raft;
  for (const member of newestMembers(state).records) {
    if (member.nodeId !== leaderId) continue;
    return (state.options.withAddresses?.(member) ?? member).client;
  }
  return '';
}

/** True when this node may take operations: leader, its term committed and applied up to there. */
export function isServing(state: BaseContext): boolean {
  const { raft } = state;
  return (
    !state.isShuttingDown &&
    raft.isProposing &&
    raft.isTermCommitted &&
    state.appliedIndex >= raft.termStartIndex
  );
}
