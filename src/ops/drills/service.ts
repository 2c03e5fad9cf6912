/**
 * Compares success rate, p99 latency and lag before and after a drill, with a tolerance of 10 %.
 * Times closer than GRAIN_MS count as equal, because timers and scheduling vary that much on a busy
 * machine.
 *
 * The baseline is the worst of several windows before the fault, and one window after it that is
 * within the tolerance counts as recovery (run-scenario.ts). So a drill finds a service that stays
 * slow, but no small regression.
 */

/** One acquire or release of the background load. Times come from performance.now(). */
export interface Operation {
  readonly sentMs: number;
  readonly answeredMs: number;
  readonly isSuccess: boolean;
  /** Time until the event was in the slowest node's audit stream; null if it never was. */
  readonly lagMs: number | null;
}

/** The measurements of one time window. */
export interface Service {
  readonly operations: number;
  /** Share of operations that succeeded, 0 to 1. */
  readonly success: number;
  /** 99th percentile of the latency. */
  readonly p99Ms: number;
  /** Median time from the response until every node has delivered the event. */
  readonly lagMs: number;
}

/** The tolerance, as a share of the baseline. */
export const BACK_SHARE = 0.1;
/** Smaller time differences are ignored. */
export const GRAIN_MS = 10;

/** The value below which `share` of the values are; 0 for none. */
function quantile(values: readonly number[], share: number): number {
  const sorted = [...values].sort((left, right) => left - right);
  const at = Math.min(sorted.length - 1, Math.floor(sorted.length * share));
  return sorted[Math.max(0, at)] ?? 0;
}

/** With no operations, the success rate is 0. */
export function serviceOf(operations: readonly Operation[]): Service {
  const succeeded = operations.filter((operation) => operation.isSuccess);
  const lags = succeeded.map(({ lagMs }) => lagMs ?? Number.POSITIVE_INFINITY);
  const times = operations.map(({ sentMs, answeredMs }) => answeredMs - sentMs);
  return {
    operations: operations.length,
    success: operations.length === 0 ? 0 : succeeded.length / operations.length,
    p99Ms: quantile(times, 0.99),
    lagMs: quantile(lags, 0.5),
  };
}

/** The worst value of each measurement across the windows. */
export function worstOf(windows: readonly Service[]): Service {
  return {
    operations: Math.min(...windows.map((window) => window.operations)),
    success: Math.min(...windows.map((window) => window.success)),
    p99Ms: Math.max(...windows.map((window) => window.p99Ms)),
    lagMs: Math.max(...windows.map((window) => window.lagMs)),
  };
}

function isTimeBack(before: number, after: number): boolean {
  return after <= Math.max(before * (1 + BACK_SHARE), before + GRAIN_MS);
}

/** The measurements that are not within 10 % of the baseline; empty after a full recovery. */
export function missingOf(before: Service, after: Service): string[] {
  const missing: string[] = [];
  if (after.operations === 0 || after.success < before.success * (1 - BACK_SHARE)) {
    missing.push('success');
  }
  if (!isTimeBack(before.p99Ms, after.p99Ms)) missing.push('p99');
  if (!isTimeBack(before.lagMs, after.lagMs)) missing.push('lag');
  return missing;
}

/** Formats the measurements as one line. */
export function formatService({ success, p99Ms, lagMs, operations }: Service): string {
  const share = `${(success * 100).toFixed(1)} % of ${operations}`;
  const lag = Number.isFinite(lagMs) ? `${lagMs.toFixed(1)} ms` : 'unknown';
  return `success ${share}, p99 ${p99Ms.toFixed(1)} ms, lag ${lag}`;
}
