/**
 * Builds the JSON report of a run. Scripts rely on the field names. A measurement that the machine
 * does not provide is null.
 */
import { CommandKind } from '../../src/schema/commands.js';
import { DURABILITY } from '../cluster/target.js';
import type { Check, Verdict } from '../cluster/verdict.js';
import { type CpuTime, totalUs } from '../meters/gauges.js';
import type { Latency, LatencySummary } from '../meters/latency.js';
import { type Machine, nodeSettings, readCommit, readMachine } from '../meters/machine.js';
import { MEASURED, Meter } from '../meters/meter.js';
import type { ProbeReading } from '../meters/probe.js';
import type { ThreadCpu } from '../meters/thread-cpu.js';
import type { Window } from '../meters/window.js';
import type { WarmUpStep } from '../rounds/warm-ups.js';

const MS_PER_S = 1_000;

export interface PerProcess {
  readonly leader: number | null;
  /** Of one follower, the mean of all. */
  readonly follower: number | null;
  readonly client: number;
  /** All nodes and the client. */
  readonly total: number | null;
}

export interface LoadShape {
  readonly connections: number;
  readonly inflight: number | null;
  /** Operations a second that the schedule asks for; null in a closed loop. */
  readonly rate: number | null;
  readonly duration_s: number;
}

/** What every report has; profiles add their own fields. */
export interface Report {
  readonly profile: string;
  readonly commit: string;
  readonly at: string;
  readonly machine: Machine;
  /** Load averages before the run. */
  readonly machine_load: string;
  readonly cluster: {
    readonly nodes: number;
    readonly durable: true;
    readonly durability: string;
    readonly settings: string;
    /** True when a snapshot was begun or made within the measured time. */
    readonly compaction: boolean;
    readonly snapshots: Window['snapshots'];
  };
  readonly load: LoadShape;
  readonly ops: number;
  readonly ops_per_second: number;
  readonly errors: number;
  readonly refusals: number;
  readonly answers_by_code: Readonly<Record<string, number>>;
  /** Share of the requests that were answered well within a second. */
  readonly served_within_1s: number;
  readonly latency_ms: LatencySummary;
  readonly latency_ms_by_operation: Readonly<Record<string, LatencySummary>>;
  readonly cpu_us_per_op: PerProcess & { readonly user: PerProcess; readonly system: PerProcess };
  /** Of the nodes' threads, without the client. */
  readonly thread_cpu_us_per_op: ThreadCpu | null;
  readonly leader_main_cpu_us_per_op: number | null;
  /** Operations that were due in the warm-up and never sent; null in a closed loop. */
  readonly warm_up_dropped: number | null;
  readonly warm_up?: readonly WarmUpStep[];
  /** Only in the profiles `open-loop` and `node-cpu`. */
  readonly probe?: ProbeReading;
  readonly bytes_per_op: { readonly client: number; readonly peer: number | null };
  readonly commits_per_second: number;
  readonly ops_per_commit: number;
  readonly flushes_per_second: number | null;
  readonly cluster_time_rate: number;
  readonly verified: readonly Check[];
  readonly [field: string]: unknown;
}

export function rounded(value: number, digits = 2): number {
  return Number(value.toFixed(digits));
}

function perProcess(window: Window, us: (time: CpuTime) => number): PerProcess {
  const rate = window.ops / window.seconds;
  const perOp = (time: CpuTime, share = 1): number =>
    rounded(us(time) / share / window.readingSeconds / rate);
  const { leader, followers, client } = window;
  const isWhole = leader !== null && followers !== null;
  return {
    leader: leader === null ? null : perOp(leader),
    follower: followers === null ? null : perOp(followers, window.followerCount),
    client: perOp(client),
    total: isWhole
      ? rounded((us(leader) + us(followers) + us(client)) / window.readingSeconds / rate)
      : null,
  };
}

export function cpuPerOp(window: Window): Report['cpu_us_per_op'] {
  return {
    ...perProcess(window, totalUs),
    user: perProcess(window, (time) => time.userUs),
    system: perProcess(window, (time) => time.systemUs),
  };
}

function byOperation(meter: Meter): Record<string, LatencySummary> {
  const found: Record<string, LatencySummary> = {};
  for (const kind of MEASURED) {
    const latency = meter.latencyOf(kind);
    if (latency.count > 0) found[Meter.kindName(kind)] = latency.summarize();
  }
  return found;
}

/**
 * The minimum number of flushes that the acknowledged operations needed. A virtual client's
 * operations are sequential, and each needs a flush that began after it was sent.
 */
function flushesLeast(window: Window, load: LoadShape, latency: Latency): number {
  if (load.inflight !== null) return Math.floor(window.ops / load.inflight);
  if (latency.maxMs === 0 || window.ops === 0) return 0;
  // An open loop needs no flush in the gap before its next acquire, which is every other operation.
  const windowMs = window.seconds * MS_PER_S;
  return Math.floor(windowMs / (latency.maxMs + (2 * windowMs) / window.ops));
}

function flushCheck(window: Window, load: LoadShape, latency: Latency): Check {
  const name = 'flushes';
  const { flushes } = window;
  if (flushes === null) {
    return {
      name,
      isKept: null,
      detail: 'SKIPPED: no counter of flushes for the disk of the nodes',
    };
  }
  const least = flushesLeast(window, load, latency);
  const perCommit = (flushes / Math.max(1, window.commits)).toFixed(2);
  return {
    name,
    isKept: flushes >= least,
    detail: `the disk counted ${flushes}, ${perCommit} a commit; durability needs ${least} or more`,
  };
}

/** What every profile reports of its window. `machineLoad`: readLoad() before the run. */
export function reportOf(
  profile: string,
  machineLoad: string,
  nodes: number,
  load: LoadShape,
  window: Window,
  verdict: Verdict,
  extra: Readonly<Record<string, unknown>> = {},
): Report {
  const { meter } = window;
  const latency = meter.total();
  const rate = window.ops / window.seconds;
  const perOp = (bytes: number): number => rounded(bytes / window.readingSeconds / rate, 1);
  const commits = window.commits / window.readingSeconds;
  return {
    profile,
    commit: readCommit(),
    at: new Date().toISOString(),
    machine: readMachine(),
    machine_load: machineLoad,
    cluster: {
      nodes,
      durable: true,
      durability: DURABILITY,
      settings: nodeSettings(),
      compaction: window.snapshots.begun + window.snapshots.made > 0,
      snapshots: window.snapshots,
    },
    load,
    ops: window.ops,
    ops_per_second: Math.round(rate),
    errors: meter.errors,
    refusals: meter.refusals,
    answers_by_code: meter.answersByCode(),
    served_within_1s: rounded(meter.served, 6),
    latency_ms: latency.summarize(),
    latency_ms_by_operation: byOperation(meter),
    cpu_us_per_op: cpuPerOp(window),
    thread_cpu_us_per_op: window.threads,
    leader_main_cpu_us_per_op: window.leaderMainUsPerOp ?? null,
    warm_up_dropped: window.dropped ?? null,
    bytes_per_op: {
      client: perOp(window.clientBytes),
      peer: window.peerBytes === null ? null : perOp(window.peerBytes),
    },
    commits_per_second: Math.round(commits),
    ops_per_commit: rounded(rate / commits, 1),
    flushes_per_second:
      window.flushes === null ? null : Math.round(window.flushes / window.readingSeconds),
    cluster_time_rate: rounded(window.clusterTimeRate, 4),
    ...extra,
    verified: [...verdict.checks, flushCheck(window, load, latency)],
  };
}

/** True if the run is valid. */
export function isSound(report: Report): boolean {
  return report.errors === 0 && report.verified.every((check) => check.isKept !== false);
}

/** The p99 of acquires alone. */
export function acquireP99(meter: Meter): number {
  return meter.latencyOf(CommandKind.Acquire).at(99);
}
