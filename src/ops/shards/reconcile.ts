/**
 * Carries layouts and ownership records between shards until they agree. Every step can be repeated
 * or lost, so this also completes whatever an interrupted command has left.
 */

import { isHoldfastError } from '../../client/errors.js';
import { assert } from '../../collections/assert.js';
import { textBytes } from '../../collections/byte-text.js';
import { Commands } from '../../schema/commands.js';
import { addHashSlots, type HashSlotSet, noHashSlots } from '../../schema/shards/hash-slot.js';
import { type Layout, layoutDigest, shardNumbered } from '../../schema/shards/layout.js';
import {
  initialTable,
  type LocalOwnership,
  runsOf,
  runsOfBoth,
  tableOf,
} from '../../schema/shards/table.js';
import { mergeMaps, type ShardMap } from '../../wire/client/shard-map.js';
import { conflict } from './refusal.js';
import type { Shard, ShardSet } from './shard-set.js';

/** A further round is needed only when another command has changed the layout meanwhile. */
const ROUNDS_MAX = 8;

interface Copy {
  readonly prefix: string;
  readonly ownership: LocalOwnership;
  readonly slots: HashSlotSet;
}

/** Returns the layout that all shards should have, without ownership records. */
export function wantedLayout(set: ShardSet, added: readonly string[] = []): Layout {
  const known = set.available.flatMap(({ map }) => map.tables.map(({ prefix }) => prefix));
  return {
    shards: set.shards,
    tables: [...new Set([...known, ...added])].sort().map(initialTable),
  };
}

/** Sends what the shard lacks. A cluster that has no layout must get its own record first. */
export async function writeLayout(set: ShardSet, shard: Shard, layout: Layout): Promise<void> {
  const { link, map } = shard;
  const records = layout.shards
    .filter((each) => JSON.stringify(each) !== JSON.stringify(shardNumbered(map, each.number)))
    .sort(
      (a, b) => Number(b.cluster_id === link.clusterId) - Number(a.cluster_id === link.clusterId),
    );
  const tables = layout.tables.filter(
    ({ prefix }) => !map.tables.some((own) => own.prefix === prefix),
  );
  for (const record of records) {
    await link.change(Commands.ShardLayout, { shardRecord: JSON.stringify(record) });
  }
  for (const { prefix } of tables) {
    await link.change(Commands.ShardLayout, { tablePrefix: textBytes(prefix) });
  }
  if (records.length + tables.length > 0) await set.refresh(shard);
}

/**
 * Returns the ownership records of `newest` that `map` lacks. The shard's own come first, because
 * nobody serves them yet.
 */
function copiesFor(map: ShardMap, newest: Layout): Copy[] {
  const copies = new Map<string, Copy>();
  for (const table of newest.tables) {
    const { prefix } = table;
    const own = tableOf(map.tables, textBytes(prefix));
    for (const { start, end, ownership, other } of runsOfBoth(table, own)) {
      if (ownership.epoch <= other.epoch) continue;
      const key = [
        ownership.owner,
        ownership.previous,
        ownership.epoch,
        ownership.detourMs,
        prefix,
      ].join();
      const copy = copies.get(key) ?? { prefix, ownership, slots: noHashSlots() };
      copies.set(key, copy);
      addHashSlots(copy.slots, start, end);
    }
  }
  const rank = ({ ownership }: Copy): number => Number(ownership.owner !== map.shard);
  return [...copies.values()].sort((left, right) => rank(left) - rank(right));
}

/** Returns the attached shards that lack something which another one has. */
export function staleShards(set: ShardSet): Shard[] {
  const { view } = set;
  return set.attached.filter(
    ({ map }) =>
      JSON.stringify(map.shards) !== JSON.stringify(set.shards) ||
      map.tables.length < view.tables.length ||
      copiesFor(map, view).length > 0,
  );
}

/** Returns the newest ownership records of maps that all have the same digest. */
export function newestOwnership(shards: readonly Shard[]): Layout {
  assert(
    new Set(shards.map(({ map }) => map.digest)).size === 1,
    'ownership records are merged only under one layout',
  );
  const maps: Layout[] = shards.map(({ map }) => map);
  return maps.reduce((newest, map) => mergeMaps(newest, map) as Layout);
}

/**
 * Copies ownership records that were read under `digest`, and reads the shard again to verify them.
 * Resolves with false if its layout is no longer that one.
 */
export async function writeOwnership(
  set: ShardSet,
  shard: Shard,
  newest: Layout,
  digest: string,
): Promise<boolean> {
  assert(shard.map.digest === digest, 'ownership records are compared only under one layout');
  const copies = copiesFor(shard.map, newest);
  if (copies.length === 0) return true;
  try {
    for (const { prefix, slots: slotSet, ownership } of copies) {
      const { owner: toShard, previous: fromShard, epoch, detourMs } = ownership;
      const where = { layoutDigest: digest, tablePrefix: textBytes(prefix), slotSet };
      await shard.link.change(Commands.ShardCopy, {
        ...where,
        toShard,
        fromShard,
        epoch,
        detourMs,
      });
    }
  } catch (error) {
    if (!isHoldfastError(error, 'CONFLICT')) throw error;
    await set.refresh(shard);
    if (shard.map.digest === digest) throw error;
    return false;
  }
  await set.refresh(shard);
  const { map } = shard;
  const isBelowEpoch = map.tables.some((table) =>
    [...runsOf(table)].some(
      ({ ownership }) => ownership.owner === map.shard && ownership.epoch > map.revision,
    ),
  );
  if (isBelowEpoch || copiesFor(map, newest).length > 0) {
    throw conflict('the ownership records that were copied to it do not read back');
  }
  return true;
}

export interface Reconciliation {
  /** `reconcile` rejects if one of these shards fails. Other failures are left in `set.faults`. */
  readonly needed: readonly Shard[];
  /** Only these shards take part. The default is every attached shard. */
  readonly among?: readonly Shard[];
  /** Prefixes to add to the layout. */
  readonly prefixes?: readonly string[];
}

export async function reconcile(set: ShardSet, plan: Reconciliation): Promise<void> {
  const left = (): Shard[] => {
    for (const { map } of plan.needed) set.demand(map.shard);
    return set.attached.filter((shard) => plan.among?.includes(shard) ?? true);
  };
  for (let round = 0; round < ROUNDS_MAX; round += 1) {
    await set.each(left(), (shard) => set.refresh(shard));
    const layout = wantedLayout(set, plan.prefixes);
    await set.each(left(), (shard) => writeLayout(set, shard, layout));
    const digest = layoutDigest(layout);
    if (left().length === 0) return;
    if (left().some(({ map }) => map.digest !== digest)) continue;
    const newest = newestOwnership(left());
    let isDone = true;
    await set.each(left(), async (shard) => {
      if (!(await writeOwnership(set, shard, newest, digest))) isDone = false;
    });
    if (left().length === 0 || isDone) return;
  }
  throw conflict('other commands keep changing the layout; run holdfast shard sync afterwards');
}
