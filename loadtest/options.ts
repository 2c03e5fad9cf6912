/** Parses the flags of `npm run bench`. Scripts rely on their names. */
import { parseArgs } from 'node:util';
import { HTTP_BATCH_ITEMS_MAX } from '../src/gateway/limits.js';
import { IO_THREADS_MAX } from '../src/net/limits.js';
import {
  isSettingValid,
  SETTING_RANGES,
  type SettingName,
  type Settings,
} from '../src/schema/settings.js';
import { type FeaturePlan, parseFeaturePlan } from './features/plan.js';
import { type NetworkPlan, parsePlan } from './network/plan.js';
import { parseSystems, type SystemChoice } from './peers/systems.js';
import { PROFILES, type ProfileDefaults } from './profiles/presets.js';
import { UsageError } from './usage-error.js';

export const TRANSPORTS = ['tcp', 'tls', 'websocket'] as const;

export interface BenchOptions {
  readonly profile: string;
  readonly durationS: number;
  readonly connections: number;
  readonly inflight: number | null;
  readonly rate: number | null;
  /** The rate is half of what `headline` reaches on the same nodes just before. */
  readonly isHalfRate: boolean;
  readonly leases: number;
  /** For nodes that the benchmark starts; null for their default. */
  readonly snapshotEntries: number | null;
  /** Null: the nodes' default. */
  readonly httpEngine: 'node' | 'uws' | 'both' | null;
  /** How the load of `overload` connects, or the clients of `network`. */
  readonly transport: (typeof TRANSPORTS)[number];
  /** For the nodes of this build only; null for their default. */
  readonly ioThreads: number | null;
  /** Added to every flush of every node; null for none. */
  readonly flushDelayMs: number | null;
  /** Replicated settings that differ from the defaults. */
  readonly settings: Partial<Settings>;
  /** Of new nodes, and the limit of every other warm-up; null if it follows from the duration. */
  readonly warmUpS: number | null;
  /** Cluster sizes, ascending. Only `load-curve` has several. */
  readonly nodes: readonly number[];
  /** The offered rates of `load-curve`, ascending. */
  readonly rates: readonly number[];
  readonly rounds: number;
  /** The commit to compare with, as given. */
  readonly against: string | null;
  /** With `against`: both clusters stay up, and a round is one slice of `durationS` on each. */
  readonly isSliced: boolean;
  /** The acquires have sequences. */
  readonly hasSequences: boolean;
  /** The commit whose nodes are measured in place of this checkout's, as given. */
  readonly build: string | null;
  /** What `peers` compares; null for everything. */
  readonly systems: SystemChoice | null;
  /** What `network` measures; null for other profiles. */
  readonly network: NetworkPlan | null;
  /** What `features` measures; null for other profiles. */
  readonly features: FeaturePlan | null;
  /** A file, or `-` for standard output. */
  readonly json: string | null;
  readonly hgrm: string | null;
  readonly html: string | null;
  readonly endpoints: string | null;
  /** The note under which the report is saved in loadtest/history.jsonl; null to not save it. */
  readonly keep: string | null;
}

/** The parsed command line. */
export type BenchRequest =
  | { readonly kind: 'run'; readonly options: BenchOptions }
  | { readonly kind: 'help' }
  | { readonly kind: 'report' };

export const LEASES_DEFAULT = 100_000;
/** Profiles that must start and stop their own nodes. */
const OWN_NODES = [
  'failover',
  'network',
  'peers',
  'snapshot',
  'connections',
  'overload',
  'security',
  'shards',
  'languages',
  'java',
  'load-curve',
  'http',
  'http-batch',
  'features',
];
/**
 * With --against, these profiles use this benchmark with the other build's nodes and client,
 * so that both builds get the same load and measures. All others run that build's own benchmark.
 */
export const DRIVEN_FROM_HERE = [
  'node-cpu',
  'open-loop',
  'interview',
  'client',
  'connections',
  'overload',
  'network',
  'load-curve',
  'http',
  'http-batch',
  'features',
];
/** Profiles that take --slices. */
export const SLICED = ['headline', 'security', 'shards', 'client', 'http', 'hot', 'node-cpu'];
/** Profiles that take --sequences. */
export const SEQUENCED = ['http-batch', 'network'];
export const SLICE_S = 2;
/** A load's leases must outlast two slices of the other cluster. */
export const SLICE_S_MAX = 5;
/** Profiles that take --nodes. */
export const ANY_SIZE = ['load-curve', 'connections', 'client'];
/** Profiles with processes whose flushes --flush-delay would not reach, such as etcd. */
const UNDELAYED = ['peers', 'http', 'languages', 'java', 'shards', 'network'];
/** With slower flushes, a leader would hand its leadership over. */
export const FLUSH_DELAY_MS_MAX = 50;
export const CURVE_NODES = '1,3,5';
export const CURVE_RATES = '1000,3000,6000,12000,24000';
/** The sessions of a load outlast its measured time by ten minutes. */
const WARM_UP_S_MAX = 300;
/** A comparison of two builds needs this many rounds to outweigh the machine's drift. */
export const AGAINST_ROUNDS = 5;

const WORDS = {
  profile: { type: 'string', default: 'headline' },
  duration: { type: 'string' },
  rate: { type: 'string' },
  connections: { type: 'string' },
  inflight: { type: 'string' },
  leases: { type: 'string' },
  'snapshot-entries': { type: 'string' },
  'http-engine': { type: 'string' },
  transport: { type: 'string' },
  'io-threads': { type: 'string' },
  'flush-delay': { type: 'string' },
  'warm-up': { type: 'string' },
  setting: { type: 'string', multiple: true },
  nodes: { type: 'string' },
  rates: { type: 'string' },
  rounds: { type: 'string' },
  repeats: { type: 'string' },
  against: { type: 'string' },
  slices: { type: 'boolean' },
  sequences: { type: 'boolean' },
  build: { type: 'string' },
  systems: { type: 'string' },
  scenes: { type: 'string' },
  clients: { type: 'string' },
  arrangements: { type: 'string' },
  features: { type: 'string' },
  tables: { type: 'string' },
  html: { type: 'string' },
  json: { type: 'string' },
  hgrm: { type: 'string' },
  plot: { type: 'string' },
  endpoints: { type: 'string' },
  keep: { type: 'string' },
  report: { type: 'boolean', default: false },
  help: { type: 'boolean', default: false },
} as const;

type Values = ReturnType<typeof parseWords>;

/** Throws UsageError. */
export function parseBench(words: readonly string[]): BenchRequest {
  const values = parseWords(words);
  if (values.help) return { kind: 'help' };
  if (values.report) return { kind: 'report' };
  const { profile, against = null } = values;
  const defaults = Object.hasOwn(PROFILES, profile) ? PROFILES[profile] : undefined;
  if (defaults === undefined) {
    throw new UsageError(`--profile ${profile}: one of ${Object.keys(PROFILES).join(', ')}`);
  }
  checkCombination(values, defaults);
  checkPlanFlags(values);
  const number = <Otherwise>(name: NumberFlag, otherwise: Otherwise): number | Otherwise => {
    const text = values[name];
    return text === undefined ? otherwise : positive(name, text);
  };
  const isHalfRate = values.rate === 'half';
  const rounds = against === null ? (defaults.rounds ?? 1) : AGAINST_ROUNDS;
  return {
    kind: 'run',
    options: {
      profile,
      durationS: number('duration', values.slices ? SLICE_S : defaults.durationS),
      connections: number('connections', defaults.connections),
      inflight: number('inflight', defaults.inflight),
      rate: isHalfRate ? null : number('rate', defaults.rate),
      isHalfRate,
      leases: number('leases', defaults.leases ?? LEASES_DEFAULT),
      snapshotEntries: number('snapshot-entries', defaults.snapshotEntries ?? null),
      httpEngine: parseEngine(values['http-engine'], profile, values.endpoints),
      transport: TRANSPORTS.find((each) => each === values.transport) ?? 'tcp',
      ioThreads: parseThreads(values['io-threads'] ?? 'auto'),
      flushDelayMs: number('flush-delay', null),
      settings: Object.fromEntries((values.setting ?? []).map(parseSetting)),
      warmUpS: values['warm-up'] === '0' ? 0 : number('warm-up', defaults.warmUpS ?? null),
      nodes: ascending('nodes', values.nodes ?? usualNodes(profile)),
      rates: ascending('rates', values.rates ?? CURVE_RATES),
      rounds: number('rounds', number('repeats', rounds)),
      against,
      isSliced: values.slices === true,
      hasSequences: values.sequences === true,
      build: values.build ?? null,
      systems: values.systems === undefined ? null : parseSystems(values.systems),
      network: profile === 'network' ? parsePlan(values, values.transport === 'tls') : null,
      features: profile === 'features' ? parseFeaturePlan(values) : null,
      json: values.json ?? null,
      hgrm: values.hgrm ?? null,
      html: values.html ?? values.plot ?? null,
      endpoints: values.endpoints ?? null,
      keep: values.keep ?? null,
    },
  };
}

type NumberFlag = keyof Omit<Values, 'help' | 'report' | 'setting' | 'slices' | 'sequences'>;

function refuser(values: Values) {
  return (flag: keyof Values, isWrong: boolean, why: string): void => {
    if (values[flag] !== undefined && isWrong) throw new UsageError(`--${flag}: ${why}`);
  };
}

function checkPlanFlags(values: Values): void {
  const { profile } = values;
  const refuse = refuser(values);
  const isNetwork = profile === 'network';
  refuse(
    'transport',
    profile !== 'overload' && !isNetwork,
    'only for the profile overload or network',
  );
  refuse('transport', isNetwork && values.transport === 'websocket', 'network takes tcp or tls');
  refuse('scenes', !isNetwork, 'only for the profile network');
  const isFeatures = profile === 'features';
  refuse('clients', !isNetwork && !isFeatures, 'only for the profile network or features');
  refuse('features', !isFeatures, 'only for the profile features');
  refuse('tables', !isFeatures, 'only for the profile features');
  refuse('arrangements', !isNetwork, 'only for the profile network');
  refuse('sequences', !SEQUENCED.includes(profile), `only for ${SEQUENCED.join(', ')}`);
  refuse('hgrm', isNetwork || isFeatures, `${profile} has no single latency distribution`);
  const isTransport = TRANSPORTS.some((each) => each === values.transport);
  refuse('transport', !isTransport, `one of ${TRANSPORTS.join(', ')}`);
}

/** Rejects flags that do not apply to the profile, or to each other. */
function checkCombination(values: Values, defaults: ProfileDefaults): void {
  const { profile } = values;
  const refuse = refuser(values);
  const hasEndpoints = values.endpoints !== undefined;
  const isHalfRate = values.rate === 'half';
  const isPeers = profile === 'peers';
  const isNetwork = profile === 'network';
  const isCurve = profile === 'load-curve';
  const isSliced = values.slices === true;
  refuse('slices', values.against === undefined, 'only with --against');
  refuse('slices', !SLICED.includes(profile), `only for ${SLICED.join(', ')}`);
  refuse(
    'duration',
    isSliced && Number(values.duration) > SLICE_S_MAX,
    `with --slices, the most is ${SLICE_S_MAX}`,
  );
  refuse(
    'build',
    profile !== 'open-loop' && !isNetwork,
    'only for the profile open-loop or network',
  );
  refuse(
    'build',
    hasEndpoints || values.against !== undefined,
    'not with --endpoints or --against',
  );
  const isDelegated =
    values.against !== undefined && !isSliced && !DRIVEN_FROM_HERE.includes(profile);
  const delegated = `with --against, only for ${DRIVEN_FROM_HERE.join(', ')}`;
  refuse('warm-up', isDelegated, delegated);
  refuse('warm-up', Number(values['warm-up']) > WARM_UP_S_MAX, `the most is ${WARM_UP_S_MAX}`);
  refuse('setting', isDelegated, delegated);
  refuse('setting', hasEndpoints, 'not with --endpoints');
  refuse('io-threads', hasEndpoints, 'not with --endpoints');
  refuse('flush-delay', hasEndpoints, 'not with --endpoints');
  refuse('flush-delay', isDelegated, delegated);
  refuse('flush-delay', UNDELAYED.includes(profile), `not for ${UNDELAYED.join(', ')}`);
  refuse(
    'flush-delay',
    Number(values['flush-delay']) > FLUSH_DELAY_MS_MAX,
    `the most is ${FLUSH_DELAY_MS_MAX}`,
  );
  refuse('nodes', hasEndpoints, 'not with --endpoints');
  refuse('nodes', !ANY_SIZE.includes(profile), `only for ${ANY_SIZE.join(', ')}`);
  refuse('nodes', !isCurve && values.nodes?.includes(',') === true, `${profile} takes one size`);
  refuse('nodes', !/^[135](,[135])*$/.test(values.nodes ?? ''), 'each size is 1, 3 or 5');
  refuse('rates', !isCurve, 'only for the profile load-curve');
  refuse('rate', isCurve, 'load-curve takes --rates');
  refuse('rate', defaults.rate === null, `${profile} is not an open loop`);
  refuse('rate', isHalfRate && profile !== 'open-loop', '"half" is only for open-loop');
  refuse('inflight', defaults.rate !== null, `${profile} is an open loop, use --rate`);
  const hasInflight = defaults.inflight !== null || profile === 'features';
  refuse('inflight', !hasInflight, `${profile} sets the number in flight itself`);
  const hasLibraries = profile === 'languages' || profile === 'java';
  const opensOwn = hasLibraries || profile === 'features';
  refuse('connections', opensOwn, 'each library opens its own connections');
  refuse('endpoints', OWN_NODES.includes(profile), `${profile} needs nodes of its own`);
  refuse('snapshot-entries', hasEndpoints || isPeers, 'not with --endpoints or the profile peers');
  refuse('against', values.against === '', 'wanted a commit');
  refuse('systems', !isPeers, 'only for the profile peers');
  refuse('against', hasEndpoints || isPeers, 'not with --endpoints or the profile peers');
  refuse(
    'against',
    !isSliced && (hasLibraries || ['security', 'shards'].includes(profile)),
    `not with the profile ${profile}`,
  );
  refuse('against', isHalfRate, 'both builds need the same rate, so give --rate a number');
  refuse('against', values['http-engine'] === 'both', 'not with --http-engine both');
}

/** The items in each request of `http-batch`. Throws UsageError. */
export function batchSizeOf({ inflight, connections }: BenchOptions): number {
  const size = (inflight ?? 0) / connections;
  if (Number.isInteger(size) && size >= 1 && size <= HTTP_BATCH_ITEMS_MAX) return size;
  const wanted = `1 to ${HTTP_BATCH_ITEMS_MAX} operations for each of ${connections} connections`;
  throw new UsageError(`--inflight ${inflight}: give ${wanted}`);
}

/** The flags that reproduce a load, leaving out those that have the profile's default. */
export function loadFlags(options: BenchOptions): string[] {
  const defaults = PROFILES[options.profile] as ProfileDefaults;
  const flag = (name: string, value: number | string | null, usual: unknown = null): string[] =>
    value === null || value === usual ? [] : [`--${name}`, String(value)];
  return [
    ...flag('profile', options.profile),
    ...flag('duration', options.durationS),
    ...flag('warm-up', options.warmUpS, defaults.warmUpS),
    ...flag('nodes', options.nodes.join(), usualNodes(options.profile)),
    ...flag('rates', options.rates.join(), CURVE_RATES),
    ...Object.entries(options.settings).flatMap((pair) => flag('setting', pair.join('='))),
    ...flag('connections', options.connections, defaults.connections),
    ...flag('inflight', options.inflight, defaults.inflight),
    ...flag('rate', options.isHalfRate ? 'half' : options.rate, defaults.rate),
    ...flag('leases', options.leases, defaults.leases ?? LEASES_DEFAULT),
    ...flag('snapshot-entries', options.snapshotEntries, defaults.snapshotEntries),
    ...flag('flush-delay', options.flushDelayMs),
    ...flag('http-engine', options.httpEngine),
    ...flag('transport', options.transport, 'tcp'),
    ...flag('build', options.build),
    ...(options.isSliced ? ['--slices'] : []),
    ...(options.hasSequences ? ['--sequences'] : []),
    ...flag('systems', options.systems?.text ?? null),
    ...flag('scenes', options.network?.scenes.join() ?? null, parsePlan({}, false).scenes.join()),
    ...flag('clients', options.network?.clients.join() ?? null),
    ...Object.entries(options.features ?? {}).flatMap(([name, list]) =>
      flag(name, list.join(), parseFeaturePlan({})[name as keyof FeaturePlan].join()),
    ),
    ...flag('arrangements', options.network?.arrangements.join() ?? null, 'plain'),
  ];
}

function parseEngine(
  text: string | undefined,
  profile: string,
  endpoints: string | undefined,
): BenchOptions['httpEngine'] {
  if (text === undefined) return null;
  if (profile !== 'http' || endpoints !== undefined) {
    throw new UsageError('--http-engine: only for the profile http, without --endpoints');
  }
  if (text === 'node' || text === 'uws' || text === 'both') return text;
  throw new UsageError(`--http-engine ${text}: give node, uws or both`);
}

function usualNodes(profile: string): string {
  return profile === 'load-curve' ? CURVE_NODES : '5';
}

function parseThreads(text: string): number | null {
  if (text === 'auto') return null;
  if (/^\d+$/.test(text) && Number(text) <= IO_THREADS_MAX) return Number(text);
  throw new UsageError(`--io-threads ${text}: give auto or a number from 0 to ${IO_THREADS_MAX}`);
}

function parseSetting(text: string): [SettingName, number] {
  const [, given, digits] = /^(\w+)=(\d+)$/.exec(text) ?? [];
  const names = Object.keys(SETTING_RANGES) as SettingName[];
  const name = names.find((each) => each === given);
  if (name === undefined) {
    throw new UsageError(`--setting ${text}: give NAME=NUMBER with one of ${names.join(', ')}`);
  }
  if (isSettingValid(name, Number(digits))) return [name, Number(digits)];
  const { least, greatest } = SETTING_RANGES[name];
  throw new UsageError(`--setting ${text}: give a number from ${least} to ${greatest}`);
}

function ascending(name: string, list: string): number[] {
  return [...new Set(list.split(',').map((text) => positive(name, text)))].sort((a, b) => a - b);
}

function parseWords(words: readonly string[]) {
  try {
    return parseArgs({ args: [...words], options: WORDS }).values;
  } catch (error) {
    throw new UsageError(error instanceof Error ? error.message : String(error));
  }
}

function positive(name: string, text: string): number {
  const value = Number(text);
  const isSeconds = name === 'duration' || name === 'warm-up';
  const isWhole = Number.isInteger(value) || isSeconds;
  if (value > 0 && Number.isFinite(value) && isWhole) return value;
  const wanted = isSeconds ? 'a number' : 'a whole number';
  const orZero = name === 'warm-up' ? ', or 0' : '';
  throw new UsageError(`--${name} ${text}: wanted ${wanted} above 0${orZero}`);
}
