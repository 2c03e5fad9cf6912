/**
 * The speed targets, and where each finds its value among the kept runs. Most are ratios,
 * because the speed of a machine drifts.
 */
import { CASES, HELD_LEASES, LANGUAGES } from './languages/plan.js';
import { RECOVERY_S_MAX, ROUNDS_MIN } from './options.js';
import type { Summary } from './rounds/rounds.js';
import { nodesTitle } from './profiles/run-curve.js';
import { format, type Spread } from './reports/spread.js';

/** Ratios between builds refer to the first release, or to a commit without I/O threads. */
const RELEASE = '37d15af';
const UNTHREADED = 'cf2fba9';

/** The part of a line of native-bench/history.jsonl that is read here. */
export interface NativeRun {
  readonly commit?: string;
  readonly rounds: number;
  readonly figures: readonly {
    readonly name: string;
    readonly unit: string;
    readonly value: number;
    readonly least: number;
    readonly most: number;
  }[];
}

export interface Found extends Spread {
  readonly command: string;
  readonly commit: string | undefined;
  /** The run and the measure that the value comes from, so that it is not listed twice. */
  readonly source?: { readonly run: Summary; readonly name: string };
}

export interface Target {
  readonly measure: string;
  readonly bound: 'at least' | 'at most';
  readonly value: number;
  /** The command to show while no run is kept. */
  readonly command: string;
  /** The value from the newest run that qualifies. */
  find(history: readonly Summary[], native: readonly NativeRun[]): Found | undefined;
}

/** True if a run had nodes of its own and the profile's own load. */
export function hasDefaultLoad(run: Summary): boolean {
  const changed =
    /--(connections|flush-delay|inflight|leases|nodes|rates|rate \d|systems (?!targets))/;
  return !changed.test(run.command) && run['snapshot_entries'] !== null;
}

/** True if a command sets the nodes' I/O threads or settings. */
export function isTuned(command: string): boolean {
  return /--(io-threads|setting) /.test(command);
}

/**
 * The measure `name` of the newest run of a profile with enough rounds. If `flags` has --against,
 * the value is its ratio to that commit. A run with tuned nodes counts only if `flags` tunes them.
 */
function kept(
  profile: string,
  flags: string,
  name: string,
  qualifies: (run: Summary) => boolean = () => true,
): Pick<Target, 'command' | 'find'> {
  const commit = /--against (\w+)/.exec(flags)?.[1];
  const isRatio = commit !== undefined;
  const spreadIn = ({ against, measures }: Summary): Spread | undefined => {
    if (!isRatio) return measures[name];
    return against?.commit === commit ? against.ratios[name] : undefined;
  };
  const find = (history: readonly Summary[]): Found | undefined => {
    const run = history.findLast((each) => {
      if (isTuned(each.command) !== isTuned(flags)) return false;
      const isUsual = each.profile === profile && hasDefaultLoad(each) && qualifies(each);
      return isUsual && each.repeats.count >= ROUNDS_MIN && spreadIn(each) !== undefined;
    });
    if (run === undefined) return undefined;
    const found = { ...(spreadIn(run) as Spread), command: run.command, commit: run.commit };
    return isRatio ? found : { ...found, source: { run, name } };
  };
  return { command: `npm run bench -- --profile ${profile} ${flags}`, find };
}

const TURNS_COMMAND = 'npm run native-bench -- turns';

/** The longest of the turns that the newest such run measured. */
function longestTurn(_: readonly Summary[], native: readonly NativeRun[]): Found | undefined {
  const turnsOf = ({ figures }: NativeRun): NativeRun['figures'] =>
    figures.filter(({ name, unit }) => /^longest turn/i.test(name) && unit === 'ms');
  const run = native.findLast((each) => turnsOf(each).length > 0);
  const turns = run === undefined ? [] : turnsOf(run);
  const [longest] = [...turns].sort((left, right) => right.value - left.value);
  if (longest === undefined) return undefined;
  const spread = { median: longest.value, min: longest.least, max: longest.most };
  return { ...spread, command: TURNS_COMMAND, commit: run?.commit };
}

function atLeast(value: number, measure: string, source: Pick<Target, 'command' | 'find'>): Target {
  return { measure, bound: 'at least', value, ...source };
}

function atMost(value: number, measure: string, source: Pick<Target, 'command' | 'find'>): Target {
  return { measure, bound: 'at most', value, ...source };
}

const ROUNDS = `--rounds ${ROUNDS_MIN}`;
const AGAINST = `--against ${RELEASE}`;
const client = (name: string) => kept('client', `--duration 5 ${ROUNDS}`, name);
const peers = (name: string) =>
  kept('peers', `--duration 3 --warm-up 25 --systems targets ${ROUNDS}`, name);

/** True if an open loop ran at half of headline's rate, with a snapshot in its median round. */
function isHalfWithSnapshots({ measures }: Summary): boolean {
  return 'headline_ops_per_second' in measures && (measures['snapshots']?.median ?? 0) > 0;
}

/** False if an HTTP load ended before its first stored results expired. */
export function isSustained({ verified }: Summary): boolean {
  return verified.every(({ name, isKept }) => name !== 'retention' || isKept === true);
}

function hasSnapshotsInEachRound({ measures }: Summary): boolean {
  return (measures['snapshots']?.min ?? 0) > 0;
}

/** These targets count CPU time, so they force I/O threads on even without cores for them. */
const FORCED = '--io-threads 4';
const BEFORE = `--against ${UNTHREADED}`;

function threadTargets(load: string, profile: string, bound: number, suffix = ''): Target[] {
  return [
    atMost(
      bound,
      `${load}: busiest thread ÷ a bare Node server’s`,
      kept(profile, `${FORCED} ${ROUNDS}`, `busiest_over_bare${suffix}`, isSustained),
    ),
    atMost(
      1.25,
      `${load}: CPU of all threads ÷ that of \`${UNTHREADED}\``,
      kept(profile, `${FORCED} ${BEFORE}`, `all_threads_us_per_op${suffix}`, isSustained),
    ),
  ];
}

const FLEET_TARGETS: readonly Target[] = [
  ...[1_000, 9_990].flatMap((count) =>
    threadTargets(`${format(count)} connections`, 'connections', 0.7, `_at_${count}`),
  ),
  atMost(
    1.25,
    `9,990 connections: leader memory ÷ that of \`${UNTHREADED}\``,
    kept('connections', `${FORCED} ${BEFORE}`, 'leader_mib_at_9990'),
  ),
  ...threadTargets('1,000 shipped clients', 'fleet', 1),
  ...threadTargets('HTTP over five nodes', 'http-fleet', 0.35),
  atLeast(
    1.5,
    `\`http\` ÷ \`http\` at \`${UNTHREADED}\``,
    kept('http', BEFORE, 'ops_per_second', isSustained),
  ),
  atLeast(3, '`http` ÷ etcd’s JSON gateway', kept('http', ROUNDS, 'http_over_etcd', isSustained)),
  ...[1, 3].map((nodes) =>
    atMost(
      1.2,
      `median acquire at 6,000 a second ÷ that at 1,000, on ${nodesTitle(nodes)}`,
      kept('load-curve', ROUNDS, `p50_6000_over_1000_on_${nodes}`),
    ),
  ),
  ...['headline', 'client'].map((profile) =>
    atLeast(
      0.95,
      `\`${profile}\` ÷ \`${profile}\` at \`${UNTHREADED}\``,
      kept(profile, BEFORE, 'ops_per_second'),
    ),
  ),
  atMost(
    200,
    '`interview`, with a replica down and compaction: p99, ms',
    kept('interview', ROUNDS, 'p99_ms', hasSnapshotsInEachRound),
  ),
  atMost(
    RECOVERY_S_MAX,
    '`burst`: seconds until p99 has recovered',
    kept('burst', ROUNDS, 'recovered_after_s'),
  ),
];

export const TARGETS: readonly Target[] = [
  atLeast(100_000, '`headline`: operations a second', kept('headline', ROUNDS, 'ops_per_second')),
  atLeast(0.55, 'client ÷ raw, both at 1,024 in flight', client('client_over_raw')),
  atLeast(6.5, 'client ÷ node-redlock, each at its best', peers('client_over_node_redlock')),
  atLeast(1.2, 'client ÷ node-redlock at 16 in flight', peers('few_over_node_redlock')),
  atLeast(55, 'client ÷ the etcd3 library, each at its best', peers('client_over_etcd3')),
  atMost(0.2, 'client CPU per operation ÷ node-redlock’s', peers('cpu_client_over_node_redlock')),
  atLeast(0.9, '`withLock` ÷ acquire and release', client('with_lock_over_client')),
  atLeast(
    1,
    `raw ÷ raw at \`${RELEASE}\` with its own generator`,
    kept('headline', AGAINST, 'ops_per_second'),
  ),
  atLeast(3, 'raw ÷ raw Redlock, each at its best', peers('raw_over_redlock')),
  atLeast(1.2, 'one in flight: operations a second ÷ etcd’s', peers('alone_over_etcd')),
  atMost(3, 'one in flight: p99 ÷ p50', kept('latency', `--duration 5 ${ROUNDS}`, 'p99_over_p50')),
  atLeast(
    1.3,
    `\`hot\`: hand-overs a second ÷ those of \`${RELEASE}\``,
    kept('hot', `--duration 5 ${AGAINST}`, 'hand_overs_per_second'),
  ),
  atMost(
    3,
    '`open-loop` at half of `headline`’s rate, with snapshots: p99 ÷ p50',
    kept('open-loop', `--duration 60 --rate half ${ROUNDS}`, 'p99_over_p50', isHalfWithSnapshots),
  ),
  atMost(
    550,
    'a million leases: peak resident memory of a node, MiB',
    kept('snapshot', ROUNDS, 'peak_mib'),
  ),
  atMost(50, 'longest turn, ms of CPU time', { command: TURNS_COMMAND, find: longestTurn }),
  atMost(
    0.5,
    `CPU of an idle cluster ÷ that of \`${RELEASE}\``,
    kept('idle', `--duration 10 ${AGAINST}`, 'idle_cpu_percent'),
  ),
  atLeast(
    0.85,
    '`headline`: TLS and authentication on ÷ off',
    kept('security', `--duration 5 ${ROUNDS}`, 'secured_over_plain'),
  ),
  atMost(
    3,
    'a quiet tenant’s p99 beside a noisy one ÷ alone',
    kept('tenants', ROUNDS, 'p99_beside_over_alone'),
  ),
  atLeast(
    0.9,
    'two shards ÷ two unrelated clusters',
    kept('shards', ROUNDS, 'sharded_over_unrelated'),
  ),
  atMost(
    1.05,
    'leader CPU per operation, with shards ÷ without',
    kept('shards', ROUNDS, 'leader_cpu_ratio'),
  ),
  atMost(
    1.1,
    'client CPU per operation, with shards ÷ without',
    kept('shards', ROUNDS, 'client_cpu_ratio'),
  ),
  atMost(
    2,
    'four shards: largest distance from 25 % of the operations, points',
    kept('shards', ROUNDS, 'imbalance_points'),
  ),
  ...FLEET_TARGETS,
  ...CASES.map(({ key, title, language }) =>
    atLeast(
      1,
      `${title}: locks a second ÷ those of ${language.etcdLibrary}`,
      kept('languages', ROUNDS, `${key}_over_etcd`),
    ),
  ),
  ...LANGUAGES.map(({ key, name }) =>
    atMost(
      1,
      `${name}, ${format(HELD_LEASES)} held leases: renewals per interval`,
      kept('languages', ROUNDS, `${key}_renewals`),
    ),
  ),
];
