/** The JSON of /v1/cluster/status. */
import type { Json } from '../../../views/event-json.js';
import type { StatusReply } from '../../../wire/client/query-reply.js';

/** The zones of the members, as this node knows them. */
export interface ZoneSource {
  /** The zone with more than half of the voters, null when there is none. */
  readonly majority: string | null;
  /** Null for a member that is not labelled. */
  zoneOf(nodeId: number): string | null;
}

export function statusJson(status: StatusReply, zones: ZoneSource, clusterId: string): Json {
  const members = status.members.map(({ nodeId, address, role }) => {
    const level = status.counters[`feature_level_${nodeId}`] ?? 0;
    return { node_id: nodeId, address, role, zone: zones.zoneOf(nodeId), feature_level: level };
  });
  const leader = members.find((member) => member.node_id === status.leaderId);
  return {
    node: status.nodeId,
    cluster_id: clusterId,
    role: status.role,
    term: status.term,
    leader: leader === undefined ? null : { node_id: leader.node_id, address: leader.address },
    serving: status.counters['serving'] === 1,
    applied_index: status.appliedIndex,
    commit_index: status.commitIndex,
    revision: status.revision,
    cluster_time: status.clusterTime,
    digest: { value: status.digest, index: status.appliedIndex },
    feature_level: status.featureLevel,
    grace_ms_left: status.counters['grace_ms_left'] ?? 0,
    members,
    zone_majority: zones.majority,
    ...status.transport,
    counters: status.counters,
  };
}
