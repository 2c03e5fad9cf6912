/** Computes rates and quantiles between two answers of /v1/cluster/traffic. */

interface Latencies {
  readonly bounds_ms: readonly number[];
  readonly writes: readonly number[];
  readonly disk: readonly number[];
}

interface MemberTraffic {
  readonly node_id: number;
  readonly writes: number;
  readonly reads: number;
  readonly refusals: number;
  readonly latencies: Latencies | null;
}

export interface Traffic {
  readonly node: number;
  readonly uptime_ms: number;
  readonly leases: number;
  readonly waits: number;
  readonly members: readonly MemberTraffic[];
}

/** One point of the charts. Rates are per second. A latency is null if nothing was measured. */
export interface Sample {
  /** Unix time in seconds on the browser's clock. */
  readonly atS: number;
  readonly writes?: number;
  readonly reads?: number;
  readonly refusals?: number;
  readonly writeP50Ms?: number | null;
  readonly writeP99Ms?: number | null;
  readonly diskP50Ms?: number | null;
  readonly diskP99Ms?: number | null;
  readonly leases?: number;
  readonly waits?: number;
}

type Pair = readonly [before: MemberTraffic, after: MemberTraffic];

/**
 * Interpolates linearly inside the bucket, as Prometheus does. Above the last bound it returns that
 * bound. `counts` has one element more than `bounds`.
 */
export function quantileOf(
  bounds: readonly number[],
  counts: readonly number[],
  share: number,
): number | null {
  let rank = share * counts.reduce((sum, count) => sum + count, 0);
  if (rank <= 0) return null;
  for (const [at, upper] of bounds.entries()) {
    const count = counts[at] ?? 0;
    const lower = bounds[at - 1] ?? 0;
    if (rank <= count) return lower + ((upper - lower) * rank) / count;
    rank -= count;
  }
  return bounds.at(-1) ?? null;
}

function countersOf({ writes, reads, refusals, latencies }: MemberTraffic): number[] {
  return [writes, reads, refusals, ...(latencies?.writes ?? []), ...(latencies?.disk ?? [])];
}

/** The members that answered both times, without those whose counters began again. */
function pairsOf(before: Traffic, after: Traffic): Pair[] {
  return after.members.flatMap((now) => {
    const then = before.members.find(({ node_id: id }) => id === now.node_id);
    if (then === undefined) return [];
    const [old, fresh] = [countersOf(then), countersOf(now)];
    const isSame = old.length === fresh.length && fresh.every((each, at) => each >= (old[at] ?? 0));
    return isSame ? [[then, now] as const] : [];
  });
}

function latencyOf(pairs: readonly Pair[], kind: 'writes' | 'disk', share: number): number | null {
  const bounds = pairs.find(([, now]) => now.latencies !== null)?.[1].latencies?.bounds_ms ?? [];
  const counts = [...bounds, 0].map(() => 0);
  for (const [then, now] of pairs) {
    // Another version may have other buckets.
    if (now.latencies?.bounds_ms.join() !== bounds.join()) continue;
    now.latencies.writes.forEach((_, at) => {
      const added = (now.latencies?.[kind][at] ?? 0) - (then.latencies?.[kind][at] ?? 0);
      counts[at] = (counts[at] ?? 0) + added;
    });
  }
  return quantileOf(bounds, counts, share);
}

function latenciesOf(pairs: readonly Pair[]): Omit<Sample, 'atS'> {
  return {
    writeP50Ms: latencyOf(pairs, 'writes', 0.5),
    writeP99Ms: latencyOf(pairs, 'writes', 0.99),
    diskP50Ms: latencyOf(pairs, 'disk', 0.5),
    diskP99Ms: latencyOf(pairs, 'disk', 0.99),
  };
}

/** `elapsedMs` is by the browser's clock. It is used if a proxy has chosen another node. */
export function sampleBetween(
  before: Traffic,
  after: Traffic,
  elapsedMs: number,
  atS: number,
): Sample {
  const isSameClock = before.node === after.node && after.uptime_ms > before.uptime_ms;
  const seconds = Math.max(1, isSameClock ? after.uptime_ms - before.uptime_ms : elapsedMs) / 1_000;
  const pairs = pairsOf(before, after);
  const rateOf = (name: 'writes' | 'reads' | 'refusals'): number =>
    pairs.reduce((sum, [then, now]) => sum + now[name] - then[name], 0) / seconds;
  return {
    atS,
    writes: rateOf('writes'),
    reads: rateOf('reads'),
    refusals: rateOf('refusals'),
    ...latenciesOf(pairs),
    leases: after.leases,
    waits: after.waits,
  };
}

/** Adds up the shards. `spans` has two answers of each. */
export function sampleOfShards(
  spans: readonly (readonly [before: Traffic, after: Traffic])[],
  elapsedMs: number,
  atS: number,
): Sample {
  const samples = spans.map(([before, after]) => sampleBetween(before, after, elapsedMs, atS));
  const sums = (['writes', 'reads', 'refusals', 'leases', 'waits'] as const).map((name) => {
    return [name, samples.reduce((sum, sample) => sum + (sample[name] ?? 0), 0)];
  });
  const pairs = spans.flatMap(([before, after]) => pairsOf(before, after));
  return { atS, ...Object.fromEntries(sums), ...latenciesOf(pairs) };
}
