/** The figures of one load in one round, for profiles that compare several loads. */

import type { Load } from '../loads/load.js';
import { cpuPerOp, rounded } from '../reports/report.js';
import { type CpuTime, cpuSince, ownCpu, totalUs } from './gauges.js';
import { readThreads, type ThreadCpu, threadCpuBetween } from './thread-cpu.js';
import { sleep, type Window } from './window.js';

/** The warm-up of each such load. The servers are already warm. */
export const SAMPLE_WARM_UP_MS = 2_000;
/** Callers finish in waves, so a sample with fewer operations for each would be mostly chance. */
const OPERATIONS_PER_CALLER_MIN = 8;
const EXTENSION_MS_MAX = 20_000;
const POLL_MS = 50;
const MS_PER_S = 1_000;

export interface Sample {
  readonly ops_per_second: number;
  readonly p50_ms: number;
  readonly p99_ms: number;
  readonly client_cpu_us_per_op: number;
  /** Null unless the benchmark started a Holdfast cluster for this load. */
  readonly leader_cpu_us_per_op: number | null;
  /** Of the servers' threads; null if they were not read. */
  readonly thread_cpu_us_per_op: ThreadCpu | null;
}

export function sampleOf(window: Window): Sample {
  const latency = window.meter.total();
  const cpu = cpuPerOp(window);
  return {
    ops_per_second: Math.round(window.ops / window.seconds),
    p50_ms: latency.at(50),
    p99_ms: latency.at(99),
    client_cpu_us_per_op: cpu.client,
    leader_cpu_us_per_op: cpu.leader,
    thread_cpu_us_per_op: window.threads,
  };
}

interface Sampling {
  readonly inflight: number;
  readonly warmUpMs: number;
  readonly seconds: number;
  /** The processes whose threads are read. */
  readonly pids?: readonly number[];
}

/** The whole life of a load on a server other than Holdfast. */
export async function sampleOutside(load: Load, sampling: Sampling): Promise<Sample> {
  const { inflight, warmUpMs, seconds, pids = [] } = sampling;
  const { meter } = load;
  const cpu = (): CpuTime => load.cpu?.() ?? ownCpu();
  await load.open();
  load.start();
  await sleep(warmUpMs);
  const threadsBefore = readThreads(pids);
  const before = cpu();
  const beganMs = performance.now();
  meter.isRecording = true;
  await sleep(seconds * MS_PER_S);
  for (let extraMs = 0; extraMs < EXTENSION_MS_MAX; extraMs += POLL_MS) {
    if (meter.operations >= OPERATIONS_PER_CALLER_MIN * inflight) break;
    await sleep(POLL_MS);
  }
  meter.isRecording = false;
  const elapsedS = (performance.now() - beganMs) / MS_PER_S;
  const usedUs = totalUs(cpuSince(cpu(), before));
  const threads = threadCpuBetween(threadsBefore, readThreads(pids), meter.operations);
  await load.stop();
  await load.close();
  const latency = meter.total();
  return {
    ops_per_second: Math.round(meter.operations / elapsedS),
    p50_ms: latency.at(50),
    p99_ms: latency.at(99),
    client_cpu_us_per_op: rounded(usedUs / meter.operations),
    leader_cpu_us_per_op: null,
    thread_cpu_us_per_op: threads,
  };
}
