/** What each profile measures over its rounds, as paths into the report of one round. */
import type { Report } from './report.js';
import type { ConnectionStep } from './run-connections.js';
import { format, ratioOf, type Spread, spreadOf } from './spread.js';

export interface Measure extends Spread {
  readonly label: string;
}

/** By a name that scripts and the table of targets rely on. */
export type Measures = Readonly<Record<string, Measure>>;

/** A label and a path, such as `latency_ms.p99`. With a second path, it is a ratio of medians. */
type Definition = readonly [label: string, path: string, over?: string];
type Definitions = Readonly<Record<string, Definition>>;

const OPS = 'ops_per_second';

const COMMON: Definitions = {
  ops_per_second: ['operations a second', OPS],
  p50_ms: ['p50, ms', 'latency_ms.p50'],
  p99_ms: ['p99, ms', 'latency_ms.p99'],
  p99_over_p50: ['p99 ÷ p50', 'latency_ms.p99', 'latency_ms.p50'],
  leader_cpu_us_per_op: ['leader CPU, µs/op', 'cpu_us_per_op.leader'],
  client_cpu_us_per_op: ['client CPU, µs/op', 'cpu_us_per_op.client'],
  cpu_us_per_op: ['all CPU, µs/op', 'cpu_us_per_op.total'],
};

const BY_PROFILE: Readonly<Record<string, Definitions>> = {
  client: {
    raw_ops_per_second: ['raw, ops/s', `raw.${OPS}`],
    with_lock_ops_per_second: ['withLock, ops/s', `with_lock.${OPS}`],
    with_lock_cpu_us_per_op: ['withLock client CPU, µs/op', 'with_lock.client_cpu_us_per_op'],
    client_over_raw: ['client ÷ raw', OPS, `raw.${OPS}`],
    with_lock_over_client: ['withLock ÷ acquire and release', `with_lock.${OPS}`, OPS],
  },
  security: {
    plain_ops_per_second: ['plain, ops/s', `plain.${OPS}`],
    encrypted_ops_per_second: ['with encryption too, ops/s', `encrypted.${OPS}`],
    secured_over_plain: ['TLS and authentication on ÷ off', OPS, `plain.${OPS}`],
    encrypted_over_secured: ['encryption on ÷ off', `encrypted.${OPS}`, OPS],
    encrypted_over_plain: ['all three on ÷ off', `encrypted.${OPS}`, `plain.${OPS}`],
  },
  'open-loop': {
    headline_ops_per_second: ['headline, ops/s', 'headline_ops_per_second'],
    snapshots: ['snapshots made', 'cluster.snapshots.made'],
  },
  interview: {
    acquire_p99_ms: ['acquire p99, ms', 'acquire_p99_ms'],
    lost_leases: ['leases lost', 'renewals.lost_leases'],
  },
  burst: {
    burst_ops_per_second: ['in the burst, ops/s', `burst.${OPS}`],
    burst_p99_ms: ['p99 of its median second, ms', 'burst.p99_ms_during'],
    recovered_after_s: ['recovered after, s', 'burst.p99_back_after_s'],
    refusals: ['rejected', 'refusals'],
    lost_leases: ['leases lost', 'renewals.lost_leases'],
  },
  zipf: {
    ratio_to_headline: ['zipf ÷ headline', 'ratio_to_headline'],
    waits_timed_out: ['waits timed out', 'waits_timed_out'],
  },
  hot: { hand_overs_per_second: ['hand-overs a second', 'hand_overs_per_second'] },
  expiry: {
    lateness_p99_ms: ['p99 of lateness, ms', 'expiry.lateness_ms.p99'],
    last_freed_late_ms: ['lateness of the last, ms', 'expiry.last_freed_late_ms'],
  },
  failover: {
    kills: ['kills', 'failover_ms.count'],
    outage_p50_ms: ['outage p50, ms', 'failover_ms.p50'],
    outage_p99_ms: ['outage p99, ms', 'failover_ms.p99'],
  },
  'watch-fanout': { lag_p99_ms: ['lag p99, ms', 'watch_fanout.lag_ms.p99'] },
  snapshot: {
    peak_mib: ['peak memory of a node, MiB', 'snapshot.peak_mib'],
    restart_ms: ['restart of one node, ms', 'snapshot.restart_ms'],
    restart_all_ms: ['restart of all, ms', 'snapshot.restart_all_ms'],
    stall_ms: ['stall with one snapshot, ms', 'snapshot.stall_ms'],
    stall_all_ms: ['stall with five, ms', 'snapshot.stall_all_ms'],
  },
};

function connectionDefinitions(report: Report): Definitions {
  const found: Record<string, Definition> = {
    leader_mib_before: ['leader memory before, MiB', 'leader_mib_before'],
  };
  const labels = {
    ops_per_second: 'ops/s',
    leader_cpu_us_per_op: 'leader CPU, µs/op',
    leader_mib: 'leader memory, MiB',
  };
  for (const [at, { connections }] of (report['connection_steps'] as ConnectionStep[]).entries()) {
    for (const [field, label] of Object.entries(labels)) {
      const title = `${format(connections)} connections: ${label}`;
      found[`${field}_at_${connections}`] = [title, `connection_steps.${at}.${field}`];
    }
  }
  return found;
}

function definitionsOf(report: Report): Definitions {
  const { profile } = report;
  if (profile === 'connections') return connectionDefinitions(report);
  if (profile === 'idle') return { idle_cpu_percent: ['CPU, % of a core', 'idle_cpu_percent'] };
  return { ...COMMON, ...BY_PROFILE[profile] };
}

/** The number at `path` in each report, or null if one of them lacks it. */
function valuesAt(reports: readonly Report[], path: string): number[] | null {
  const values = reports.map((report) => {
    let value: unknown = report;
    for (const name of path.split('.')) value = (value as Record<string, unknown> | null)?.[name];
    return value;
  });
  return values.every(Number.isFinite) ? (values as number[]) : null;
}

/** The measures of one profile, from the report of each round. Unavailable ones are left out. */
export function measuresOf(reports: readonly Report[]): Measures {
  const found: Record<string, Measure> = {};
  for (const [name, [label, path, over]] of Object.entries(definitionsOf(reports[0] as Report))) {
    const values = valuesAt(reports, path);
    const divisors = over === undefined ? undefined : valuesAt(reports, over);
    if (values === null || divisors === null) continue;
    found[name] = { label, ...(divisors ? ratioOf(values, divisors) : spreadOf(values)) };
  }
  return found;
}

/** Each measure that is not already a ratio, divided by the same measure of another build. */
export function ratiosBetween(own: readonly Report[], other: readonly Report[]): Measures {
  const found: Record<string, Measure> = {};
  for (const [name, [label, path, over]] of Object.entries(definitionsOf(own[0] as Report))) {
    const values = valuesAt(own, path);
    const divisors = valuesAt(other, path);
    if (over !== undefined || values === null || divisors === null) continue;
    if (!divisors.includes(0)) found[name] = { label, ...ratioOf(values, divisors) };
  }
  return found;
}
