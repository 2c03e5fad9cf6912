/**
 * A model of shards that exchange their configuration. It merges with the product's rules, and
 * restates the rest: taking changes, acknowledging and forgetting them, a restore and its rejoin.
 */
import {
  type FactValue,
  fingerprintOf,
  isNarrowing,
  type Write,
  writesBetween,
} from '../../../src/core/locks/sync/facts.js';
import {
  covers,
  includes,
  inOrder,
  isNext,
  type SharedChange,
  settledCount,
  union,
  type Vector,
} from '../../../src/core/locks/sync/journal.js';
import { merge } from '../../../src/core/locks/sync/merge.js';

export type Config = Record<string, FactValue>;

export const ERRORS = {
  'lets the later write win': 'narrowing',
  'records no authority': 'revoked credential',
  'does not recognise copies of a request': 'released client',
  'forgets a change that every shard has': 'revoked credential',
  'reuses versions after a restore': 'restore',
  'exports the grants of a backup': 'restore',
  'drops the narrowings of a backup': 'restore',
} as const;
export type PlantedError = keyof typeof ERRORS;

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
}

export interface Shard {
  origin: string;
  config: Config;
  journal: SharedChange[];
  seen: Vector;
  settled: Vector;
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
    const empty = { journal: [], seen: {}, settled: {}, reports: {}, kept: [] };
    return { origin: `s${at}`, config: { ...config }, isOn: true, ...empty };
  });
  return { shards, runs: {}, knowledge: shards.map(() => []), backup: null, isRestored: false };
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
  const names = { request: name, content: name, shard: origin, principal: '' };
  const change = { origin, seen: shard.seen, ...names, authority, isSentOnce: false, writes };
  shard.journal = [...shard.journal, change];
}

/** Returns false if the shard refuses the request. */
export function run(world: World, at: number, request: Request, error?: PlantedError): boolean {
  const shard = world.shards[at] as Shard;
  const { name, by = [], needs = [], sets } = request;
  const knew = world.knowledge[at] as string[];
  const isKnown = knew.includes(name);
  if (!shard.isOn || (!isKnown && [...by, ...needs].some((key) => !(key in shard.config)))) {
    return false;
  }
  world.runs[name] = [...(world.runs[name] ?? []), { at, knew }].sort((a, b) => a.at - b.at);
  if (isKnown) return true;
  world.knowledge[at] = [...knew, name].sort();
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
    heard.add(change.content.replace(/ at \d$/, ''));
  }
  world.knowledge[to] = [...heard].sort();
  const report = { seen: peer.seen, roster: rosterOf(world), isOn: peer.isOn };
  shard.reports = Object.fromEntries(
    Object.entries({ ...shard.reports, [peer.origin]: report }).sort(),
  );
  const reports = world.shards
    .filter((each) => each !== shard)
    .map(({ origin }) => shard.reports[origin]);
  const isAbreast = reports.every(
    (each) => each?.roster === rosterOf(world) && covers(shard.seen, each.seen),
  );
  if (!shard.isOn && !isAbreast) return;
  store(shard, merge(shard.journal).facts);
  if (!shard.isOn) turnOn(shard);
  if (!isAbreast && error !== 'forgets a change that every shard has') return;
  const isEverywhere = (change: SharedChange): boolean =>
    reports.every((each) => each?.isOn === true && includes(each.seen, change));
  const count = settledCount(shard.journal, isEverywhere);
  for (const { seen } of shard.journal.slice(0, count)) shard.settled = union(shard.settled, seen);
  shard.journal = shard.journal.slice(count);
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
