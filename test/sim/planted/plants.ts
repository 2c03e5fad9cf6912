/**
 * All bugs to plant in the product, one at a time. If one is not caught, fix the simulator and keep
 * the bug.
 */
import { type Theme, themeOf } from '../client/plan.js';
import { type ShardTheme, shardThemeOf } from '../shards/plan.js';
import type { Range } from '../sweep.js';
import { ACCESS_PLANTS } from './access-plants.js';
import type { Patch } from './image.js';
import { JUMP_PLANTS } from './jump-plants.js';
import { LOCK_PLANTS } from './lock-plants.js';
import { MEMBER_PLANTS } from './member-plants.js';
import { OPERATOR_PLANTS } from './operator-plants.js';
import { PRIMITIVE_PLANTS } from './primitive-plants.js';
import { RAFT_PLANTS } from './raft-plants.js';
import { RUN_PLANTS } from './run-plants.js';
import { SHARD_PLANTS } from './shard-plants.js';
import { STORAGE_PLANTS } from './storage-plants.js';

export interface Plant extends Patch {
  readonly name: string;
  /** Further pieces that the same bug takes. */
  readonly also?: readonly Patch[];
  /** Only multiples of this are tried: the seeds that have what the bug needs (plan.ts). */
  readonly every?: number;
  /** The simulation that hunts it; absent for that of the cluster. */
  readonly scenario?: 'primitives' | 'shards' | 'paths';
  /** With primitives or shards, only the seeds of this theme are tried. */
  readonly theme?: Theme | ShardTheme;
  /** The checker that must catch it; by default, any. */
  readonly checker?: string;
}

/** Everything that a bug changes. */
export function patchesOf(plant: Plant): readonly Patch[] {
  return [plant, ...(plant.also ?? [])];
}

/** The first `count` seeds from `first` on that have what the bug needs. */
export function seedsOf({ every = 1, theme, scenario }: Plant, { first, count }: Range): number[] {
  const seeds: number[] = [];
  const themeAt = scenario === 'shards' ? shardThemeOf : themeOf;
  for (let seed = first; seeds.length < count; seed += 1) {
    if (seed % every === 0 && (theme === undefined || themeAt(seed) === theme)) seeds.push(seed);
  }
  return seeds;
}

/** Those of `plants` whose names contain one of `words`; all if there are no words. */
export function selectPlants<T extends Plant>(plants: readonly T[], words: readonly string[]): T[] {
  return plants.filter(
    ({ name }) => words.length === 0 || words.some((word) => name.includes(word)),
  );
}

export const PLANTS: readonly Plant[] = [
  ...RAFT_PLANTS,
  ...STORAGE_PLANTS,
  ...LOCK_PLANTS,
  ...OPERATOR_PLANTS,
  ...MEMBER_PLANTS,
  ...ACCESS_PLANTS,
  ...PRIMITIVE_PLANTS,
  ...SHARD_PLANTS,
  ...RUN_PLANTS,
  ...JUMP_PLANTS,
];
