/** Changes the addresses at which clients and other shards' nodes look for a shard. */

import { MEMBERS_MAX } from '../../limits.js';
import {
  FEATURE_LEVEL_SYNC_V2,
  nextVersion,
  type ShardRecord,
  shardNumbered,
  shardRecordOf,
} from '../../schema/shards/layout.js';
import { OptionError } from '../terminal/option-error.js';
import { conflict } from './refusal.js';
import { nameOf, type ShardSet } from './shard-set.js';

/** Puts the addresses into the command's layout, for `reconcile`. Returns the shard's record. */
export function setAddresses(
  set: ShardSet,
  old: ShardRecord,
  addresses = old.addresses,
  http = old.http,
  /** Gives the same addresses a new version too, which tells a shard that it is no copy. */
  renews = false,
): ShardRecord {
  if (!renews && `${addresses} ${http}` === `${old.addresses} ${old.http}`) return old;
  const record = shardRecordOf({ ...old, addresses, http, version: nextVersion(old) });
  if (record === null) throw new OptionError('--at', `give at most ${MEMBERS_MAX} of HOST:PORT`);
  set.put(record);
  return record;
}

/** Throws if a shard has kept other addresses, because its feature level lets no version wrap. */
export function demandStored(set: ShardSet, record: ShardRecord): void {
  const newest = shardNumbered(set, record.number) ?? record;
  const stuck = set.attached.filter(
    ({ map }) => (shardNumbered(map, record.number)?.version ?? 0) > newest.version,
  );
  if (stuck.length === 0) return;
  throw conflict(
    `${stuck.map(nameOf).join(', ')} cannot replace the addresses of ${record.name} below ` +
      `feature level ${FEATURE_LEVEL_SYNC_V2}; finish the upgrade, and run this command again`,
  );
}
