/**
 * A node's Prometheus metrics. Names and types are stable, because dashboards and alerts use them.
 * The hot path only increments numbers, which are read here at each scrape.
 */

import { getHeapStatistics } from 'node:v8';
import { Counter, Gauge, Histogram, Registry } from 'prom-client';
import { MS_PER_S, US_PER_S } from '../collections/units.js';
import { type Family, FamilyMetric } from './families.js';
import { LoopDelays } from './loop-delays.js';

/** The values that a node supplies at a scrape. */
export interface NodeMetrics {
  readonly term: number;
  readonly isLeader: boolean;
  readonly leaderId: number;
  readonly appliedIndex: number;
  readonly commitIndex: number;
  readonly revision: number;
  readonly clusterTimeMs: number;
  /** The counters of the status, by name. */
  readonly counters: { readonly [name: string]: number };
  /** Metrics with labels, and histograms that were counted elsewhere. */
  readonly families: readonly Family[];
}

/** Open requests, event streams and WebSockets of the HTTP gateway. */
export interface GatewayMetrics {
  readonly calls: number;
  readonly streams: number;
  readonly sockets: number;
}

type Kind = 'counter' | 'gauge';

/** Each counter of the status: its metric (after `holdfast_`), kind and help. */
const ROWS: { readonly [counter: string]: readonly [string, Kind, string] } = {
  proposed_entries: ['proposed_entries_total', 'counter', 'Log entries proposed by this node.'],
  proposed_operations: ['proposed_operations_total', 'counter', 'Operations in those entries.'],
  applied_entries: ['applied_entries_total', 'counter', 'Log entries applied.'],
  applied_operations: ['applied_operations_total', 'counter', 'Operations applied.'],
  replies: ['replies_total', 'counter', 'Final replies given, refusals included.'],
  refusals: ['refusals_total', 'counter', 'Requests refused by this node before the log.'],
  unknown_outcomes: ['unknown_outcomes_total', 'counter', 'Replies with UNKNOWN_OUTCOME.'],
  duplicates: ['duplicates_suppressed_total', 'counter', 'Requests answered from a stored result.'],
  appends: ['log_appends_total', 'counter', 'Append requests sent to the log.'],
  appends_dropped: ['log_appends_dropped_total', 'counter', 'Appends refused: the disk is behind.'],
  elections: ['elections_won_total', 'counter', 'Terms that this node led.'],
  step_downs: ['step_downs_total', 'counter', 'Times that this node stopped leading.'],
  read_rounds: ['read_rounds_total', 'counter', 'Rounds that confirmed linearizable reads.'],
  reads: ['reads_total', 'counter', 'Reads answered.'],
  protocol_faults: ['protocol_faults_total', 'counter', 'Frames that could not be read.'],
  watch_events_told: ['watch_events_told_total', 'counter', 'Event rows sent to watches.'],
  watches_blocked: ['watches_blocked_total', 'counter', 'Times a watcher read too slowly.'],
  watches_compacted: ['watches_compacted_total', 'counter', 'Watches ended with COMPACTED.'],
  audit_events_told: ['audit_events_told_total', 'counter', 'Event rows sent to audit readers.'],
  audits_compacted: ['audits_compacted_total', 'counter', 'Audit pages refused with COMPACTED.'],
  unauthenticated: ['unauthenticated_total', 'counter', 'Callers without valid credentials.'],
  forbidden: ['forbidden_total', 'counter', 'Requests whose principal lacked the verb.'],
  rate_limited: ['rate_limited_total', 'counter', 'Requests refused by a rate limit.'],
  quota_refusals: ['quota_refusals_total', 'counter', 'Requests refused by a quota or share.'],
  names_listed: ['names_listed_total', 'counter', 'Names shown by lists and watch snapshots.'],
  names_missed: ['names_missed_total', 'counter', 'Reads of names that have no lock.'],
  watch_fan_out: ['watch_fan_out', 'gauge', 'Most watches of one name or prefix.'],
  auth_enabled: ['auth_enabled', 'gauge', '1 while authentication is on.'],
  audit_reads: ['audit_reads', 'gauge', 'Pending requests for audit pages.'],
  oldest_audited_revision: ['audit_oldest_revision', 'gauge', 'Oldest revision of the history.'],
  snapshots_begun: ['snapshots_begun_total', 'counter', 'Snapshots started.'],
  snapshots_taken: ['snapshots_taken_total', 'counter', 'Snapshots made and kept.'],
  snapshots_discarded: [
    'snapshots_discarded_total',
    'counter',
    'Snapshots discarded because their digest differed from the live state.',
  ],
  snapshots_failed: ['snapshots_failed_total', 'counter', 'Snapshots that could not be made.'],
  snapshots_installed: ['snapshots_installed_total', 'counter', 'Snapshots installed from peers.'],
  snapshot_fetches_failed: ['snapshot_fetches_failed_total', 'counter', 'Snapshots not fetched.'],
  records_flipped: ['records_flipped_total', 'counter', 'Corrupt records found in memory.'],
  low_hand_overs: ['low_hand_overs_total', 'counter', 'Leadership transfers due to low disk.'],
  slow_hand_overs: ['slow_hand_overs_total', 'counter', 'Leadership transfers due to a slow disk.'],
  disk_low: ['disk_low', 'gauge', '1 while the disk of this node is low.'],
  disks_short: [
    'disks_short',
    'gauge',
    '1 on a leader that refuses new leases for lack of disk space on the voters.',
  ],
  snapshot_index: ['snapshot_index', 'gauge', 'Log index of the last snapshot.'],
  log_base_index: ['log_base_index', 'gauge', 'Index before the first entry that is kept.'],
  locks: ['locks', 'gauge', 'Locks with a record, idle ones included.'],
  leases: ['leases', 'gauge', 'Leases that have not ended.'],
  waits: ['waits', 'gauge', 'Queued acquires.'],
  sessions: ['sessions', 'gauge', 'Sessions, ended ones that are remembered included.'],
  results: ['results', 'gauge', 'Stored results of requests.'],
  disabled: ['disabled_rules', 'gauge', 'Names and prefixes that operators have disabled.'],
  serving: ['serving', 'gauge', '1 when this node leads and takes operations.'],
  last_index: ['log_last_index', 'gauge', 'Last index in the log.'],
  durable_index: ['log_durable_index', 'gauge', 'Last index on the disk of this node.'],
  connections: ['connections', 'gauge', 'Client connections, including those of the HTTP gateway.'],
  pending_operations: ['pending_operations', 'gauge', 'Operations that wait for a decision.'],
  pending_reads: ['pending_reads', 'gauge', 'Reads that wait for their answer.'],
  watches: ['watches', 'gauge', 'Watches.'],
  watches_behind: ['watches_behind', 'gauge', 'Watches that are catching up.'],
  oldest_revision: ['watch_oldest_revision', 'gauge', 'Oldest revision kept for watches.'],
};

const MATCH_INDEX = /^match_index_(\d+)$/;
const PREFIX = 'holdfast_';
const SECONDS = [0.000_5, 0.001, 0.002_5, 0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1, 2.5, 10, 60];

/** Names of the status counters that have a metric. */
export function measuredCounters(): readonly string[] {
  return Object.keys(ROWS);
}

export class Metrics {
  private readonly registry = new Registry();
  private readonly counters = new Map<string, Counter | Gauge>();
  private readonly own = new Map<string, Gauge>();
  private readonly families = new Map<string, FamilyMetric>();
  private readonly matchIndex: Gauge<'peer'>;
  private readonly cpu: Counter<'mode'>;
  private readonly requests: Histogram<'route' | 'status'>;
  readonly loopDelays = new LoopDelays();

  /** @param readValues called at each scrape */
  constructor(private readonly readValues: () => NodeMetrics) {
    const registers = [this.registry];
    for (const [counter, [name, kind, help]] of Object.entries(ROWS)) {
      const settings = { name: PREFIX + name, help, registers };
      const metric = kind === 'counter' ? new Counter(settings) : new Gauge(settings);
      this.counters.set(counter, metric);
    }
    new Gauge({
      name: 'process_start_time_seconds',
      help: 'Start of the process, in seconds of the wall clock since 1970.',
      registers,
    }).set(performance.timeOrigin / MS_PER_S);
    this.matchIndex = new Gauge({
      name: `${PREFIX}match_index`,
      help: 'Last index that the leader knows a peer to have on disk.',
      labelNames: ['peer'],
      registers,
    });
    this.cpu = new Counter({
      name: 'process_cpu_seconds_total',
      help: 'CPU time of the process.',
      labelNames: ['mode'],
      registers,
    });
    this.requests = new Histogram({
      name: `${PREFIX}http_request_duration_seconds`,
      help: 'Time from an HTTP request to its answer, long polls included; status 0: hung up.',
      labelNames: ['route', 'status'],
      buckets: SECONDS,
      registers,
    });
  }

  onAnswered(routeId: string, status: number, seconds: number): void {
    this.requests.observe({ route: routeId, status }, seconds);
  }

  /** Everything as text, with its media type. */
  async read(gateway: GatewayMetrics): Promise<{ readonly type: string; readonly text: string }> {
    this.takeMetrics(gateway);
    return { type: this.registry.contentType, text: await this.registry.metrics() };
  }

  private takeMetrics(gateway: GatewayMetrics): void {
    const values = this.readValues();
    for (const [counter, value] of Object.entries(values.counters)) {
      const metric = this.counters.get(counter);
      if (metric !== undefined) setTo(metric, value);
    }
    this.matchIndex.reset();
    for (const [counter, value] of Object.entries(values.counters)) {
      const peer = MATCH_INDEX.exec(counter)?.[1];
      if (peer !== undefined) this.matchIndex.set({ peer }, value);
    }
    this.set('term', 'Raft term.', values.term);
    this.set('leader', '1 when this node leads.', values.isLeader ? 1 : 0);
    this.set('leader_node_id', 'Node id of the leader known here, 0 for none.', values.leaderId);
    this.set('applied_index', 'Last log index applied.', values.appliedIndex);
    this.set('commit_index', 'Last log index known to be committed.', values.commitIndex);
    this.set('revision', 'Revision of the last event.', values.revision);
    const time = values.clusterTimeMs / MS_PER_S;
    this.set('cluster_time_seconds', 'Cluster time: stamp of the last applied entry.', time);
    this.set(
      'http_calls',
      'HTTP requests that were not answered yet, waits included.',
      gateway.calls,
    );
    this.set('http_streams', 'Streams of events over HTTP.', gateway.streams);
    this.set('http_websockets', 'Open WebSockets.', gateway.sockets);
    for (const family of values.families) this.takeFamily(family);
    this.takeProcess();
  }

  private takeFamily(family: Family): void {
    let metric = this.families.get(family.name);
    if (metric === undefined) {
      metric = new FamilyMetric(family);
      this.registry.registerMetric(metric as unknown as Gauge);
      this.families.set(family.name, metric);
    }
    metric.take(family);
  }

  private takeProcess(): void {
    const delays = this.loopDelays.read();
    const setDelay = (name: string, help: string, ms: number): void =>
      this.set(`event_loop_delay_${name}_seconds`, help, ms / MS_PER_S);
    setDelay('p50', 'Median delay of the event loop in the last minute.', delays.medianMs);
    setDelay('p99', '99th percentile of the event loop delay in the last minute.', delays.p99Ms);
    setDelay('max', 'Greatest delay in the last minute.', delays.maxMs);
    setDelay('scrape_max', 'Greatest delay since any scraper last asked.', delays.maxSinceReadMs);
    const memory = process.memoryUsage();
    this.set('resident_memory_bytes', 'Resident memory of the process.', memory.rss);
    this.set('heap_used_bytes', 'JavaScript heap in use.', memory.heapUsed);
    const { heap_size_limit: limit } = getHeapStatistics();
    this.set('heap_limit_bytes', 'Heap at which the process ends.', limit);
    this.set('array_buffers_bytes', 'Size of array buffers, written or not.', memory.arrayBuffers);
    const { user, system } = process.cpuUsage();
    this.cpu.reset();
    this.cpu.inc({ mode: 'user' }, user / US_PER_S);
    this.cpu.inc({ mode: 'system' }, system / US_PER_S);
  }

  private set(name: string, help: string, value: number): void {
    let gauge = this.own.get(name);
    if (gauge === undefined) {
      gauge = new Gauge({ name: PREFIX + name, help, registers: [this.registry] });
      this.own.set(name, gauge);
    }
    gauge.set(value);
  }
}

/** prom-client counters have no setter, so they are reset and then incremented. */
function setTo(metric: Counter | Gauge, value: number): void {
  if (metric instanceof Gauge) {
    metric.set(value);
    return;
  }
  metric.reset();
  metric.inc(value);
}
