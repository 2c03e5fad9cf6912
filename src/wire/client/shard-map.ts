/** The reply to `shard_map`: its pages, and the map that a caller builds from them. */
import { byteText, textBytes } from '../../collections/byte-text.js';
import { Commands } from '../../schema/commands.js';
import { HASH_SLOTS } from '../../schema/shards/hash-slot.js';
import {
  type Layout,
  mergeRecords,
  type ShardRecord,
  shardNumbered,
  withShard,
} from '../../schema/shards/layout.js';
import {
  findRun,
  localOwnership,
  RUN_CELLS,
  runsOfBoth,
  type SlotRange,
  type Table,
  tableFrom,
  tableOf,
  WIRE_CELLS,
} from '../../schema/shards/table.js';
import { decodeText } from '../msgpack/utf8.js';
import type { PackValue } from '../msgpack/writer.js';
import { operationOf } from './encode.js';

const PAGE_RUNS_MAX = 2_048;
const UTF8 = new TextEncoder();

/**
 * One shard's copy. It is the authority for the slots that it owns; its other ownership records are
 * hints.
 */
export interface ShardMap extends Layout {
  /** The shard that answered. */
  readonly shard: number;
  /**
   * False from a restore until the rejoin. The shard then owns nothing, whatever its ownership
   * records say.
   */
  readonly attached: boolean;
  readonly revision: number;
  readonly digest: string;
}

export type ShardMapPage = Pick<ShardMap, 'shard' | 'attached' | 'revision' | 'digest'> & {
  readonly shards: readonly ShardRecord[];
  /** `runs` has WIRE_CELLS numbers for each run. */
  readonly tables: readonly { readonly prefix: string; readonly runs: readonly number[] }[];
  readonly next_position: number | null;
};

/** A prefix as a table has it. */
export function tablePrefixOf(text: string): string {
  const bytes = UTF8.encode(text);
  return byteText(bytes, 0, bytes.length);
}

/** A table's prefix as users write it. */
export function shownPrefix({ prefix }: Pick<Table, 'prefix'>): string {
  return decodeText(textBytes(prefix));
}

/** `position` counts the slots of all tables. */
export function shardMapPage(map: ShardMap, position: number): ShardMapPage {
  const tables: { prefix: string; runs: number[] }[] = [];
  let hashSlot = position % HASH_SLOTS;
  let runsLeft = PAGE_RUNS_MAX;
  for (let index = Math.floor(position / HASH_SLOTS); index < map.tables.length; index += 1) {
    const table = map.tables[index] as Table;
    const runs: number[] = [];
    tables.push({ prefix: shownPrefix(table), runs });
    for (let at = findRun(table, hashSlot); at < table.cells.length; at += RUN_CELLS) {
      const start = Math.max(hashSlot, table.cells[at] as number);
      if (runsLeft === 0) return { ...map, tables, next_position: index * HASH_SLOTS + start };
      runs.push(start, ...table.cells.subarray(at + 1, at + WIRE_CELLS));
      runsLeft -= 1;
    }
    hashSlot = 0;
  }
  return { ...map, tables, next_position: null };
}

/**
 * Reads all pages. Each ownership record was true at some time, but not all at the same time. `ask`
 * resolves with the fields of a successful reply.
 */
export async function readShardMap(
  ask: (operation: PackValue[]) => Promise<readonly unknown[]>,
  stale = false,
): Promise<ShardMap> {
  let pages: ShardMapPage[] = [];
  for (let position: number | null = 0; position !== null; ) {
    const [answer] = await ask(operationOf(Commands.ShardMap, { position, stale }));
    const page = answer as ShardMapPage;
    // A new prefix shifts the positions.
    const isChanged = pages.some(({ digest }) => digest !== page.digest);
    pages = isChanged ? [] : [...pages, page];
    position = isChanged ? 0 : page.next_position;
  }
  const runsByPrefix = new Map<string, Omit<SlotRange, 'end'>[]>();
  for (const { prefix, runs: cells } of pages.flatMap(({ tables }) => tables)) {
    const runs = runsByPrefix.get(prefix) ?? [];
    runsByPrefix.set(prefix, runs);
    for (let at = 0; at < cells.length; at += WIRE_CELLS) {
      const run = cells.slice(at, at + WIRE_CELLS);
      const [start = 0, owner = 0, previous = 0, epoch = 0, detourMs = 0] = run;
      runs.push({ start, ownership: localOwnership({ owner, previous, epoch, detourMs }) });
    }
  }
  const { shard, attached, revision, digest, shards } = pages.at(-1) as ShardMapPage;
  const tables = [...runsByPrefix].map(([prefix, runs]) => tableFrom(tablePrefixOf(prefix), runs));
  return { shard, attached, revision, digest, shards, tables };
}

/** True if `layout` knows of a rejoin that `other` does not. */
function hasLaterBase(layout: Layout, other: Layout): boolean {
  return layout.shards.some(({ number, base }) => base > (shardNumbered(other, number)?.base ?? 0));
}

/**
 * The best guess from the maps of attached shards: for each slot, the higher epoch. A restore can
 * lose an ownership record, so records from before a rejoin are dropped. Null if the maps are of
 * different clusters.
 */
export function mergeMaps(known: Layout, fresh: Layout): Layout | null {
  let shards = known.shards;
  for (const record of fresh.shards) {
    const merged = mergeRecords(shardNumbered(known, record.number) ?? record, record);
    if (merged === null) return null;
    shards = withShard(shards, merged);
  }
  if (hasLaterBase(fresh, known)) return { shards, tables: fresh.tables };
  const prefixes = new Set([...known.tables, ...fresh.tables].map(({ prefix }) => prefix));
  const tables = [...prefixes].sort().map((prefix) => {
    const bytes = textBytes(prefix);
    const runs = [...runsOfBoth(tableOf(known.tables, bytes), tableOf(fresh.tables, bytes))];
    return tableFrom(
      prefix,
      runs.map(({ start, ownership, other }) => ({
        start,
        ownership: ownership.epoch > other.epoch ? ownership : other,
      })),
    );
  });
  return { shards, tables };
}
