/**
 * One measurement window: warms up, runs a load, prints a line per second, and takes the difference
 * of the machine and node counters before and after.
 */

import type { HeardStatus, Target } from '../cluster/target.js';
import type { Load } from '../loads/load.js';
import {
  bytesBetween,
  type CpuTime,
  cpuOf,
  cpuSince,
  cpuSum,
  flushesUnder,
  ownCpu,
} from './gauges.js';
import type { Meter } from './meter.js';
import { mainCpuBetween, readThreads, type ThreadCpu, threadCpuBetween } from './thread-cpu.js';

export const WARM_UP_MS = 3_000;
/** Five new nodes on two cores take about this long to compile their code and grow their tables. */
const WARM_UP_MS_MAX = 12_000;
/**
 * Reading counters blocks the generator, so its backlog gets this long to clear before recording.
 */
const AFTER_READING_MS = 150;
const MS_PER_S = 1_000;

/** A load runs unrecorded for as long as it will be recorded, within these bounds. */
export function warmUpMsFor(seconds: number): number {
  return Math.min(WARM_UP_MS_MAX, Math.max(WARM_UP_MS, seconds * MS_PER_S));
}

interface Reading {
  readonly atMs: number;
  readonly statuses: readonly HeardStatus[];
  readonly leaderId: number;
  readonly appliedIndex: number;
  readonly appliedOperations: number;
  /** Cluster time at the leader, and when its answer came. */
  readonly clusterTimeMs: number;
  readonly heardAtMs: number;
  readonly nodes: ReadonlyMap<number, CpuTime>;
  readonly own: CpuTime;
  readonly clientBytes: number;
  readonly peerBytes: number | null;
  readonly flushes: number | null;
}

/** The differences between two readings. */
export interface Window {
  readonly meter: Meter;
  /** How long operations were recorded. */
  readonly seconds: number;
  readonly ops: number;
  /** Between the two readings; a little longer, since the load goes on while they are taken. */
  readonly readingSeconds: number;
  readonly leader: CpuTime | null;
  /** All followers together, and how many. */
  readonly followers: CpuTime | null;
  readonly followerCount: number;
  /** Of the nodes, over exactly the recorded time. */
  readonly threads: ThreadCpu | null;
  /** The same for the main thread of the node that led at the start. */
  readonly leaderMainUsPerOp?: number | null;
  /** Operations of an open loop that were due in its warm-up, and were never sent. */
  readonly dropped?: number | undefined;
  readonly client: CpuTime;
  readonly clientBytes: number;
  readonly peerBytes: number | null;
  readonly flushes: number | null;
  /** Log entries that the leader applied, and the operations in them. */
  readonly commits: number;
  readonly appliedOperations: number;
  /** Cluster time that passed for each ms of real time. */
  readonly clusterTimeRate: number;
  /** Of all nodes together. One that was made may have been begun before. */
  readonly snapshots: { readonly begun: number; readonly made: number };
}

function leaderOf(statuses: readonly HeardStatus[]): HeardStatus {
  const leaders = statuses.filter((status) => status.role === 'leader');
  leaders.sort((left, right) => right.term - left.term);
  const leader = leaders[0];
  if (leader === undefined) throw new Error('no node says that it leads');
  return leader;
}

async function read(target: Target, load: Load): Promise<Reading> {
  const { cluster } = target;
  const statuses = await target.statuses();
  const leader = leaderOf(statuses);
  const nodes = new Map<number, CpuTime>();
  const ports: number[] = [];
  for (const nodeId of cluster?.runningIds ?? []) {
    if (cluster === null) continue;
    nodes.set(nodeId, cpuOf(cluster.pid(nodeId)));
    ports.push(Number(cluster.peerEndpoint(nodeId).split(':')[1]));
  }
  return {
    statuses,
    leaderId: leader.nodeId,
    appliedIndex: leader.appliedIndex,
    appliedOperations: leader.counters['applied_operations'] ?? 0,
    clusterTimeMs: leader.clusterTimeMs,
    heardAtMs: leader.heardAtMs,
    nodes,
    peerBytes: cluster === null ? null : bytesBetween(ports),
    flushes: cluster === null ? null : flushesUnder(cluster.directory),
    own: load.cpu?.() ?? ownCpu(),
    clientBytes: load.bytes,
    atMs: performance.now(),
  };
}

/** The increase of a counter over all nodes. It is too low if a node restarted. */
function riseOf(counter: string, before: Reading, after: Reading): number {
  let rise = 0;
  for (const { nodeId, counters } of after.statuses) {
    const now = counters[counter] ?? 0;
    const then = before.statuses.find((status) => status.nodeId === nodeId)?.counters[counter];
    rise += Math.max(0, now - (then ?? now));
  }
  return rise;
}

function difference(meter: Meter, before: Reading, after: Reading): Omit<Window, 'threads'> {
  let leader: CpuTime | null = null;
  const followers: CpuTime[] = [];
  for (const [nodeId, now] of after.nodes) {
    const then = before.nodes.get(nodeId);
    if (then === undefined) continue;
    const spent = cpuSince(now, then);
    if (nodeId === after.leaderId) leader = spent;
    else followers.push(spent);
  }
  const since = (now: number | null, then: number | null): number | null =>
    now === null || then === null ? null : now - then;
  const elapsedMs = after.atMs - before.atMs;
  return {
    meter,
    seconds: elapsedMs / MS_PER_S,
    readingSeconds: elapsedMs / MS_PER_S,
    ops: meter.operations,
    leader,
    followers: followers.length === 0 ? null : cpuSum(followers),
    followerCount: followers.length,
    client: cpuSince(after.own, before.own),
    clientBytes: after.clientBytes - before.clientBytes,
    peerBytes: since(after.peerBytes, before.peerBytes),
    flushes: since(after.flushes, before.flushes),
    commits: after.appliedIndex - before.appliedIndex,
    appliedOperations: after.appliedOperations - before.appliedOperations,
    snapshots: {
      begun: riseOf('snapshots_begun', before, after),
      made: riseOf('snapshots_taken', before, after),
    },
    clusterTimeRate:
      (after.clusterTimeMs - before.clusterTimeMs) / (after.heardAtMs - before.heardAtMs),
  };
}

export function sleep(ms: number): Promise<void> {
  return new Promise((resolve) => setTimeout(resolve, ms));
}

export function say(text: string): void {
  process.stderr.write(`${text}\n`);
}

/** Prints a line for every second of a meter until stopped. */
export class Progress {
  private readonly timer: NodeJS.Timeout;

  constructor(
    private readonly meter: Meter,
    private readonly label: string,
  ) {
    this.timer = setInterval(() => this.tick(), MS_PER_S);
  }

  stop(): void {
    clearInterval(this.timer);
  }

  private tick(): void {
    const row = this.meter.endSecond();
    const { errors } = this.meter;
    const faults = errors > 0 ? `  ${errors} ERRORS` : '';
    const refusals = row.refusals > 0 ? `  ${row.refusals} refused` : '';
    const p99 = row.p99Ms.toFixed(2).padStart(8);
    const ops = String(row.ops).padStart(7);
    const second = String(row.second).padStart(4);
    say(`${this.label} ${second} s ${ops} ops/s  p99 ${p99} ms${refusals}${faults}`);
  }
}

/** Records a load that runs for `seconds`, doing `during` meanwhile; returns what was counted. */
export async function record(
  target: Target,
  load: Load,
  seconds: number,
  label: string,
  during: () => Promise<void> = () => sleep(seconds * MS_PER_S),
): Promise<Window> {
  const before = await read(target, load);
  const dropped = await load.dropBacklog?.();
  await sleep(AFTER_READING_MS);
  const { cluster } = target;
  const pids = cluster?.runningIds.map((id) => cluster.pid(id)) ?? [];
  const leaderPid = cluster?.pid(before.leaderId);
  const threadsBefore = readThreads(pids);
  const beganMs = performance.now();
  load.meter.isRecording = true;
  const progress = new Progress(load.meter, label);
  try {
    await during();
  } finally {
    progress.stop();
    load.meter.isRecording = false;
  }
  const endedMs = performance.now();
  const used = [threadsBefore, readThreads(pids), load.meter.operations] as const;
  const threads = threadCpuBetween(...used);
  const leaderMainUsPerOp = mainCpuBetween(...used, leaderPid);
  const after = await read(target, load);
  const window = difference(load.meter, before, after);
  return {
    ...window,
    threads,
    leaderMainUsPerOp,
    dropped,
    seconds: (endedMs - beganMs) / MS_PER_S,
  };
}

/**
 * Runs a load unrecorded. A node's first status request deoptimizes code, so it is made here.
 * `begin` takes the first quarter of the time.
 */
export async function warmUp(
  target: Target,
  usualMs: number,
  label: string,
  begin: (ms: number) => Promise<void> = sleep,
): Promise<void> {
  const ms = target.beginWarmUp(label, usualMs);
  await begin(ms / 4);
  await target.statuses();
  await sleep((3 * ms) / 4);
}

/** The whole life of a load that only warms the nodes up. */
export async function runUnrecorded(
  target: Target,
  load: Load,
  usualMs: number,
  label: string,
): Promise<Meter> {
  await load.open();
  load.start();
  await warmUp(target, usualMs, label);
  await load.stop();
  await load.close();
  return load.meter;
}

/** The whole life of a load: open, warm up, record, stop, close. */
export async function runLoad(
  target: Target,
  load: Load,
  seconds: number,
  label: string,
  warmUpMs = warmUpMsFor(seconds),
): Promise<Window> {
  await load.open();
  load.start();
  await warmUp(target, warmUpMs, label);
  const window = await record(target, load, seconds, label);
  await load.stop();
  await load.close();
  return window;
}
