/** The figures of one load in one round, for profiles that compare several loads. */
import { cpuPerOp } from './report.js';
import type { Window } from './window.js';

/** The warm-up of each such load. The servers are already warm. */
export const SAMPLE_WARM_UP_MS = 2_000;

export interface Sample {
  readonly ops_per_second: number;
  readonly p50_ms: number;
  readonly p99_ms: number;
  readonly client_cpu_us_per_op: number;
  /** Null unless the benchmark started a Holdfast cluster for this load. */
  readonly leader_cpu_us_per_op: number | null;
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
  };
}
