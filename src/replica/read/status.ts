/** Builds a node's status. It contains no secrets and no lock names. */
import { US_PER_MS } from '../../collections/units.js';
import { Role } from '../../core/raft/effects.js';
import { ELECTION_TICKS_MIN, HEARTBEAT_TICKS, TICK_MS } from '../../limits.js';
import type { MemberRow, StatusReply } from '../../wire/client/query-reply.js';
import { isServing, newestMembers, reachableMembers } from '../base/context.js';
import { announcedLevel } from '../members/feature-level.js';
import { isStuck } from '../members/heard-members.js';
import { countedBytes } from '../quotas/memory-bound.js';
import { freeResultsRoom } from '../quotas/result-throttle.js';
import { oldestAudited } from './audit.js';
import type { ReadContext } from './context.js';
import { impairmentCounters, roleOf } from './health.js';

export function memberRows(state: ReadContext): MemberRow[] {
  return reachableMembers(state).map(({ nodeId, client, isLearner }) => ({
    nodeId,
    address: client,
    role: isLearner ? 'learner' : 'voter',
  }));
}

/** The status of one replica; the digest is that of the state at `appliedIndex`. */
export function readStatus(state: ReadContext): StatusReply {
  const transport = state.options.transportStatus?.();
  return { ...readSummary(state), digest: state.machine.digest(), transport };
}

/** A status without the digest, which takes tens of ms to flush under load. */
export type Summary = Omit<StatusReply, 'digest'>;

export function readSummary(state: ReadContext): Summary {
  const { raft, machine, options } = state;
  return {
    nodeId: options.nodeId,
    role: roleOf(state),
    term: raft.term,
    leaderId: raft.leaderId,
    appliedIndex: state.appliedIndex,
    commitIndex: raft.commitIndex,
    revision: machine.revision,
    clusterTime: machine.now,
    featureLevel: machine.featureLevel,
    members: memberRows(state),
    peers: reachableMembers(state).map(({ nodeId, peer }) => [nodeId, peer]),
    counters: readCounters(state),
  };
}

/** Age of the oldest undecided operation. */
export function pendingAgeMs(state: ReadContext): number {
  const { oldestUs } = state.pending;
  if (oldestUs === 0) return 0;
  return Math.max(0, Math.round((state.options.clock.nowUs() - oldestUs) / US_PER_MS));
}

/** The counters and gauges of the status reply. */
function readCounters(state: ReadContext): { [name: string]: number } {
  const { raft, machine, counters, options } = state;
  const gauges: { [name: string]: number } = {
    ...counters,
    ...machine.counts,
    serving: isServing(state) ? 1 : 0,
    last_index: raft.lastIndex,
    durable_index: raft.durableIndex,
    connections: state.connections.size,
    watches: state.watches.count,
    watch_fan_out: state.watches.greatestFanOut(),
    auth_enabled: state.access.identities.isOpen ? 0 : 1,
    watches_behind: state.watches.behind.length,
    oldest_revision: state.events.oldest,
    oldest_audited_revision: oldestAudited(state),
    audit_reads: state.audits.count,
    pending_operations: state.pending.operations + state.open.count,
    pending_reads: state.reads.count,
    ...impairmentCounters(state),
    stuck: Number(raft.role === Role.Leader && isStuck(state)),
    disks_short: state.freeSpace.isShort ? 1 : 0,
    grace_ms_left: graceMsLeft(state),
    ...state.predecessor.counters(),
    snapshot_index: state.compaction.snapshotIndex,
    log_base_index: raft.baseIndex,
    state_bytes: Math.round(countedBytes(state)),
    state_bytes_max: options.stateBytesMax ?? 0,
    free_results: machine.usage.freeResults,
    free_results_max: freeResultsRoom(state),
    results_paced: Number(options.clock.nowUs() < state.accounts.pacedUntilUs),
    http_port: options.httpPort ?? 0,
    heartbeat_ms: (options.timers?.heartbeatTicks ?? HEARTBEAT_TICKS) * TICK_MS,
    election_timeout_ms: (options.timers?.electionTicks ?? ELECTION_TICKS_MIN) * TICK_MS,
  };
  if (machine.shards.isSharded) gauges['shard_attached'] = Number(machine.shards.isAttached);
  for (const { nodeId } of newestMembers(state).records) {
    gauges[`feature_level_${nodeId}`] = announcedLevel(state, nodeId);
    const isUp = nodeId === options.nodeId ? undefined : options.peers.reaches?.(nodeId);
    if (isUp !== undefined) gauges[`link_${nodeId}`] = Number(isUp);
  }
  if (raft.role === Role.Leader) {
    for (const { nodeId, matchIndex } of raft.progress) {
      gauges[`match_index_${nodeId}`] = matchIndex;
    }
  }
  return gauges;
}

/** Only the leader counts its wait for old nodes, as a follower's misses any shortening. */
export function graceMsLeft(state: ReadContext): number {
  const { grantsFrom, now } = state.machine;
  return Math.max(isServing(state) ? state.predecessor.waitMsLeft : 0, grantsFrom - now);
}
