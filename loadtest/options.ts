/** The flags and profiles of `npm run bench`. Scripts rely on their names. */
import { parseArgs } from 'node:util';
import { parseSystems, SYSTEM_KEYS, type SystemChoice } from './peers/systems.js';
import { EXIT_UNAVAILABLE, EXIT_USAGE, UsageError } from './usage-error.js';

export interface ProfileDefaults {
  readonly says: string;
  /** 0 if the profile chooses its own. */
  readonly connections: number;
  /** Requests in flight over all connections; null if the profile takes no --inflight. */
  readonly inflight: number | null;
  /** Operations a second that a schedule asks for; null in a closed loop. */
  readonly rate: number | null;
  readonly durationS: number;
  readonly leases?: number;
  readonly rounds?: number;
  /** Entries between snapshots, for runs that would end before the default count is reached. */
  readonly snapshotEntries?: number;
}

function closed(says: string, connections: number, inflight: number): ProfileDefaults {
  return { says, connections, inflight, rate: null, durationS: 10 };
}

function open(says: string, rate: number, durationS: number): ProfileDefaults {
  return { says, connections: 8, inflight: null, rate, durationS };
}

/** The profiles, in the order of the help. */
export const PROFILES: Readonly<Record<string, ProfileDefaults>> = {
  headline: closed('closed loop, acquire and release, 100,000 names, 2,048 in flight', 8, 2_048),
  saturated: closed('the same with 8,192 in flight', 16, 8_192),
  'inflight-1024': closed('the same with 1,024 in flight', 8, 1_024),
  client: closed('the shipped client with 1,024 in flight, beside raw and withLock', 8, 1_024),
  security: closed('headline with TLS and authentication, beside plain and encrypted', 8, 2_048),
  'open-loop': open('a fixed schedule of 50,000/s, latency from the moment due', 50_000, 10),
  latency: closed('one connection, one in flight', 1, 1),
  unpipelined: closed('256 connections, one in flight each', 256, 256),
  connections: {
    ...closed('leader CPU and memory with 1,000 to 10,000 connections, one in flight each', 0, 0),
    inflight: null,
  },
  idle: { ...closed('CPU of five nodes without a client', 0, 0), inflight: null, durationS: 20 },
  interview: {
    ...open(
      '20,000 leases renewed every 10 s, 2,000 acquires/s, 2,000 releases/s, one replica down',
      6_000,
      30,
    ),
    snapshotEntries: 4_000,
  },
  burst: open('the mixed workload to 60,000/s at once, and back', 60_000, 60),
  zipf: closed('names by Zipf 0.99, contended acquires wait; beside headline', 8, 2_048),
  hot: closed('one lock, 1,000 waiters: hand-overs a second', 8, 1_000),
  expiry: closed('100,000 leases end within a second, under the headline load', 8, 2_048),
  failover: { ...closed('the leader is killed again and again', 1, 16), durationS: 60 },
  peers: {
    ...closed('etcd, ZooKeeper and Redlock, raw and through their libraries', 8, 1_024),
    rounds: 2,
  },
  'watch-fanout': {
    ...open('5,000 watchers, 50 on each of 100 prefixes; 2,000 events/s to all of them', 2_000, 10),
    connections: 100,
  },
  snapshot: {
    ...open('a million leases, snapshots under a light load: restart, memory, pauses', 1_000, 10),
    leases: 1_000_000,
  },
  http: closed('HTTP/JSON by autocannon: 64 keep-alive connections, each in a session', 64, 64),
};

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
  /** Null: the nodes' default, and watch-fanout uses TCP. */
  readonly httpEngine: 'node' | 'uws' | 'both' | null;
  readonly rounds: number;
  /** The commit to compare with, as given. */
  readonly against: string | null;
  /** What `peers` compares; null for everything. */
  readonly systems: SystemChoice | null;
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

const LEASES_DEFAULT = 100_000;
/** Profiles that must start and stop their own nodes. */
const OWN_NODES = ['failover', 'peers', 'snapshot', 'idle', 'connections', 'security'];
/** A target is judged on at least this many rounds. */
export const ROUNDS_MIN = 5;

export function helpText(): string {
  const lines = Object.entries(PROFILES).map(([name, { says }]) => {
    return `  ${name.padEnd(14)}${says}`;
  });
  return `usage: npm run bench -- --profile NAME [options]

Drives five nodes of its own in a scratch folder, or those of --endpoints, with real operations.
The report goes to the standard output and to an HTML page, progress to the standard error.

Profiles:
${lines.join('\n')}

Options:
  --duration S      seconds that are measured, after a warm-up
  --rate R          operations a second, in an open loop; for open-loop also "half", which is
                    half of what headline reaches in the same round
  --connections C   connections to the leader
  --inflight I      requests in flight over all of them, in a closed loop
  --leases N        leases that end together (expiry: ${LEASES_DEFAULT}), or are held (snapshot)
  --snapshot-entries N  entries after which each node makes a snapshot
  --rounds N        rounds, each on new nodes; reports medians and ranges (also --repeats)
  --against COMMIT  builds that commit, alternates with it (${ROUNDS_MIN} rounds), prints ratios
  --systems LIST    for peers: NAME[:INFLIGHT…],… or "targets", which is what the targets need;
                    ${SYSTEM_KEYS.join(', ')}
  --http-engine E   node, uws, or both in turns with their ratio; for http, and for watch-fanout,
                    whose watchers then use WebSockets
  --json FILE       the report as JSON; with -, on the standard output instead of the text
  --hgrm FILE       the whole latency distribution
  --html FILE       where the page is written (also --plot)
  --endpoints LIST  host:port,… of a running cluster, instead of five nodes of its own
  --keep NOTE       adds the report to loadtest/history.jsonl and writes docs/BENCHMARKS.md
  --report          writes docs/BENCHMARKS.md from the history, and runs nothing

Exits with 0 when the run is valid: no error, no wrong or missing reply, equal digests,
every operation found in the log. 1: it may not. ${EXIT_USAGE}: wrong options.
${EXIT_UNAVAILABLE}: not on this machine, or the leader was lost under load.`;
}

const WORDS = {
  profile: { type: 'string', default: 'headline' },
  duration: { type: 'string' },
  rate: { type: 'string' },
  connections: { type: 'string' },
  inflight: { type: 'string' },
  leases: { type: 'string' },
  'snapshot-entries': { type: 'string' },
  'http-engine': { type: 'string' },
  rounds: { type: 'string' },
  repeats: { type: 'string' },
  against: { type: 'string' },
  systems: { type: 'string' },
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
  const number = <Otherwise>(name: NumberFlag, otherwise: Otherwise): number | Otherwise => {
    const text = values[name];
    return text === undefined ? otherwise : positive(name, text);
  };
  const isHalfRate = values.rate === 'half';
  const rounds = against === null ? (defaults.rounds ?? 1) : ROUNDS_MIN;
  return {
    kind: 'run',
    options: {
      profile,
      durationS: number('duration', defaults.durationS),
      connections: number('connections', defaults.connections),
      inflight: number('inflight', defaults.inflight),
      rate: isHalfRate ? null : number('rate', defaults.rate),
      isHalfRate,
      leases: number('leases', defaults.leases ?? LEASES_DEFAULT),
      snapshotEntries: number('snapshot-entries', defaults.snapshotEntries ?? null),
      httpEngine: parseEngine(values['http-engine'], profile, values.endpoints),
      rounds: number('rounds', number('repeats', rounds)),
      against,
      systems: values.systems === undefined ? null : parseSystems(values.systems),
      json: values.json ?? null,
      hgrm: values.hgrm ?? null,
      html: values.html ?? values.plot ?? null,
      endpoints: values.endpoints ?? null,
      keep: values.keep ?? null,
    },
  };
}

type NumberFlag = keyof Omit<Values, 'help' | 'report'>;

/** Rejects flags that do not apply to the profile, or to each other. */
function checkCombination(values: Values, defaults: ProfileDefaults): void {
  const { profile } = values;
  const refuse = (flag: keyof Values, isWrong: boolean, why: string): void => {
    if (values[flag] !== undefined && isWrong) throw new UsageError(`--${flag}: ${why}`);
  };
  const hasEndpoints = values.endpoints !== undefined;
  const isHalfRate = values.rate === 'half';
  const isPeers = profile === 'peers';
  refuse('rate', defaults.rate === null, `${profile} is not an open loop`);
  refuse('rate', isHalfRate && profile !== 'open-loop', '"half" is only for open-loop');
  refuse('inflight', defaults.rate !== null, `${profile} is an open loop, use --rate`);
  refuse('inflight', defaults.inflight === null, `${profile} sets the number in flight itself`);
  refuse('connections', profile === 'idle', 'idle has no connections');
  refuse('endpoints', OWN_NODES.includes(profile), `${profile} needs nodes of its own`);
  refuse('snapshot-entries', hasEndpoints || isPeers, 'not with --endpoints or the profile peers');
  refuse('against', values.against === '', 'wanted a commit');
  refuse('systems', !isPeers, 'only for the profile peers');
  refuse('against', hasEndpoints || isPeers, 'not with --endpoints or the profile peers');
  refuse('against', values.profile === 'security', 'not with the profile security');
  refuse('against', isHalfRate, 'both builds need the same rate, so give --rate a number');
  refuse('against', values['http-engine'] === 'both', 'not with --http-engine both');
}

/** The flags that reproduce a load, leaving out those that have the profile's default. */
export function loadFlags(options: BenchOptions): string[] {
  const defaults = PROFILES[options.profile] as ProfileDefaults;
  const flag = (name: string, value: number | string | null, usual: unknown = null): string[] =>
    value === null || value === usual ? [] : [`--${name}`, String(value)];
  return [
    ...flag('profile', options.profile),
    ...flag('duration', options.durationS),
    ...flag('connections', options.connections, defaults.connections),
    ...flag('inflight', options.inflight, defaults.inflight),
    ...flag('rate', options.isHalfRate ? 'half' : options.rate, defaults.rate),
    ...flag('leases', options.leases, defaults.leases ?? LEASES_DEFAULT),
    ...flag('snapshot-entries', options.snapshotEntries, defaults.snapshotEntries),
    ...flag('http-engine', options.httpEngine),
    ...flag('systems', options.systems?.text ?? null),
  ];
}

function parseEngine(
  text: string | undefined,
  profile: string,
  endpoints: string | undefined,
): BenchOptions['httpEngine'] {
  if (text === undefined) return null;
  if (!['http', 'watch-fanout'].includes(profile) || endpoints !== undefined) {
    throw new UsageError('--http-engine: only for http and watch-fanout, without --endpoints');
  }
  if (text === 'node' || text === 'uws' || text === 'both') return text;
  throw new UsageError(`--http-engine ${text}: give node, uws or both`);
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
  const isWhole = Number.isInteger(value) || name === 'duration';
  if (value > 0 && Number.isFinite(value) && isWhole) return value;
  const wanted = name === 'duration' ? 'a number' : 'a whole number';
  throw new UsageError(`--${name} ${text}: wanted ${wanted} above 0`);
}
