/** Checks the feature level of a cluster that is to be added or to rejoin. */
import { ErrorCode, HoldfastError } from '../../client/errors.js';
import {
  FEATURE_LEVEL_REMOVALS,
  FEATURE_LEVEL_SHARDS,
  FEATURE_LEVEL_SYNC,
  FEATURE_LEVEL_SYNC_V2,
} from '../../schema/shards/layout.js';
import type { Shard, ShardSet } from './shard-set.js';

/** A cluster that has just started needs a moment to activate its feature level. */
const LEVEL_POLLS = 20;
const LEVEL_POLL_MS = 100;

export async function demandLevel(set: ShardSet, { link }: Shard, level: number): Promise<void> {
  for (let poll = 0; (await link.readStatus()).feature_level < level; poll += 1) {
    const message = `shards need feature level ${level}; upgrade every node of`;
    if (poll === LEVEL_POLLS) {
      throw new HoldfastError(ErrorCode.UnsupportedVersion, {
        message: `${message} ${link.addresses.join()}, and remove any --feature-level-max`,
      });
    }
    await set.sleep(LEVEL_POLL_MS);
  }
}

/**
 * Shards that exchange changes would wait for ever for one that cannot. Once they all have level
 * 11 or 12, a shard below it would merge their changes differently.
 */
export async function levelToJoin({ attached }: ShardSet): Promise<number> {
  if (!(await attached[0]?.link.readSyncStatus())?.syncing) return FEATURE_LEVEL_SHARDS;
  const statuses = await Promise.all(attached.map(({ link }) => link.readStatus()));
  const lowest = Math.min(...statuses.map(({ feature_level }) => feature_level));
  return lowest < FEATURE_LEVEL_SYNC_V2
    ? FEATURE_LEVEL_SYNC
    : Math.min(lowest, FEATURE_LEVEL_REMOVALS);
}
