/**
 * Chooses where the power fails. Most of a trace is appends, so each record is given a topic, and
 * the topics take turns.
 */
import { Prng } from '../../src/collections/prng.js';
import { DiskModel } from './disk-model.js';
import type { Cut } from './replay.js';
import { clusterOf, RESTORED, siteOf } from './sites.js';
import type { Note, TraceRecord } from './trace.js';

export const TOPICS = [
  'append',
  'LMDB commit',
  'vote',
  'snapshot',
  'segment roll',
  'history',
  'first start',
  'truncation',
  'installation',
  'encryption',
  'after a kill',
  'backup',
  'restore',
] as const;
export type Topic = (typeof TOPICS)[number];

export interface PlannedCut extends Cut {
  /** What the disk was doing. Null for one that only loses power with the others. */
  readonly topic: Topic | null;
}

export interface Plan {
  /** In the order of the trace. */
  readonly cuts: readonly PlannedCut[];
  /** Those that real nodes start from. Each group has all disks of a cluster at one position. */
  readonly clusterCuts: readonly (readonly PlannedCut[])[];
}

/** The first match decides. */
const PATH_TOPICS: readonly (readonly [RegExp, Topic])[] = [
  [/\/(KEYS|encrypting)/, 'encryption'],
  [/\/history/, 'history'],
  [/\/incoming-/, 'installation'],
  [/\/snapshots/, 'snapshot'],
  [/\/state\/data\.mdb$/, 'vote'],
  [/\/log\/segment-\d+\/data\.mdb$/, 'LMDB commit'],
  [/\/log\/tail$/, 'append'],
  [/\/log(\/|$)/, 'segment roll'],
];
const NOTE_TOPICS: Partial<Record<Note['is'], Topic>> = {
  voted: 'vote',
  stored: 'append',
  granted: 'append',
  released: 'append',
  snapshot: 'snapshot',
};

/** What a disk is busy with from this note on, whichever files it touches. */
function phaseAfter(note: Note, phase: Topic | null): Topic | null {
  if (note.is === 'present') {
    if (siteOf(note.disk).nodeId === 0) return 'backup';
    return note.disk === RESTORED.disk ? 'restore' : 'first start';
  }
  if (note.is === 'discarding') return note.isInstall ? 'installation' : 'truncation';
  if (note.is === 'killed') return 'after a kill';
  if (phase === 'restore' && note.is === 'appending') return null;
  return ['bootstrapped', 'discarded', 'recovered'].includes(note.is) ? null : phase;
}

type Moment = Omit<PlannedCut, 'seed'>;

function momentsOf(records: readonly TraceRecord[]): Moment[] {
  const model = new DiskModel();
  const phases = new Map<string, Topic | null>();
  return records.flatMap((record, at) => {
    const { note } = record;
    const location = model.apply(record);
    const disk = note?.disk ?? location.split('/')[0]!;
    const phase = phases.get(disk) ?? null;
    if (note !== null) phases.set(disk, phaseAfter(note, phase));
    if (note?.is === 'present') return [];
    const own = note ? NOTE_TOPICS[note.is] : PATH_TOPICS.find(([at]) => at.test(location))?.[1];
    return [{ position: at + 1, disk, topic: phase ?? own ?? null }];
  });
}

/** The restored node writes the most, to fill its history, but the cluster matters more. */
function drawMoment({ restored, others }: Record<'restored' | 'others', Moment[]>, prng: Prng) {
  const isRestored = others.length === 0 || (restored.length > 0 && prng.below(8) === 0);
  const pool = isRestored ? restored : others;
  return pool[prng.below(pool.length)]!;
}

export interface PlanOptions {
  readonly seed: number;
  readonly states: number;
  /** At least this many of the states are started as real nodes, if there are so many. */
  readonly real: number;
  /** Throws if the trace lacks one of these. */
  readonly topics: readonly Topic[];
}

export function planCuts(records: readonly TraceRecord[], options: PlanOptions): Plan {
  const prng = new Prng(options.seed);
  const moments = momentsOf(records);
  const pools = options.topics.map((topic) => {
    const pool = moments.filter((moment) => moment.topic === topic);
    if (pool.length === 0) throw new Error(`the recording has no ${topic}`);
    const restored = pool.filter(({ disk }) => disk === RESTORED.disk);
    return { restored, others: pool.filter(({ disk }) => disk !== RESTORED.disk) };
  });
  const restoredAt = records.findLastIndex(({ note }) => note?.is === 'finished');
  const cuts: PlannedCut[] = [];
  const clusterCuts: PlannedCut[][] = [];
  const seed = (): number => prng.below(2 ** 31);
  for (let turn = 0, real = 0; cuts.length < options.states || turn < pools.length; turn += 1) {
    const moment = drawMoment(pools[turn % pools.length]!, prng);
    const isStartable = moment.disk !== RESTORED.disk || moment.position > restoredAt;
    const sites = real < options.real && isStartable ? clusterOf(moment.disk) : [];
    const others = sites.filter(({ disk }) => disk !== moment.disk);
    const together = [moment, ...others.map(({ disk }) => ({ ...moment, disk, topic: null }))];
    const group = together.map((each) => ({ ...each, seed: seed() }));
    cuts.push(...group);
    if (sites.length > 0) clusterCuts.push(group);
    real += sites.length;
  }
  return {
    cuts: cuts.sort((left, right) => left.position - right.position),
    clusterCuts: clusterCuts.sort((left, right) => left[0]!.position - right[0]!.position),
  };
}
