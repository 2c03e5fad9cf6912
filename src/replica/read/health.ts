/** What a node knows of its own health, and as the leader, of the cluster's. */
import { US_PER_MS } from '../../collections/units.js';
import { Role } from '../../core/raft/effects.js';
import { type Impairment, impairmentOf, quorumsOf } from '../../views/tolerance.js';
import type { StatusReply } from '../../wire/client/query-reply.js';
import { Condition } from '../base/conditions.js';
import { isServing } from '../base/context.js';
import { isDiskBehind } from '../batches/batching.js';
import { STALLED_AGE_MS } from '../limits.js';
import {
  hasQuickMajority,
  heardMembers,
  isStuck,
  unreachedBits,
} from '../members/heard-members.js';
import { awaitedMembers } from '../members/open-term.js';
import { Phase } from '../snapshot/compaction-state.js';
import type { ReadContext } from './context.js';

const ROLE_NAMES = ['follower', 'pre-candidate', 'candidate', 'leader'] as const;

export function roleOf({ raft }: ReadContext): StatusReply['role'] {
  return ROLE_NAMES[raft.role] ?? 'follower';
}

/** The state that readiness is derived from. */
export interface Health {
  readonly role: StatusReply['role'];
  readonly leaderId: number;
  readonly isServing: boolean;
  readonly isShuttingDown: boolean;
  /** The node's disk has so many appends waiting that it takes no more entries. */
  readonly isDiskBehind: boolean;
  /** Ms since this node had last applied all that the leader had committed, or AGE_MS_UNKNOWN. */
  readonly ageMs: number;
  /** Ms since this node last heard the leader. It stays low while the node catches up. */
  readonly silenceMs: number;
  readonly isFetchingSnapshot: boolean;
  readonly isCertificateExpired?: boolean;
  readonly hasLostEntries?: boolean;
  /** The node's disk has been slow for a while, and the leader commits quickly without it. */
  readonly isOutpaced?: boolean;
  /** The node leads, but too few of its followers can store entries. */
  readonly isStuck?: boolean;
  /** The running voters that are not yet linked with this starting node in both directions. */
  readonly awaitedVoters?: readonly number[] | undefined;
  /** The members that the first leader of a new cluster must hear from before it serves. */
  readonly awaitedMembers?: readonly number[];
}

export function readHealth(state: ReadContext): Health {
  const nowUs = state.options.clock.nowUs();
  return {
    role: roleOf(state),
    leaderId: state.raft.leaderId,
    isServing: isServing(state),
    isShuttingDown: state.isShuttingDown,
    isDiskBehind: isDiskBehind(state),
    ageMs: state.freshness.ageMs(state.appliedIndex, nowUs),
    silenceMs: Math.max(0, Math.round((nowUs - state.lastCommitUs) / US_PER_MS)),
    isFetchingSnapshot: state.compaction.phase === Phase.Fetching,
    isCertificateExpired: state.access.port.isCertificateExpired === true,
    hasLostEntries: state.raft.hasLostEntries,
    isOutpaced: state.diskDelay.isLasting && state.conditions.hasQuickMajority,
    isStuck: state.raft.role === Role.Leader && isStuck(state),
    awaitedMembers: awaitedMembers(state),
    awaitedVoters: state.options.awaitedVoters?.(),
  };
}

/** True if a commit that needed this node would have to wait for it. */
function isStalled(state: ReadContext): boolean {
  const { raft, freshness, appliedIndex, options } = state;
  if (state.access.port.mayRefuseCluster) return true;
  const follows = raft.role !== Role.Leader && raft.leaderId !== 0;
  if (follows && freshness.ageMs(appliedIndex, options.clock.nowUs()) > STALLED_AGE_MS) return true;
  return isDiskBehind(state) || state.compaction.phase === Phase.Fetching || state.diskDelay.isSlow;
}

/** The counters by which views/tolerance.ts judges this node, apart from its links. */
export function impairmentCounters(state: ReadContext): Record<Impairment, number> {
  return {
    lost_entries: Number(state.raft.hasLostEntries),
    disk_slow: Number(state.diskDelay.isSlow),
    stalled: Number(isStalled(state)),
    disk_low: Number(state.freeSpace.isLow),
  };
}

/** Runs each tick. It prepares what this node's heartbeats and replies say about health. */
export function checkCondition(state: ReadContext, ticks: number): void {
  const { conditions, diskDelay } = state;
  diskDelay.onTicks(ticks, state.lastAppendId, state.durableAppendId);
  conditions.own = unreachedBits(state) | state.predecessor.condition;
  if (isStalled(state)) conditions.own |= Condition.Stalled;
  if (diskDelay.isSlow) conditions.own |= Condition.DiskSlow;
  if (diskDelay.isLasting) conditions.own |= Condition.DiskLasting;
  if (state.freeSpace.isLow) conditions.own |= Condition.DiskLow;
  if (state.raft.role === Role.Leader) conditions.hasQuickMajority = hasQuickMajority(state);
}

export interface Verdict {
  /** Why a majority cannot rely on this node; null if it can. */
  readonly impairment: Impairment | null;
  /** The majorities that can commit. Only a serving leader knows them. */
  readonly quorums: number[][] | null;
}

export function readVerdict(state: ReadContext): Verdict {
  const { nodeId, members } = state.raft;
  const impairment = impairmentOf({ nodeId, counters: impairmentCounters(state) }) ?? null;
  if (!isServing(state)) return { impairment, quorums: null };
  const running = heardMembers(state).filter((each) => members.voters.includes(each.nodeId));
  const quorums = quorumsOf(running, members.voters.length, state.freeSpace.isShort);
  return { impairment, quorums };
}
