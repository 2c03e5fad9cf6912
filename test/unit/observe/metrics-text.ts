/** A sample of every metric that the product exports, in the Prometheus text format. */

import { allocatorBytes, Metrics } from '../../../src/observe/metrics.js';
import { metricsText as deliveryText } from '../../../src/ops/audit-export/metrics-file.js';
import { ReplicaMetrics } from '../../../src/replica/metrics.js';
import { metricValuesOf } from '../../../src/server/metric-values.js';
import { STATUS_METRICS } from '../../../src/server/status-metrics.js';
import { FaultKind } from '../../../src/storage/scrub/fault.js';
import { shardsOf } from '../gateway/shard-map.js';

const STATUS = {
  nodeId: 1,
  role: 'leader',
  term: 2,
  leaderId: 1,
  appliedIndex: 3,
  commitIndex: 3,
  revision: 4,
  clusterTime: 5,
  featureLevel: 1,
  members: [
    { nodeId: 1, address: 'a:1', role: 'voter' },
    { nodeId: 2, address: 'b:1', role: 'voter' },
  ],
  peers: [],
  counters: { match_index_2: 3, last_index: 3, disabled: 2 },
} as const;

/** The counters of the status that some metric reads. */
export function measuredCounters(): string[] {
  const keys: string[] = [];
  const counters = new Proxy({}, { get: (_target, key) => keys.push(String(key)) });
  for (const { read } of STATUS_METRICS) read({ ...STATUS, counters });
  return keys;
}

/** The metrics of a node in which everything has happened once. */
async function nodeText(): Promise<string> {
  const meters = new ReplicaMetrics();
  meters.onApplied(36, 0);
  meters.onApplied(36, 10);
  meters.onEntry(3);
  meters.onRefused(44);
  meters.ended[2] = 1;
  meters.fencingRefusals = 3;
  meters.holds.observe(1_500);
  meters.waits.observe(20);
  meters.onAppendRequest(1, 1_000);
  meters.onDurable(1, 4_000);
  const hotSpots = () => ({ locks: [0.75, 0.25], principals: [1] });
  const replica = {
    meters,
    tenantUsage: () => [
      {
        tenant: 'shop',
        used: { leases: 3, waits: 1, sessions: 2, results: 4 },
        quota: { leases: 9 },
      },
    ],
    hotSpots,
    shards: shardsOf({ 'eu/': 1 }),
    pendingAgeMs: 7,
    summary: () => STATUS,
  };
  const scrub = {
    isEnabled: true,
    isRunning: false,
    isPaused: false,
    passes: 3,
    passesFailed: 1,
    failure: '',
    bytes: 7,
    ageMs: 8_000,
    segments: 9,
    snapshots: 1,
    faults: [{ kind: FaultKind.Log, file: 'x', index: 2, found: 'y' }],
  };
  const around = {
    space: { freeBytes: 5, ballastBytes: 6 },
    historyBytes: 6,
    hasHistoryFailed: true,
    spans: { sent: 7, failed: 8, dropped: 9, isFailing: true },
    roundTripsMs: new Map([[2, 70]]),
    silencesMs: new Map([
      [2, 250],
      [9, 60_000],
    ]),
    isReady: true,
    memoryBytesMax: 2 ** 31,
    version: '1.2.3',
    encryption: null,
    hasZoneMajority: true,
    workloads: { refused: new Map([['expired', 1]]), warnings: [], keysAgeMs: 0 },
    notesDropped: 0,
    relays: { openCount: 2, openedTotal: 5 },
    filesMax: 65_536,
    threadConnections: [3, 2],
    transport: {
      isTlsRequired: true,
      isOpenToNetwork: false,
      plainTextCount: 1,
      refused: new Map([['client timeout', 2]]),
      expiryMs: { node: 3_000, ca: 4_000 },
      lifetimeMs: { node: 1_000, ca: 2_000 },
      reloads: { loaded: 1, failed: 1 },
    },
    scrub,
  };
  const metrics = new Metrics(() => metricValuesOf(replica, around));
  allocatorBytes.set('used', 3).set('free', 2).set('mapped', 1);
  metrics.onAnswered('get', 200, 0.01);
  const { text } = await metrics.read({ calls: 0, streams: 0, sockets: 0 });
  return text;
}

/** The metrics of a node, and those of a delivery of audit events. */
export async function metricsText(): Promise<string> {
  const delivery = { delivered: 5, dead: 1, lag: 2, isSinkAway: true, writtenAt: 7 };
  return (await nodeText()) + deliveryText({ ...delivery, shards: [{ name: 'eu', isAway: true }] });
}
