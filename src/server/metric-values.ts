/**
 * A node's metrics, one row each. Names and types are stable, because dashboards and alerts use
 * them. Labels have low cardinality (operations, codes, causes, some tenants) and never hold a lock
 * name, a principal or an id.
 */

import { MS_PER_S, US_PER_S } from '../collections/units.js';
import type { ShardState } from '../core/locks/shards/shard-state.js';
import { quorumRoundTripMs } from '../net/peers/round-trips.js';
import type { Family, Sample } from '../observe/families.js';
import { counter, gauge, histogram, labelled } from '../observe/families.js';
import { readFamilies } from '../observe/metrics.js';
import type { HotSpots } from '../replica/events/hot-spots.js';
import type { ReplicaMetrics } from '../replica/metrics.js';
import type { Summary } from '../replica/read/status.js';
import { COMMAND_ROWS, commandRow } from '../schema/commands.js';
import { codeName } from '../schema/errors.js';
import { LeaseEnd, leaseEndName } from '../schema/events.js';
import type { ScrubStatus } from '../storage/scrub/scrub-status.js';
import type { TenantUsage } from '../views/usage.js';
import { ENCRYPTION_METRICS, type EncryptionStatus } from './disk/encryption.js';
import { TRANSPORT_METRICS, type TransportReadings } from './security/transport-metrics.js';
import { WORKLOAD_METRICS, type WorkloadReadings } from './security/workloads/workload-tokens.js';
import { SHARD_METRICS, SYNC_METRICS } from './shard-metrics.js';
import { STATUS_METRICS } from './status-metrics.js';
import { TENANT_METRICS } from './tenant-metrics.js';
import type { SpanCounts } from './tracing/span-export.js';

/** The inputs that do not come from the replica. */
export interface NodeReadings {
  /** As of the last free space check. */
  readonly space: { readonly freeBytes: number; readonly ballastBytes: number };
  readonly historyBytes: number;
  readonly scrub: ScrubStatus;
  /** Null for a node that does not encrypt. */
  readonly encryption: EncryptionStatus | null;
  /** A read or a write of the history has failed since the last snapshot or repair. */
  readonly hasHistoryFailed: boolean;
  /** Null when tracing is off. */
  readonly spans: SpanCounts | null;
  /** ms since each peer was heard last, by node id. */
  readonly silencesMs: ReadonlyMap<number, number>;
  /** Of each peer link that is up, by node id. */
  readonly roundTripsMs: ReadonlyMap<number, number>;
  readonly version: string;
  readonly isReady: boolean;
  /** The value of --memory-max, or its default. */
  readonly memoryBytesMax: number;
  /** The limit on open files. */
  readonly filesMax: number;
  readonly notesDropped: number;
  readonly relays: { readonly openCount: number; readonly openedTotal: number };
  /** The connections of each I/O thread. */
  readonly threadConnections: readonly number[];
  /** One zone has more than half of the voters. */
  readonly hasZoneMajority: boolean;
  readonly transport: TransportReadings;
  readonly workloads: WorkloadReadings;
}

export interface MeasuredReplica {
  readonly meters: ReplicaMetrics;
  readonly pendingAgeMs: number;
  readonly shards: ShardState;
  summary(): Summary;
  hotSpots(): HotSpots;
  tenantUsage(): readonly TenantUsage[];
}

function operationName(kind: number): string {
  return commandRow(kind)?.name ?? `command_${kind}`;
}

function countsOf(counts: Float64Array, label: string, nameOf: (at: number) => string): Sample[] {
  const samples: Sample[] = [];
  counts.forEach((value, at) => {
    if (value > 0) samples.push({ labels: { [label]: nameOf(at) }, value });
  });
  return samples;
}

/** Adds the missing series at 0, because increase() cannot see the step with which one appears. */
function withZeros(samples: Sample[], all: readonly Sample['labels'][]): Sample[] {
  const present = new Set(samples.map(({ labels }) => JSON.stringify(labels)));
  const missing = all.filter((labels) => !present.has(JSON.stringify(labels)));
  return [...samples, ...missing.map((labels) => ({ labels, value: 0 }))];
}

const CAUSES = Object.values(LeaseEnd)
  .filter((cause) => cause !== LeaseEnd.Unknown)
  .map((cause) => ({ cause: leaseEndName(cause) }));
const SUCCESSES = COMMAND_ROWS.filter(({ isLogged }) => isLogged).map(({ name }) => {
  return { operation: name, code: 'OK' };
});
const REFUSALS = [
  'OVERLOADED',
  'NO_SPACE',
  'NO_QUORUM',
  'LIMIT',
  'FORBIDDEN',
  'UNAUTHENTICATED',
].map((code) => ({ code }));

function endsOf(meters: ReplicaMetrics): Sample[] {
  return withZeros(countsOf(meters.ended, 'cause', leaseEndName), CAUSES);
}

function outcomesOf(meters: ReplicaMetrics): Sample[] {
  const samples: Sample[] = [];
  meters.forEachOutcome((kind, code, value) => {
    samples.push({ labels: { operation: operationName(kind), code: codeName(code) }, value });
  });
  return withZeros(samples, SUCCESSES);
}

const OPERATION_METRICS: readonly Family<ReplicaMetrics>[] = [
  counter(
    'holdfast_operations_total',
    'Operations applied, by outcome code; the same on every node.',
    outcomesOf,
  ),
  histogram(
    'holdfast_operation_duration_seconds',
    'Time until an operation was decided, at the leader, its batch included.',
    ({ decisions }) =>
      decisions.flatMap((value, kind) =>
        value === null ? [] : [{ labels: { operation: operationName(kind) }, value }],
      ),
  ),
  counter(
    'holdfast_refused_total',
    'Requests refused by this node before the log, by code.',
    ({ refused }) => withZeros(countsOf(refused, 'code', codeName), REFUSALS),
  ),
  counter('holdfast_leases_ended_total', 'Leases that ended, by cause.', endsOf),
  counter(
    'holdfast_fencing_refusals_total',
    'Stale tokens that guards refused, as they reported it; the same on every node.',
    ({ fencingRefusals }) => fencingRefusals,
  ),
  histogram('holdfast_lease_hold_seconds', 'Cluster time from grant to end.', ({ holds }) => holds),
  histogram(
    'holdfast_wait_seconds',
    'Cluster time that a granted request was queued.',
    ({ waits }) => waits,
  ),
  histogram(
    'holdfast_expiry_lateness_seconds',
    'Cluster time from the deadline of a lease that ran out to its end.',
    ({ lateness }) => lateness,
  ),
  histogram(
    'holdfast_log_append_duration_seconds',
    'Time from an append request until it is durable, including queueing.',
    ({ appends }) => appends,
  ),
  counter(
    'holdfast_leaderless_seconds_total',
    'Time in which this node knew no leader.',
    ({ leaderlessUs }) => leaderlessUs / US_PER_S,
  ),
];

function ranked(shares: readonly number[]): Sample[] {
  return shares.map((value, at) => ({ labels: { rank: at + 1 }, value }));
}

const HOT_SPOT_METRICS: readonly Family<HotSpots>[] = [
  gauge(
    'holdfast_hot_lock_ratio',
    'Share of the newest events that the busiest locks have; the dashboard names them.',
    ({ locks }) => ranked(locks),
  ),
  gauge(
    'holdfast_top_principal_ratio',
    'Share of the newest events that the busiest principals have.',
    ({ principals }) => ranked(principals),
  ),
];

const SCRUB_METRICS: readonly Family<ScrubStatus>[] = [
  counter('holdfast_scrub_bytes_total', 'Bytes read by the disk scrub.', ({ bytes }) => bytes),
  counter('holdfast_scrub_passes_total', 'Scrub passes that have ended.', ({ passes }) => passes),
  counter(
    'holdfast_scrub_passes_failed_total',
    'Scrub passes that failed.',
    ({ passesFailed }) => passesFailed,
  ),
  gauge(
    'holdfast_scrub_age_seconds',
    'Time since the last complete scrub pass, or since the start if there was none.',
    ({ ageMs }) => ageMs / MS_PER_S,
  ),
  gauge(
    'holdfast_scrub_faults',
    'Faults that the disk scrub has found.',
    ({ faults }) => faults.length,
  ),
];

const NODE_METRICS: readonly Family<NodeReadings & { pendingAgeMs: number; status: Summary }>[] = [
  gauge(
    'holdfast_pending_age_seconds',
    'Age of the oldest operation that is not decided.',
    (node) => node.pendingAgeMs / MS_PER_S,
  ),
  gauge(
    'holdfast_disk_free_bytes',
    'Free space on the disk of the log.',
    (node) => node.space.freeBytes,
  ),
  gauge(
    'holdfast_ballast_bytes',
    'Size of the ballast file; 0 if it was released, is disabled or does not fit.',
    (node) => node.space.ballastBytes,
  ),
  counter(
    'holdfast_audit_notes_dropped_total',
    'Refusals and privileged reads that did not reach the audit stream.',
    (node) => node.notesDropped,
  ),
  gauge(
    'holdfast_history_bytes',
    'Disk space used by the audit history.',
    (node) => node.historyBytes,
  ),
  gauge(
    'holdfast_relays',
    'Client connections that this node relays to the leader.',
    (node) => node.relays.openCount,
  ),
  counter(
    'holdfast_relays_total',
    'Relays that this node has opened.',
    (node) => node.relays.openedTotal,
  ),
  gauge('holdfast_io_thread_connections', 'Client connections on each I/O thread.', (node) =>
    node.threadConnections.map((value, at) => ({ labels: { thread: String(at + 1) }, value })),
  ),
  gauge('holdfast_zone_majority', '1 while one zone holds a majority of the voters.', (node) =>
    Number(node.hasZoneMajority),
  ),
  gauge('holdfast_ready', '1 while /readyz answers 200.', (node) => Number(node.isReady)),
  gauge(
    'holdfast_memory_max_bytes',
    'The memory that this node may use.',
    (node) => node.memoryBytesMax,
  ),
  gauge(
    'process_max_fds',
    'The limit on open files, as read at the start.',
    (node) => node.filesMax,
  ),
  gauge('holdfast_build_info', 'Always 1; the labels hold the versions.', ({ version }) => [
    { labels: { version, node_version: process.version }, value: 1 },
  ]),
  gauge(
    'holdfast_peer_last_contact_seconds',
    'Time since a member was heard. Followers hear, and report, only their leader.',
    ({ silencesMs, status: { members, role, leaderId } }) => {
      const isExpected = (peer: number): boolean =>
        members.some(({ nodeId }) => nodeId === peer) &&
        (role !== 'follower' || leaderId === 0 || peer === leaderId);
      return labelled(
        'peer',
        [...silencesMs].filter(([peer]) => isExpected(peer)),
        MS_PER_S,
      );
    },
  ),
  gauge(
    'holdfast_quorum_round_trip_seconds',
    'Round trip from this voter to the nearest majority of voters; absent if it reaches none.',
    ({ roundTripsMs, status: { nodeId, members } }) => {
      const voterIds = members.filter(({ role }) => role === 'voter').map((each) => each.nodeId);
      const ms = quorumRoundTripMs(nodeId, voterIds, roundTripsMs);
      return ms === null ? [] : ms / MS_PER_S;
    },
  ),
  gauge('holdfast_circuit_open', '1 while a dependency is considered unavailable.', (node) =>
    labelled('dependency', [
      ['majority', Number(node.status.leaderId === 0)],
      ['event history', Number(node.hasHistoryFailed)],
      ['span collector', Number(node.spans?.isFailing === true)],
    ]),
  ),
  counter('holdfast_spans_total', 'Spans by export state: sent, failed or dropped.', (node) => {
    const { sent = 0, failed = 0, dropped = 0 } = node.spans ?? {};
    return labelled('state', Object.entries({ sent, failed, dropped }));
  }),
];

export function metricValuesOf(
  replica: MeasuredReplica,
  readings: NodeReadings,
): ReturnType<typeof readFamilies> {
  const status = replica.summary();
  return [
    ...readFamilies(STATUS_METRICS, status),
    ...readFamilies(OPERATION_METRICS, replica.meters),
    ...readFamilies(replica.shards.isSharded ? SHARD_METRICS : [], replica.shards),
    ...readFamilies(replica.shards.isSharded ? SYNC_METRICS : [], replica),
    ...readFamilies(HOT_SPOT_METRICS, replica.hotSpots()),
    ...readFamilies(TENANT_METRICS, replica.tenantUsage()),
    ...readFamilies(NODE_METRICS, { ...readings, status, pendingAgeMs: replica.pendingAgeMs }),
    ...readFamilies(readings.scrub.isEnabled ? SCRUB_METRICS : [], readings.scrub),
    ...readFamilies(ENCRYPTION_METRICS, readings.encryption),
    ...readFamilies(TRANSPORT_METRICS, readings.transport),
    ...readFamilies(WORKLOAD_METRICS, readings.workloads),
  ];
}
