/**
 * Builds a node's metric families at a scrape. Labels have low cardinality (operations, codes,
 * causes) and never hold a lock name, a principal or an id.
 */

import type { Buckets } from '../collections/buckets.js';
import { MS_PER_S, US_PER_S } from '../collections/units.js';
import type { CountedBuckets, Family, Labels, Sample } from '../observe/families.js';
import type { NodeMetrics } from '../observe/metrics.js';
import type { HotSpots } from '../replica/events/hot-spots.js';
import type { ReplicaMetrics } from '../replica/metrics.js';
import type { Summary } from '../replica/read/status.js';
import { COMMAND_ROWS } from '../schema/commands.js';
import { LeaseEnd } from '../schema/events.js';
import type { ScrubStatus } from '../storage/scrub/scrub-status.js';
import { codeName, leaseEndName } from '../views/event-json.js';
import { type TransportReadings, transportFamilies } from './security/transport-metrics.js';
import { type EncryptionStatus, encryptionFamilies } from './shard/encryption.js';
import type { SpanCounts } from './tracing/span-export.js';

/** The inputs that do not come from the replica. */
export interface NodeReadings {
  /** As of the last free space check. */
  readonly space: { readonly freeBytes: number; readonly ballastBytes: number };
  readonly historyBytes: number;
  readonly scrub: ScrubStatus;
  /** Null for a node that does not encrypt. */
  readonly encryption: EncryptionStatus | null;
  /** The history was unreadable and now begins at the newest snapshot. */
  readonly isHistoryGivenUp: boolean;
  /** Null when tracing is off. */
  readonly spans: SpanCounts | null;
  /** ms since each peer was heard last, by node id. */
  readonly silencesMs: ReadonlyMap<number, number>;
  readonly version: string;
  readonly notesDropped: number;
  /** One zone has more than half of the voters. */
  readonly hasZoneMajority: boolean;
  readonly transport: TransportReadings;
}

export interface MeasuredReplica {
  readonly meters: ReplicaMetrics;
  readonly pendingAgeMs: number;
  summary(): Summary;
  hotSpots(): HotSpots;
}

const NO_SPANS: SpanCounts = { sent: 0, failed: 0, dropped: 0, isFailing: false };

const OPERATIONS = new Map<number, string>(COMMAND_ROWS.map(({ number, name }) => [number, name]));

function operationName(kind: number): string {
  return OPERATIONS.get(kind) ?? `command_${kind}`;
}

function counted(buckets: Buckets, labels: Labels = {}): CountedBuckets {
  const bounds = buckets.boundsMs.map((ms) => ms / MS_PER_S);
  return { labels, bounds, counts: buckets.counts, sum: buckets.sumMs / MS_PER_S };
}

function countsOf(counts: Float64Array, label: string, nameOf: (at: number) => string): Sample[] {
  const samples: Sample[] = [];
  counts.forEach((value, at) => {
    if (value > 0) samples.push({ labels: { [label]: nameOf(at) }, value });
  });
  return samples;
}

function operationFamilies(meters: ReplicaMetrics): Family[] {
  const samples: Sample[] = [];
  meters.forEachOutcome((kind, code, value) => {
    samples.push({ labels: { operation: operationName(kind), code: codeName(code) }, value });
  });
  const decisions = meters.decisions.flatMap((buckets, kind) =>
    buckets === null ? [] : [counted(buckets, { operation: operationName(kind) })],
  );
  return [
    {
      name: 'holdfast_operations_total',
      help: 'Operations applied, by outcome code; the same on every node.',
      kind: 'counter',
      samples,
    },
    {
      name: 'holdfast_operation_duration_seconds',
      help: 'Time until an operation was decided, at the leader, its batch included.',
      kind: 'histogram',
      buckets: decisions,
    },
    {
      name: 'holdfast_refused_total',
      help: 'Requests refused by this node before the log, by code.',
      kind: 'counter',
      samples: countsOf(meters.refused, 'code', codeName),
    },
  ];
}

/** The forced series starts at 0, so that increase() sees the first forced release. */
function endsOf(meters: ReplicaMetrics): Sample[] {
  const samples = countsOf(meters.ended, 'cause', leaseEndName);
  if (meters.ended[LeaseEnd.Forced] !== 0) return samples;
  return [...samples, { labels: { cause: leaseEndName(LeaseEnd.Forced) }, value: 0 }];
}

function lockFamilies(meters: ReplicaMetrics): Family[] {
  return [
    {
      name: 'holdfast_leases_ended_total',
      help: 'Leases that ended, by cause.',
      kind: 'counter',
      samples: endsOf(meters),
    },
    counter(
      'holdfast_fencing_refusals_total',
      'Stale tokens that guards refused, as they reported it; the same on every node.',
      meters.fencingRefusals,
    ),
    {
      name: 'holdfast_lease_hold_seconds',
      help: 'Cluster time from grant to end.',
      kind: 'histogram',
      buckets: [counted(meters.holds)],
    },
    {
      name: 'holdfast_wait_seconds',
      help: 'Cluster time that a granted request was queued.',
      kind: 'histogram',
      buckets: [counted(meters.waits)],
    },
    {
      name: 'holdfast_expiry_lateness_seconds',
      help: 'Cluster time from the deadline of a lease that ran out to its end.',
      kind: 'histogram',
      buckets: [counted(meters.lateness)],
    },
  ];
}

function hotFamilies({ locks, principals }: HotSpots): Family[] {
  const ranked = (shares: readonly number[]): Sample[] =>
    shares.map((value, at) => ({ labels: { rank: String(at + 1) }, value }));
  return [
    gaugeOf(
      'holdfast_hot_lock_ratio',
      'Share of the newest events that the busiest locks have; the dashboard names them.',
      ranked(locks),
    ),
    gaugeOf(
      'holdfast_top_principal_ratio',
      'Share of the newest events that the busiest principals have.',
      ranked(principals),
    ),
  ];
}

function gaugeOf(name: string, help: string, samples: readonly Sample[]): Family {
  return { name, help, kind: 'gauge', samples };
}

function gauge(name: string, help: string, value: number): Family {
  return gaugeOf(name, help, [{ labels: {}, value }]);
}

function counter(name: string, help: string, value: number): Family {
  return { name, help, kind: 'counter', samples: [{ labels: {}, value }] };
}

/** Empty when the disk scrub is disabled. */
function scrubFamilies(scrub: ScrubStatus): Family[] {
  const { isEnabled, bytes, passes, passesFailed, ageMs, faults } = scrub;
  if (!isEnabled) return [];
  return [
    counter('holdfast_scrub_bytes_total', 'Bytes read by the disk scrub.', bytes),
    counter('holdfast_scrub_passes_total', 'Scrub passes that have ended.', passes),
    counter('holdfast_scrub_passes_failed_total', 'Scrub passes that failed.', passesFailed),
    gauge(
      'holdfast_scrub_age_seconds',
      'Time since the last complete scrub pass, or since the start if there was none.',
      ageMs / MS_PER_S,
    ),
    gauge('holdfast_scrub_faults', 'Faults that the disk scrub has found.', faults.length),
  ];
}

function nodeFamilies(replica: MeasuredReplica, readings: NodeReadings): Family[] {
  const { meters, pendingAgeMs } = replica;
  return [
    {
      name: 'holdfast_log_append_duration_seconds',
      help: 'Time from an append request until it is durable, including queueing.',
      kind: 'histogram',
      buckets: [counted(meters.appends)],
    },
    {
      name: 'holdfast_leaderless_seconds_total',
      help: 'Time in which this node knew no leader.',
      kind: 'counter',
      samples: [{ labels: {}, value: meters.leaderlessUs / US_PER_S }],
    },
    gauge(
      'holdfast_pending_age_seconds',
      'Age of the oldest operation that is not decided.',
      pendingAgeMs / MS_PER_S,
    ),
    gauge(
      'holdfast_disk_free_bytes',
      'Free space on the disk of the log.',
      readings.space.freeBytes,
    ),
    gauge(
      'holdfast_ballast_bytes',
      'Size of the ballast file; 0 if it was released, is disabled or does not fit.',
      readings.space.ballastBytes,
    ),
    counter(
      'holdfast_audit_notes_dropped_total',
      'Refusals and privileged reads that did not reach the audit stream.',
      readings.notesDropped,
    ),
    gauge('holdfast_history_bytes', 'Disk space used by the audit history.', readings.historyBytes),
    gauge(
      'holdfast_zone_majority',
      '1 while one zone holds a majority of the voters.',
      readings.hasZoneMajority ? 1 : 0,
    ),
    gaugeOf('holdfast_build_info', 'Always 1; the labels hold the versions.', [
      { labels: { version: readings.version, node_version: process.version }, value: 1 },
    ]),
  ];
}

/** Metrics of peers and external dependencies. */
function outsideFamilies(status: Summary, readings: NodeReadings): Family[] {
  const { spans, silencesMs } = readings;
  const { sent, failed, dropped, isFailing } = spans ?? NO_SPANS;
  const circuits: readonly (readonly [string, boolean])[] = [
    ['majority', status.leaderId === 0],
    ['event history', readings.isHistoryGivenUp],
    ['span collector', isFailing],
  ];
  return [
    gaugeOf(
      'holdfast_peer_last_contact_seconds',
      'Time since a peer was heard; followers hear only their leader.',
      [...silencesMs].map(([nodeId, ms]) => {
        return { labels: { peer: String(nodeId) }, value: ms / MS_PER_S };
      }),
    ),
    gauge(
      'holdfast_restore_grace_seconds',
      'Time for which nothing is granted after a restore; 0 outside a grace period.',
      (status.counters['grace_ms_left'] ?? 0) / MS_PER_S,
    ),
    gauge('holdfast_feature_level', 'Feature level in force.', status.featureLevel),
    gaugeOf(
      'holdfast_member_feature_level',
      'Feature level that a member announces; 0: this node has no contact with it.',
      status.members.map(({ nodeId }) => {
        const value = status.counters[`feature_level_${nodeId}`] ?? 0;
        return { labels: { member: String(nodeId) }, value };
      }),
    ),
    gaugeOf(
      'holdfast_circuit_open',
      '1 while a dependency is considered unavailable.',
      circuits.map(([dependency, isOpen]) => ({ labels: { dependency }, value: isOpen ? 1 : 0 })),
    ),
    {
      name: 'holdfast_spans_total',
      help: 'Spans by export state: sent, failed or dropped.',
      kind: 'counter',
      samples: Object.entries({ sent, failed, dropped }).map(([state, value]) => {
        return { labels: { state }, value };
      }),
    },
  ];
}

export function metricValuesOf(replica: MeasuredReplica, readings: NodeReadings): NodeMetrics {
  const { meters } = replica;
  const status = replica.summary();
  return {
    term: status.term,
    isLeader: status.role === 'leader',
    leaderId: status.leaderId,
    appliedIndex: status.appliedIndex,
    commitIndex: status.commitIndex,
    revision: status.revision,
    clusterTimeMs: status.clusterTime,
    counters: status.counters,
    families: [
      ...operationFamilies(meters),
      ...lockFamilies(meters),
      ...hotFamilies(replica.hotSpots()),
      ...nodeFamilies(replica, readings),
      ...scrubFamilies(readings.scrub),
      ...encryptionFamilies(readings.encryption),
      ...transportFamilies(readings.transport),
      ...outsideFamilies(status, readings),
    ],
  };
}
