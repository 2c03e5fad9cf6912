/** Sets the runs of one profile on the two HTTP engines beside each other. */
import type { Report } from '../reports/report.js';

/** uWebSockets.js relative to Node's server: the median ratio of adjacent runs. */
export interface EngineRatios {
  readonly pairs: number;
  readonly ops_per_second: number;
  readonly p99_ms: number;
  readonly cpu_us_per_op: number;
}

export function engineRatios(node: readonly Report[], uws: readonly Report[]): EngineRatios {
  const ratio = (metric: (report: Report) => number): number => {
    const ratios = node.map((report, at) => metric(uws[at] as Report) / metric(report));
    const median = ratios.sort((left, right) => left - right)[(ratios.length - 1) >> 1] ?? 0;
    return Number(median.toFixed(2));
  };
  return {
    pairs: node.length,
    ops_per_second: ratio((report) => report.ops_per_second),
    p99_ms: ratio((report) => report.latency_ms.p99),
    cpu_us_per_op: ratio((report) => report.cpu_us_per_op.total ?? 0),
  };
}

export function describeRatios(ratios: EngineRatios): string {
  const { pairs, ops_per_second: rate, p99_ms: p99, cpu_us_per_op: cpu } = ratios;
  return `uws over node in ${pairs} pairs: rate ${rate}, p99 ${p99}, CPU ${cpu}`;
}
