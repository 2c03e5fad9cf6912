/**
 * A model of shards that exchange their configuration. It merges with the product's rules, and
 * restates the rest: taking changes, acknowledging and forgetting them, a restore and its rejoin.
 */

import { finish } from '../../../src/core/locks/jobs.js';
import {
  type FactValue,
  fingerprintOf,
  isNarrowing,
  parentsOf,
  type Write,
  writesBetween,
} from '../../../src/core/locks/sync/facts.js';
import {
  covers,
  includes,
  inOrder,
  isNext,
  type SharedChange,
  stableVector,
  union,
  type Vector,
} from '../../../src/core/locks/sync/journal.js';
import { merge } from '../../../src/core/locks/sync/merge.js';
import { horizonsOf, settle, settledCount } from '../../../src/core/locks/sync/settle.js';
import { FEATURE_LEVEL_MAX } from '../../../src/schema/commands.js';

export type Config = Record<string, FactValue>;

export const ERRORS = {
  'lets the later write win': 'narrowing',
  'records no authority': 'revoked credential',
  'does not recognise copies of a request': 'released client',
  'forgets a change that every shard has': 'revoked credential',
  'reuses versions after a restore': 'restore',
  'exports the grants of a backup': 'restore',
  'drops the narrowings of a backup': 'restore',
  // These three are the rules of feature level 10.
  'forgets a request with its change': 'late retry',
  'lets no copy share what it has seen': 'rotation in an outage',
  'forgets only what every later change has seen': 'steady changes',
  // This is the rule of feature level 11.
  'lets a removal end only what is in effect': 'removal and retry',
} as const;
export type PlantedError = keyof typeof ERRORS;

const LEVELS: Partial<Record<PlantedError, number>> = {
  'lets no copy share what it has seen': 10,
  'lets a removal end only what is in effect': 11,
};

export interface Request {
  readonly name: string;
  /** The facts that authorise it. */
  readonly by?: readonly string[];
  /** It is refused unless these facts are present. */
  readonly needs?: readonly string[];
  /** The new values. A key that ends in `*` removes every fact that mentions the text before. */
  readonly sets: Config;
  /** The shards that it is sent to, each once. Default: any one. */
  readonly to?: readonly number[];
  /** It is sent only when all shards have answered this request. */
  readonly after?: string;
  /** It is sent only when one shard has answered this request. */
  readonly afterFirst?: string;
}

export interface Shard {
  origin: string;
  config: Config;
  journal: SharedChange[];
  seen: Vector;
  settled: Vector;
  /** The requests whose changes have left the journal. */
  remembered: string[];
  /** What each other shard has reported, by its origin. */
  reports: Record<string, { seen: Vector; roster: string; isOn: boolean }>;
  isOn: boolean;
  /** The narrowings from a backup, which count again unless their change is known. */
  kept: { write: Write; change: SharedChange }[];
}

export interface World {
  shards: Shard[];
  /** For each request and shard, the requests that the shard had taken or heard of by then. */
  runs: Record<string, { at: number; knew: string[] }[]>;
  /** By shard: the requests that it has taken or heard of. The rules never read this. */
  knowledge: string[][];
  backup: { shard: Shard; knowledge: string[] } | null;
  isRestored: boolean;
}

export function firstWorld(count: number, config: Config): World {
  const shards = Array.from({ length: count }, (_, at) => {
    const empty = { journal: [], seen: {}, settled: {}, remembered: [], reports: {}, kept: [] };
    return { origin: `s${at}`, config: { ...config }, isOn: true, ...empty };
  });
  return { shards, runs: {}, knowledge: shards.map(() => []), backup: null, isRestored: false };
}

/** Returns the key of a fact that has a value while one of its parents has none. */
export function orphanIn(config: Config): string | undefined {
  return Object.keys(config).find((key) =>
    parentsOf([key, config[key] ?? null, null]).some((parent) => !(parent in config)),
  );
}

function store(shard: Shard, facts: Iterable<readonly [string, FactValue, ...unknown[]]>): void {
  const all: Config = { ...shard.config };
  for (const [key, value] of facts) all[key] = value;
  const present = Object.entries(all).filter(([, value]) => value !== null);
  shard.config = Object.fromEntries(present.sort());
}

function append(shard: Shard, name: string, writes: Write[], by: readonly string[] = []): void {
  const { origin, config } = shard;
  const authority = Object.fromEntries(by.map((key) => [key, fingerprintOf(config[key] ?? null)]));
  store(shard, writes);
  if (writes.length === 0) return;
  shard.seen = union(shard.seen, { [origin]: (shard.seen[origin] ?? 0) + 1 });
  const names = {
    request: name,
    content: name,
    shard: origin,
    principal: '',
    level: FEATURE_LEVEL_MAX,
  };
  const change = { origin, seen: shard.seen, ...names, authority, isSentOnce: false, writes };
  shard.journal = [...shard.journal, change];
}

function nameOf({ content }: SharedChange): string {
  return content.replace(/ at \d$/, '');
}

/** Returns false if the shard refuses the request. */
export function run(world: World, at: number, request: Request, error?: PlantedError): boolean {
  const shard = world.shards[at] as Shard;
  const { name, by = [], needs = [], sets } = request;
  const knew = world.knowledge[at] as string[];
  const isKnown = [...shard.remembered, ...shard.journal.map(nameOf)].includes(name);
  if (!shard.isOn || (!isKnown && [...by, ...needs].some((key) => !(key in shard.config)))) {
    return false;
  }
  world.runs[name] = [...(world.runs[name] ?? []), { at, knew }].sort((a, b) => a.at - b.at);
  if (isKnown) return true;
  world.knowledge[at] = [...new Set([...knew, name])].sort();
  const before = new Map(Object.entries(shard.config));
  const after = new Map(before);
  for (const [key, value] of Object.entries(sets)) {
    if (!key.endsWith('*')) after.set(key, value);
    for (const fact of key.endsWith('*') ? before : []) {
      if (JSON.stringify(fact).includes(key.slice(0, -1))) after.delete(fact[0]);
    }
  }
  let writes = writesBetween(before, after);
  if (error === 'lets the later write win') writes = writes.map(disguised);
  const id = error === 'does not recognise copies of a request' ? `${name} at ${at}` : name;
  append(shard, id, writes, error === 'records no authority' ? [] : by);
  return true;
}

/** Makes the removal of a rule look like any other write. */
function disguised([key, value, before]: Write): Write {
  return [key, key.startsWith('rule/') && value === null ? false : value, before];
}

function rosterOf({ shards }: World): string {
  return shards.map(({ origin }) => origin).join();
}

/** The shard `to` asks `from` for at most `changesMax` changes, and notes what that one has. */
export function pull(
  world: World,
  to: number,
  from: number,
  changesMax: number,
  error?: PlantedError,
): void {
  const [shard, peer] = [world.shards[to] as Shard, world.shards[from] as Shard];
  const heard = new Set(world.knowledge[to]);
  shard.seen = union(shard.seen, peer.settled);
  const news = inOrder(peer.journal).filter((change) => !includes(shard.seen, change));
  for (const change of news.slice(0, changesMax)) {
    if (!isNext(shard.seen, change)) continue;
    shard.journal = inOrder([...shard.journal, change]);
    shard.seen = union(shard.seen, change.seen);
    heard.add(nameOf(change));
  }
  world.knowledge[to] = [...heard].sort();
  const report = { seen: peer.seen, roster: rosterOf(world), isOn: peer.isOn };
  shard.reports = Object.fromEntries(
    Object.entries({ ...shard.reports, [peer.origin]: report }).sort(),
  );
  if (!shard.isOn && !isAbreast(world, shard)) return;
  const level = (error && LEVELS[error]) ?? FEATURE_LEVEL_MAX;
  store(shard, merge(shard.journal, level).facts);
  if (!shard.isOn) turnOn(shard);
  const dropped = settledIn(world, shard, error);
  for (const { seen } of dropped) shard.settled = union(shard.settled, seen);
  shard.journal = shard.journal.filter((change) => !dropped.includes(change));
  if (error === 'forgets a request with its change') return;
  shard.remembered = [...new Set([...shard.remembered, ...dropped.map(nameOf)])].sort();
}

function reportsOf(world: World, shard: Shard) {
  const others = world.shards.filter((each) => each !== shard);
  return others.map(({ origin }) => ({ origin, seen: {}, ...shard.reports[origin] }));
}

function isAbreast(world: World, shard: Shard): boolean {
  return reportsOf(world, shard).every(
    ({ roster, seen }) => roster === rosterOf(world) && covers(shard.seen, seen),
  );
}

function settledIn(world: World, shard: Shard, error?: PlantedError): SharedChange[] {
  const [{ journal }, reports] = [shard, reportsOf(world, shard)];
  const isEverywhere = (change: SharedChange): boolean =>
    reports.every(({ isOn, seen }) => isOn === true && includes(seen, change));
  if (!journal.some(isEverywhere)) return [];
  if (error === 'forgets a change that every shard has') return journal.filter(isEverywhere);
  if (error === 'forgets only what every later change has seen') {
    return isAbreast(world, shard) ? journal.slice(0, settledCount(journal, isEverywhere)) : [];
  }
  if (reports.some(({ roster }) => roster !== rosterOf(world))) return [];
  const seenBy = new Map(reports.map(({ origin, seen }) => [origin, seen]));
  const horizons = horizonsOf(journal, stableVector(journal, shard.seen, seenBy));
  return finish(settle(journal, merge(journal, FEATURE_LEVEL_MAX), horizons, isEverywhere));
}

function turnOn(shard: Shard): void {
  shard.isOn = true;
  const kept = shard.kept.filter(({ change }) => !includes(shard.seen, change));
  const before = new Map(Object.entries(shard.config));
  const after = new Map([...before, ...kept.map(({ write }) => [write[0], write[1]] as const)]);
  shard.kept = [];
  append(shard, 'rejoin', writesBetween(before, after));
}

export function backUp(world: World, at: number): void {
  world.backup = structuredClone({
    shard: world.shards[at] as Shard,
    knowledge: world.knowledge[at] as string[],
  });
}

/** The rejoin gives the restored shard the configuration of the shard 0. */
export function restore(world: World, at: number, error?: PlantedError): void {
  const { shard: saved } = world.backup as { shard: Shard };
  const isKept = (write: Write): boolean =>
    error !== 'drops the narrowings of a backup' &&
    (isNarrowing(write) || error === 'exports the grants of a backup') &&
    JSON.stringify(saved.config[write[0]] ?? null) === JSON.stringify(write[1]);
  const kept = saved.journal.flatMap((change) =>
    change.writes.filter(isKept).map((write) => ({ write, change })),
  );
  const [fresh] = firstWorld(1, (world.shards[0] as Shard).config).shards;
  const reused = { ...saved, config: (fresh as Shard).config };
  world.shards[at] =
    error === 'reuses versions after a restore'
      ? reused
      : { ...(fresh as Shard), origin: `r${at}`, isOn: false, kept };
  world.knowledge[at] = [...(world.knowledge[0] as string[])];
  world.isRestored = true;
}
