/** What the `features` profile measures: each feature through each interface that has it. */
import { choose } from '../choose.js';
import { UsageError } from '../usage-error.js';

/** A cycle of a feature is one use of it, such as an acquire and its release. */
interface Feature {
  readonly says: string;
  /** What a worker does in a cycle, if that has another name. */
  readonly operation?: string;
  /** All callers use one lock. */
  readonly isOnOneLock?: boolean;
}

export const FEATURES = {
  lock: { says: 'a lock for each caller' },
  hot: { says: 'one lock for all', operation: 'lock', isOnOneLock: true },
  shared: { says: 'one shared lock', isOnOneLock: true },
  semaphore: { says: 'one semaphore of 16', isOnOneLock: true },
  set: { says: 'a set of four' },
  metadata: { says: 'a lock with metadata' },
  owner: { says: 'a lock with an owner' },
  block: { says: 'a block under a lock' },
  election: { says: 'elect, proclaim and resign' },
  ticket: { says: 'detach, resume and release' },
  watch: { says: 'a lock, and a watch of its end' },
  get: { says: 'a read of a free lock' },
  postgres: { says: 'a lock and a write to PostgreSQL' },
  redis: { says: 'a lock and a write to Redis' },
  sqlite: { says: 'a lock and a write to SQLite' },
  s3: { says: 'a lock and a write to S3' },
  proxy: { says: 'a lock and a write through the proxy' },
} as const satisfies Record<string, Feature>;
export type FeatureName = keyof typeof FEATURES;

export const GUARDS = ['postgres', 'redis', 'sqlite', 's3', 'proxy'] as const;
const EVERYWHERE = ['lock', 'hot', 'shared', 'semaphore', 'set', 'get'] as const;
const IN_HTTP = [...EVERYWHERE, 'metadata', 'owner'] as const;
const IN_JAVA = [...IN_HTTP, 'block', 'election', 'watch'] as const;
const IN_CLIENTS = [...IN_JAVA, 'ticket'] as const;

export const INTERFACES = {
  typescript: [...IN_CLIENTS, ...GUARDS],
  java: IN_JAVA,
  go: IN_CLIENTS,
  'go-sequences': IN_CLIENTS,
  python: IN_CLIENTS,
  asyncio: IN_CLIENTS,
  http: IN_HTTP,
  command: EVERYWHERE,
} as const satisfies Record<string, readonly FeatureName[]>;
export type InterfaceName = keyof typeof INTERFACES;

export const TABLES = ['empty', 'full'] as const;
export type TableName = (typeof TABLES)[number];

const MANY_CALLERS = 64;
/** Each caller of the command is two processes, so more would measure only the scheduler. */
const MANY_COMMANDS = 4;

export function manyCallersOf(client: InterfaceName): number {
  return client === 'command' ? MANY_COMMANDS : MANY_CALLERS;
}

export interface FeaturePlan {
  readonly clients: readonly InterfaceName[];
  readonly features: readonly FeatureName[];
  readonly tables: readonly TableName[];
}

export interface Case {
  readonly client: InterfaceName;
  readonly feature: FeatureName;
  readonly callers: number;
}

/** Reads --clients, --features and --tables. Throws UsageError. */
export function parseFeaturePlan(
  given: Readonly<Partial<Record<keyof FeaturePlan, string | undefined>>>,
): FeaturePlan {
  const chosen = <Name extends string>(flag: keyof FeaturePlan, names: readonly Name[]): Name[] =>
    choose(flag, given[flag] ?? 'all', names, { all: names });
  const plan = {
    clients: chosen('clients', Object.keys(INTERFACES) as InterfaceName[]),
    features: chosen('features', Object.keys(FEATURES) as FeatureName[]),
    tables: chosen('tables', TABLES),
  };
  if (plan.features.length < Object.keys(FEATURES).length) checkOffered(plan);
  return plan;
}

function checkOffered({ clients, features }: FeaturePlan): void {
  for (const feature of features) {
    const offering = (Object.keys(INTERFACES) as InterfaceName[]).filter((client) =>
      (INTERFACES[client] as readonly FeatureName[]).includes(feature),
    );
    if (offering.some((client) => clients.includes(client))) continue;
    throw new UsageError(`--features ${feature}: of the clients, only ${offering} has it`);
  }
}

/** The plain lock is always among them, because the others are compared with it. */
export function casesOf({ clients, features }: FeaturePlan, inflight: number | null): Case[] {
  return clients.flatMap((client) => {
    const offered: readonly FeatureName[] = INTERFACES[client];
    return (inflight === null ? [1, manyCallersOf(client)] : [inflight]).flatMap((callers) =>
      offered
        .filter((feature) => feature === 'lock' || features.includes(feature))
        .filter((feature) => feature !== 'hot' || callers > 1)
        .map((feature) => ({ client, feature, callers })),
    );
  });
}

/** What a worker is asked to do. */
export interface Job {
  readonly operation: string;
  readonly ms: number;
  /** The metadata, the value or the data of a write. */
  readonly text: string;
  /** One for each caller. */
  readonly names: readonly string[];
}

const ALPHABETS = ['abcdefghijklmnopqrstuvwxyz0123456789/-_', 'orders/ü.é %:+東京'];
const NAME_LENGTHS = [6, 24, 120];
const TEXT_LENGTH_MAX = 300;

/** Draws the names and their sizes, so that no client is tuned to them. `random` is below 1. */
export function jobOf(each: Case, ms: number, prefix: string, random: () => number): Job {
  const pick = <Item>(items: ArrayLike<Item>): Item =>
    items[Math.floor(random() * items.length)] as Item;
  const word = (lengthMax: number): string => {
    const alphabet = pick(ALPHABETS);
    return Array.from({ length: 1 + random() * lengthMax }, () => pick(alphabet)).join('');
  };
  const { operation = each.feature, isOnOneLock }: Feature = FEATURES[each.feature];
  const draw = (at: number): string => `${prefix}/${word(pick(NAME_LENGTHS))}-${at}`;
  const first = draw(0);
  const names = Array.from({ length: each.callers }, (_, at) => (isOnOneLock ? first : draw(at)));
  return { operation, ms, text: `${word(TEXT_LENGTH_MAX)}.`, names };
}
