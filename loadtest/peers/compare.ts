/**
 * Turns the samples of all `peers` rounds into medians and ratios. A library is compared with
 * Holdfast's client, and a raw-protocol generator with Holdfast's.
 */

import type { Sample } from '../meters/sample.js';
import type { Measure, Measures } from '../reports/measures.js';
import { type Report, rounded } from '../reports/report.js';
import { format, ratioOf, spreadOf } from '../reports/spread.js';
import type { OwnLoader } from './peer.js';
import {
  FEW_IN_FLIGHT,
  type Slice,
  SYSTEM_KEYS,
  SYSTEMS,
  type System,
  type SystemKey,
} from './systems.js';

export interface PeerSample extends Slice, Sample {
  readonly version: string;
  readonly durability: string;
  readonly settings: string;
}

/** One system at one number in flight, with medians over the rounds. */
export interface PeerResult {
  readonly name: string;
  readonly version: string;
  readonly durability: string;
  readonly settings: string;
  readonly inflight: number;
  readonly ops_per_second: number;
  readonly min: number;
  readonly max: number;
  readonly p50_ms: number;
  readonly p99_ms: number;
  readonly client_cpu_us_per_op: number;
  readonly is_best: boolean;
  /** Holdfast's rate over this one: best over best, or else at the same number in flight. */
  readonly ratio: number | null;
  readonly own_loader: number | null;
  readonly own_loader_note: string;
}

export interface Comparison {
  /** Every system at every number in flight, Holdfast's rows first. */
  readonly comparison: readonly PeerResult[];
  /** Each other system at its best. */
  readonly peers: readonly PeerResult[];
  /** Sentences that say where Holdfast loses. */
  readonly losses: readonly string[];
  readonly measures: Measures;
}

type Field = 'ops_per_second' | 'p50_ms' | 'p99_ms' | 'client_cpu_us_per_op';
/** The samples of one slice, in the order of the rounds. */
type Series = readonly [PeerSample, ...PeerSample[]];

const OPS = 'ops_per_second';

function valuesOf(series: Series, field: Field): number[] {
  return series.map((sample) => sample[field]);
}

function medianOf(series: Series, field: Field): number {
  return spreadOf(valuesOf(series, field)).median;
}

class Samples {
  readonly all: Series[];

  constructor(samples: readonly PeerSample[]) {
    const bySlice = new Map<string, Series>();
    for (const sample of samples) {
      const slice = `${sample.key} ${sample.inflight}`;
      const before = bySlice.get(slice);
      bySlice.set(slice, before === undefined ? [sample] : [...before, sample]);
    }
    const rank = ({ key }: Slice): number => SYSTEM_KEYS.indexOf(key);
    this.all = [...bySlice.values()];
    this.all.sort(([a], [b]) => rank(a) - rank(b) || a.inflight - b.inflight);
  }

  at(key: SystemKey, inflight: number): Series | undefined {
    return this.all.find(([first]) => first.key === key && first.inflight === inflight);
  }

  /** The series of a system with the highest median rate. */
  best(key: SystemKey): Series | undefined {
    const own = this.all.filter(([first]) => first.key === key);
    return own.sort((a, b) => medianOf(b, OPS) - medianOf(a, OPS))[0];
  }
}

/** The way of driving Holdfast that a system is compared with. */
function counterpartOf(key: SystemKey): SystemKey {
  const { packages }: System = SYSTEMS[key];
  return key === 'client' || packages !== undefined ? 'client' : 'raw';
}

function rowOf(series: Series, samples: Samples, own: Record<string, OwnLoader>): PeerResult {
  const [{ key, inflight, version, durability, settings }] = series;
  const { name } = SYSTEMS[key];
  const { median, min, max } = spreadOf(valuesOf(series, OPS));
  const isBest = samples.best(key) === series;
  const counterpart = counterpartOf(key);
  const beside = isBest ? samples.best(counterpart) : samples.at(counterpart, inflight);
  const loader = isBest ? own[name] : undefined;
  return {
    ...{ name, version, durability, settings, inflight },
    ops_per_second: Math.round(median),
    min,
    max,
    p50_ms: rounded(medianOf(series, 'p50_ms'), 3),
    p99_ms: rounded(medianOf(series, 'p99_ms'), 3),
    client_cpu_us_per_op: rounded(medianOf(series, 'client_cpu_us_per_op')),
    is_best: isBest,
    ratio: beside === undefined ? null : rounded(medianOf(beside, OPS) / median),
    own_loader: loader?.perSecond ?? null,
    own_loader_note: loader?.note ?? '',
  };
}

/** Where a system did more operations, or had a shorter median, with as many in flight. */
function lossesOf(samples: Samples): string[] {
  return samples.all.flatMap((series) => {
    const [{ key, inflight }] = series;
    const own = samples.at(counterpartOf(key), inflight);
    if (own === undefined) return [];
    const who = SYSTEMS[own[0].key].name;
    const where = `${SYSTEMS[key].name} with ${format(inflight)} in flight`;
    if (medianOf(series, OPS) > medianOf(own, OPS)) return [`${who} is slower than ${where}.`];
    const isLater = medianOf(series, 'p50_ms') < medianOf(own, 'p50_ms');
    return isLater ? [`${who} has a longer median latency than ${where}.`] : [];
  });
}

function ratiosOf(samples: Samples): Measures {
  const found: Record<string, Measure> = {};
  const add = (name: string, label: string, pair: (Series | undefined)[], field: Field = OPS) => {
    const [own, other] = pair;
    if (own === undefined || other === undefined) return;
    found[name] = { label, ...ratioOf(valuesOf(own, field), valuesOf(other, field)) };
  };
  for (const key of SYSTEM_KEYS) {
    const own = counterpartOf(key);
    if (own === key) continue;
    const bests = [samples.best(own), samples.best(key)];
    const name = `${own}_over_${key.replaceAll('-', '_')}`;
    const other = SYSTEMS[key].name;
    add(name, `${own} ÷ ${other}, each at its best`, bests);
    if (own !== 'client') continue;
    add(`cpu_${name}`, `client CPU per operation ÷ ${other}’s`, bests, 'client_cpu_us_per_op');
  }
  const alone = [samples.at('raw', 1), samples.at('etcd', 1)];
  add('alone_over_etcd', 'one in flight: raw ÷ etcd', alone);
  const few = [samples.at('client', FEW_IN_FLIGHT), samples.at('node-redlock', FEW_IN_FLIGHT)];
  add('few_over_node_redlock', `${FEW_IN_FLIGHT} in flight: client ÷ node-redlock`, few);
  return found;
}

/** Summarises the report of each round. */
export function comparePeers(reports: readonly Report[]): Comparison {
  const samples = new Samples(reports.flatMap((report) => report['samples'] as PeerSample[]));
  const own = reports.at(-1)?.['own_loaders'] as Record<string, OwnLoader>;
  const comparison = samples.all.map((series) => rowOf(series, samples, own));
  const peers = comparison.filter((row) => row.is_best && !row.name.startsWith('Holdfast'));
  return { comparison, peers, losses: lossesOf(samples), measures: ratiosOf(samples) };
}
