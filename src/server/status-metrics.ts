/** The metrics that repeat a value of the node's status reply. */
import { MS_PER_S } from '../collections/units.js';
import { counter, type Family, gauge, labelled, type Sample } from '../observe/families.js';
import { COUNTER_ROWS } from '../replica/counters.js';
import type { Summary } from '../replica/read/status.js';

/** The gauge `holdfast_NAME`, whose value is the entry `key` of the status's counters. */
function statusGauge(name: string, help: string, key: string = name): Family<Summary> {
  return gauge(`holdfast_${name}`, help, ({ counters }) => counters[key] ?? 0);
}

/** The counters whose names are `prefix` and a node id. */
function byPeer(prefix: string): (summary: Summary) => Sample[] {
  return ({ counters }) =>
    Object.entries(counters)
      .filter(([key]) => key.startsWith(prefix))
      .map(([key, value]) => ({ labels: { peer: key.slice(prefix.length) }, value }));
}

export const STATUS_METRICS: readonly Family<Summary>[] = [
  ...Object.entries(COUNTER_ROWS).map(([key, [help, name = key]]) =>
    counter<Summary>(`holdfast_${name}_total`, help, ({ counters }) => counters[key] ?? 0),
  ),
  statusGauge('watch_fan_out', 'Most watches of one name or prefix.'),
  statusGauge('auth_enabled', '1 while authentication is on.'),
  statusGauge('audit_reads', 'Pending requests for audit pages.'),
  statusGauge(
    'audit_oldest_revision',
    'Oldest revision of the history.',
    'oldest_audited_revision',
  ),
  statusGauge('disk_low', '1 while the disk of this node is low.'),
  statusGauge(
    'disks_short',
    '1 on a leader that refuses new leases for lack of disk space on the voters.',
  ),
  statusGauge('snapshot_index', 'Log index of the last snapshot.'),
  statusGauge('log_base_index', 'Index before the first entry that is kept.'),
  statusGauge('locks', 'Locks with a record, idle ones included.'),
  statusGauge('leases', 'Leases that have not ended.'),
  statusGauge('waits', 'Queued acquires.'),
  statusGauge('sessions', 'Sessions, ended ones that are remembered included.'),
  statusGauge('results', 'Stored results of requests.'),
  statusGauge('free_results', 'Of those, results of free-form request ids.'),
  statusGauge('free_results_max', 'Their bound: `freeResultsMax`, or what fits into memory.'),
  statusGauge('state_bytes', 'Estimated size of the lock state.'),
  statusGauge(
    'state_bytes_max',
    'Size of the lock state from which this node, as leader, refuses more.',
  ),
  statusGauge('disabled_rules', 'Names and prefixes that operators have disabled.', 'disabled'),
  statusGauge('serving', '1 when this node leads and takes operations.'),
  statusGauge('log_last_index', 'Last index in the log.', 'last_index'),
  statusGauge('log_durable_index', 'Last index on the disk of this node.', 'durable_index'),
  statusGauge('connections', 'Client connections, including those of the HTTP gateway.'),
  statusGauge('pending_operations', 'Operations that wait for a decision.'),
  statusGauge('pending_reads', 'Reads that wait for their answer.'),
  statusGauge('watches', 'Watches.'),
  statusGauge('watches_behind', 'Watches that are catching up.'),
  statusGauge('watch_oldest_revision', 'Oldest revision kept for watches.', 'oldest_revision'),
  gauge(
    'holdfast_match_index',
    'Last index that the leader knows a peer to have on disk.',
    byPeer('match_index_'),
  ),
  gauge(
    'holdfast_peer_link_up',
    '1 while this node reaches the peer port of a member.',
    byPeer('link_'),
  ),
  statusGauge('lost_entries', '1 while this node or its leader lacks acknowledged entries.'),
  statusGauge('stalled', '1 while this node is far behind, fetches a snapshot or has a slow disk.'),
  gauge('holdfast_term', 'Raft term.', ({ term }) => term),
  gauge('holdfast_leader', '1 when this node leads.', ({ role }) => Number(role === 'leader')),
  gauge(
    'holdfast_leader_node_id',
    'Node id of the leader known here, 0 for none.',
    ({ leaderId }) => leaderId,
  ),
  gauge('holdfast_applied_index', 'Last log index applied.', ({ appliedIndex }) => appliedIndex),
  gauge(
    'holdfast_commit_index',
    'Last log index known to be committed.',
    ({ commitIndex }) => commitIndex,
  ),
  gauge('holdfast_revision', 'Revision of the last event.', ({ revision }) => revision),
  gauge(
    'holdfast_cluster_time_seconds',
    'Cluster time: stamp of the last applied entry.',
    ({ clusterTime }) => clusterTime / MS_PER_S,
  ),
  gauge(
    'holdfast_restore_grace_seconds',
    'Time for which nothing is granted after a restore; 0 outside a grace period.',
    ({ counters }) => (counters['grace_ms_left'] ?? 0) / MS_PER_S,
  ),
  gauge('holdfast_feature_level', 'Feature level in force.', ({ featureLevel }) => featureLevel),
  gauge(
    'holdfast_member_feature_level',
    'Feature level that a member announces; 0: this node has no contact with it.',
    ({ members, counters }) =>
      labelled(
        'member',
        members.map(({ nodeId }) => [nodeId, counters[`feature_level_${nodeId}`] ?? 0]),
      ),
  ),
];
