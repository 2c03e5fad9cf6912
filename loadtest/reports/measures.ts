/** What each profile measures over its rounds, as paths into the report of one round. */
import { JAVA_CASES, JAVA_SERVICES } from '../java/plan.js';
import { CASES, LANGUAGES, SERVICES } from '../languages/plan.js';
import type { ConnectionStep } from '../profiles/run-connections.js';
import { type CurvePoint, nodesTitle } from '../profiles/run-curve.js';
import type { Report } from './report.js';
import { format, ratioOf, type Spread, spreadOf } from './spread.js';

export interface Measure extends Spread {
  readonly label: string;
}

/** By a name that scripts and the Benchmarks page rely on. */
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

/** `own` and `bare` are the paths of two samples, each empty or with its final dot. */
function threadDefinitions(own: string, bare: string): Definitions {
  const threads = 'thread_cpu_us_per_op';
  const [busiest, bareBusiest] = [`${own}${threads}.busiest`, `${bare}${threads}.busiest`];
  return {
    busiest_thread_us_per_op: ['busiest thread, µs/op', busiest],
    all_threads_us_per_op: ['all threads, µs/op', `${own}${threads}.all`],
    bare_us_per_op: ['bare server, µs/op', bareBusiest],
    busiest_over_bare: ['busiest thread ÷ bare server', busiest, bareBusiest],
  };
}

function bothSides(path: string): [string, string] {
  return [`sharded.${path}`, `unrelated.${path}`];
}

const HTTP: Definitions = {
  ...threadDefinitions('', 'bare.'),
  etcd_ops_per_second: ['etcd’s JSON gateway, ops/s', `etcd.${OPS}`],
  etcd_p50_ms: ['etcd’s JSON gateway, p50, ms', 'etcd.p50_ms'],
  etcd_p99_ms: ['etcd’s JSON gateway, p99, ms', 'etcd.p99_ms'],
  http_over_etcd: ['HTTP ÷ etcd’s JSON gateway', OPS, `etcd.${OPS}`],
};

const OVERLOAD: Definitions = {
  ops_per_second: ['operations a second', `overload.${OPS}`],
  operations: ['operations', 'overload.operations'],
  elections: ['elections', 'overload.elections'],
  lost_leases: ['leases that the quiet client lost', 'overload.lost_leases'],
};

const PROBE: Definitions = {
  machine_stalled_ms: ['machine: stalled, ms', 'probe.stalled_ms'],
  machine_mib_per_second: ['machine: CRC-32, MiB/s', 'probe.crc32_mib_per_second'],
};

const BY_PROFILE: Readonly<Record<string, Definitions>> = {
  'node-cpu': {
    all_threads_us_per_op: ['all threads of the nodes, µs/op', 'thread_cpu_us_per_op.all'],
    snapshots: ['snapshots made', 'cluster.snapshots.made'],
    ...PROBE,
  },
  http: HTTP,
  'http-batch': {
    unbatched_ops_per_second: ['without batches, ops/s', `unbatched.${OPS}`],
    unbatched_p99_ms: ['without batches, p99, ms', 'unbatched.p99_ms'],
    batched_over_unbatched: ['with batches ÷ without', OPS, `unbatched.${OPS}`],
  },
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
    plain_p50_ms: ['plain, p50, ms', 'plain.p50_ms'],
    encrypted_p50_ms: ['with encryption too, p50, ms', 'encrypted.p50_ms'],
    secured_over_plain: ['TLS and authentication on ÷ off', OPS, `plain.${OPS}`],
    encrypted_over_secured: ['encryption on ÷ off', `encrypted.${OPS}`, OPS],
    encrypted_over_plain: ['all three on ÷ off', `encrypted.${OPS}`, `plain.${OPS}`],
  },
  shards: {
    sharded_ops_per_second: ['both shards, ops/s', `sharded.${OPS}`],
    sharded_over_unrelated: ['two shards ÷ two unrelated clusters', ...bothSides(OPS)],
    leader_cpu_ratio: ['leader CPU per operation, the same', ...bothSides('leader_cpu_us_per_op')],
    client_cpu_ratio: ['client CPU per operation, the same', ...bothSides('client_cpu_us_per_op')],
    imbalance_points: ['four shards: largest distance from 25 %', 'imbalance_points'],
  },
  'open-loop': {
    leader_main_cpu_us_per_op: ['leader’s main thread, µs/op', 'leader_main_cpu_us_per_op'],
    headline_ops_per_second: ['headline, ops/s', 'headline_ops_per_second'],
    snapshots: ['snapshots made', 'cluster.snapshots.made'],
    ...PROBE,
  },
  interview: {
    acquire_p99_ms: ['acquire p99, ms', 'acquire_p99_ms'],
    snapshots: ['snapshots made', 'cluster.snapshots.made'],
    lost_leases: ['leases lost', 'renewals.lost_leases'],
  },
  hot: { hand_overs_per_second: ['hand-overs a second', 'hand_overs_per_second'] },
  failover: {
    kills: ['kills', 'failover_ms.count'],
    outage_p50_ms: ['outage p50, ms', 'failover_ms.p50'],
    outage_p99_ms: ['outage p99, ms', 'failover_ms.p99'],
    outage_max_ms: ['longest outage, ms', 'failover_ms.max'],
  },
  snapshot: {
    peak_mib: ['peak memory of a node, MiB', 'snapshot.peak_mib'],
    holding_mib: ['the same before a snapshot, MiB', 'snapshot.peak_mib_before'],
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
  for (const [at, { connections }] of (report['connection_steps'] as ConnectionStep[]).entries()) {
    const step = `connection_steps.${at}.`;
    const definitions: Definitions = {
      ops_per_second: ['ops/s', `${step}${OPS}`],
      p99_ms: ['p99, ms', `${step}p99_ms`],
      leader_cpu_us_per_op: ['leader CPU, µs/op', `${step}leader_cpu_us_per_op`],
      leader_mib: ['leader memory, MiB', `${step}leader_mib`],
      ...threadDefinitions(step, `bare_steps.${at}.`),
    };
    for (const [name, [label, ...paths]] of Object.entries(definitions)) {
      const title = `${format(connections)} connections: ${label}`;
      found[`${name}_at_${connections}`] = [title, ...paths];
    }
  }
  return found;
}

export const CURVE_LABELS = {
  ops_per_second: 'ops/s',
  acquire_p50_ms: 'acquire p50, ms',
  acquire_p99_ms: 'acquire p99, ms',
};

/** The name of the measure of one field of a point. */
export function curveMeasure(
  field: string,
  { nodes, rate }: Pick<CurvePoint, 'nodes' | 'rate'>,
): string {
  return `${field}_at_${rate}_on_${nodes}`;
}

function curveDefinitions(points: readonly CurvePoint[]): Definitions {
  const found: Record<string, Definition> = {};
  for (const [at, point] of points.entries()) {
    const { nodes, rate } = point;
    for (const [field, label] of Object.entries(CURVE_LABELS)) {
      const title = `${nodesTitle(nodes)}, ${format(rate)}/s: ${label}`;
      found[curveMeasure(field, point)] = [title, `curve.${at}.${field}`];
    }
    const light = points.findIndex((each) => each.nodes === nodes && each.rate === 1_000);
    if (rate !== 6_000 || light < 0) continue;
    found[`p50_6000_over_1000_on_${nodes}`] = [
      `${nodesTitle(nodes)}: acquire p50 at 6,000/s ÷ at 1,000/s`,
      `curve.${at}.acquire_p50_ms`,
      `curve.${light}.acquire_p50_ms`,
    ];
  }
  return found;
}

function languageDefinitions(): Definitions {
  const found: Record<string, Definition> = {};
  for (const { key, title, language } of CASES) {
    const rate = (service: string): string => `languages.${service}.${key}.locks_per_second`;
    for (const service of ['holdfast', ...language.others] as const) {
      const name = SERVICES[service];
      found[`${key}_on_${service}`] = [`${title}: ${name}, locks/s`, rate(service)];
      if (service !== 'holdfast') {
        const label = `${title}: Holdfast ÷ ${name}`;
        found[`${key}_over_${service}`] = [label, rate('holdfast'), rate(service)];
      }
      for (const percentile of ['p50', 'p99']) {
        const path = `languages.${service}.${key}.${percentile}_ms`;
        found[`${key}_${percentile}_ms_on_${service}`] = [
          `${title}: ${name}, ${percentile}, ms`,
          path,
        ];
      }
    }
  }
  for (const { key, name } of LANGUAGES) {
    const holding = `languages.holding.${key}`;
    found[`${key}_renewals`] = [`${name}: renewals per interval`, `${holding}.renewals`];
    found[`${key}_other_requests`] = [`${name}: other requests per interval`, `${holding}.others`];
  }
  return found;
}

function javaDefinitions(): Definitions {
  const found: Record<string, Definition> = {};
  for (const { key, title } of JAVA_CASES) {
    const rate = (service: string): string => `java.${service}.${key}.ops_per_second`;
    for (const [service, name] of Object.entries(JAVA_SERVICES)) {
      const median = `java.${service}.${key}.p50_ms`;
      found[`${key}_on_${service}`] = [`${title}: ${name}, ops/s`, rate(service)];
      found[`${key}_p50_ms_on_${service}`] = [`${title}: ${name}, p50, ms`, median];
      if (service === 'holdfast') continue;
      found[`${key}_over_${service}`] = [
        `${title}: Java ÷ ${name}`,
        rate('holdfast'),
        rate(service),
      ];
    }
  }
  return found;
}

function definitionsOf(report: Report): Definitions {
  const { profile } = report;
  if (profile === 'connections') return connectionDefinitions(report);
  if (profile === 'load-curve') return curveDefinitions(report['curve'] as CurvePoint[]);
  if (profile === 'languages') return languageDefinitions();
  if (profile === 'java') return javaDefinitions();
  if (profile === 'overload') return OVERLOAD;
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
