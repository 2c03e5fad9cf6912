/**
 * The layout of a sharded cluster: its shards and its prefixes. Every shard has a copy, and copies
 * merge in any order to the same result.
 */
import { textBytes } from '../../collections/byte-text.js';
import { RecordHash, StateDigest } from '../../collections/digest.js';
import { ADDRESS_BYTES_MAX, MEMBERS_MAX, RESTORED_REVISION_MAX } from '../../limits.js';
import { type Table, tableOf } from './table.js';

export const FEATURE_LEVEL_SHARDS = 9;
/** From this level on, shards pass changes of the configuration to each other. */
export const FEATURE_LEVEL_SYNC = 10;
/**
 * From this level on, a shard stores no secret, remembers requests apart from its journal, and
 * forgets changes while others keep arriving. The copies of a request share what they have seen.
 */
export const FEATURE_LEVEL_SYNC_V2 = 11;
/** From this level on, a removal also ends the facts that were not in effect when it was made. */
export const FEATURE_LEVEL_REMOVALS = 12;
/** Replicated behaviour (I11). Removed shards count, and so does the empty prefix. */
export const SHARDS_MAX = 64;
export const PREFIXES_MAX = 256;
export const PAUSE_MS_MAX = 60_000;
/** A change of the configuration whose request id begins with this fails at an attached shard. */
export const DETACHED_REQUEST = 'holdfast-detached:';
/** The name of shard 0, the original cluster. */
export const MAIN = 'main';
export const SHARD_NAME = /^[a-z][a-z0-9-]{0,31}$/;

/** A shard only moves forward in this list. A closed one is given no more slots. */
export const SHARD_STATES = ['active', 'closed', 'removed'] as const;
export type ShardState = (typeof SHARD_STATES)[number];

/** It is stored and sent under these names, so they never change. */
export type ShardRecord = {
  readonly number: number;
  readonly name: string;
  readonly state: ShardState;
  /** 32 hexadecimal digits. */
  readonly cluster_id: string;
  /** The revision from which it went on after its last restore; 0 without one. */
  readonly base: number;
  /** When the base was computed, in seconds since 1970. */
  readonly base_time: number;
  /** Advances with each change of the two lists of `host:port`: see `nextVersion`. */
  readonly version: number;
  readonly addresses: readonly string[];
  readonly http: readonly string[];
};

export interface Layout {
  /** In the order of their numbers; empty in a cluster that has never had a second shard. */
  readonly shards: readonly ShardRecord[];
  /** In byte order of prefix, so the first is that of the empty prefix. */
  readonly tables: readonly Table[];
}

export function liveShards({ shards }: Pick<Layout, 'shards'>): ShardRecord[] {
  return shards.filter(({ state }) => state !== 'removed');
}

export function shardNumbered(
  { shards }: Pick<Layout, 'shards'>,
  number: number,
): ShardRecord | undefined {
  return shards.find((shard) => shard.number === number);
}

export function shardName(layout: Pick<Layout, 'shards'>, number: number): string {
  return shardNumbered(layout, number)?.name ?? (number === 0 ? MAIN : String(number));
}

function isWhole(value: unknown, greatest: number): boolean {
  return Number.isInteger(value) && (value as number) >= 0 && (value as number) <= greatest;
}

function isLike(value: unknown, pattern: RegExp): boolean {
  return typeof value === 'string' && value.length <= ADDRESS_BYTES_MAX && pattern.test(value);
}

function areAddresses(value: unknown, least: number): boolean {
  if (!Array.isArray(value) || value.length < least || value.length > MEMBERS_MAX) return false;
  return value.every((address) => isLike(address, /^[\w.:%[\]-]+:\d{1,5}$/));
}

/** Checks a decoded record, and puts its properties in their order. Null if it is malformed. */
export function shardRecordOf(value: unknown): ShardRecord | null {
  const given = Object(value) as ShardRecord;
  const { number, name, state, cluster_id, base, base_time, version, addresses, http } = given;
  const isValid =
    isWhole(number, SHARDS_MAX - 1) &&
    isLike(name, SHARD_NAME) &&
    (number === 0 ? name === MAIN && state === 'active' : name !== MAIN) &&
    SHARD_STATES.includes(state) &&
    isLike(cluster_id, /^[0-9a-f]{32}$/) &&
    [base, base_time, version].every((each) => isWhole(each, RESTORED_REVISION_MAX)) &&
    areAddresses(addresses, 1) &&
    areAddresses(http, 0);
  if (!isValid) return null;
  return { number, name, state, cluster_id, base, base_time, version, addresses, http };
}

/** The same for JSON text. */
export function parseShardRecord(text: string): ShardRecord | null {
  try {
    return shardRecordOf(JSON.parse(text));
  } catch {
    return null;
  }
}

/**
 * From feature level 11, versions are serial numbers that wrap around (RFC 1982). Every version has
 * a newer one, so no record can keep the operator from changing a shard's addresses.
 */
export function nextVersion({ version }: ShardRecord): number {
  return version === RESTORED_REVISION_MAX ? 0 : version + 1;
}

/** Positive if `left` has the newer addresses. */
function compareVersions(left: ShardRecord, right: ShardRecord, level: number): number {
  const lead = left.version - right.version;
  const hasWrapped = level >= FEATURE_LEVEL_SYNC_V2 && Math.abs(lead) > RESTORED_REVISION_MAX / 2;
  return hasWrapped ? -lead : lead;
}

/** The higher base wins, and then the newer version. Null if they are two different clusters. */
export function mergeRecords(
  left: ShardRecord,
  right: ShardRecord,
  level = FEATURE_LEVEL_SYNC_V2,
): ShardRecord | null {
  const isOther = left.base === right.base && left.cluster_id !== right.cluster_id;
  if (isOther || left.name !== right.name) return null;
  const rank = Math.max(SHARD_STATES.indexOf(left.state), SHARD_STATES.indexOf(right.state));
  const state = SHARD_STATES[rank] as ShardState;
  const [one, other] = [
    { ...left, state },
    { ...right, state },
  ];
  const tie = JSON.stringify(one) > JSON.stringify(other) ? 1 : -1;
  return (left.base - right.base || compareVersions(left, right, level) || tie) > 0 ? one : other;
}

/** Adds the record, or replaces that of its number. */
export function withShard(shards: readonly ShardRecord[], record: ShardRecord): ShardRecord[] {
  const others = shards.filter(({ number }) => number !== record.number);
  return [...others, record].sort((left, right) => left.number - right.number);
}

/** A new prefix takes the ownership records of its parent, so it moves nothing. */
export function withPrefix(tables: readonly Table[], prefix: string): readonly Table[] {
  const parent = tableOf(tables, textBytes(prefix));
  if (parent.prefix === prefix) return tables;
  const added = [...tables, { prefix, cells: parent.cells }];
  return added.sort((left, right) => (left.prefix < right.prefix ? -1 : 1));
}

/** 32 hexadecimal digits that are the same in every cluster. It is no cryptographic hash. */
export function digestOfTexts(texts: Iterable<string>): string {
  const hash = new RecordHash(1, 2, 3, 4);
  const sum = new StateDigest();
  for (const text of texts) {
    hash.begin(1);
    hash.bytes(textBytes(text), 0, text.length);
    hash.finish();
    sum.add(hash.h0, hash.h1, hash.h2, hash.h3);
  }
  return sum.toHex();
}

/**
 * Ownership records have the same meaning in two shards only if this is equal. Addresses do not
 * count.
 */
export function layoutDigest({ shards, tables }: Layout): string {
  return digestOfTexts([
    ...shards.map((each) =>
      [each.number, each.name, each.state, each.cluster_id, each.base].join(),
    ),
    ...tables.map(({ prefix }) => `/${prefix}`),
  ]);
}
