/** Answers the queries about the shard map, and those that precede a change of it. */

import { textBytes } from '../../collections/byte-text.js';
import { restoreOf } from '../../core/locks/access/restore-mark.js';
import { sizeOf } from '../../core/locks/sync/journal.js';
import { syncOf } from '../../core/locks/sync/sync-state.js';
import { layoutDigest } from '../../schema/shards/layout.js';
import { tablesUnder } from '../../schema/shards/table.js';
import { type ShardMapPage, shardMapPage } from '../../wire/client/shard-map.js';
import { decodeText } from '../../wire/msgpack/utf8.js';
import { rightsOf } from '../access/authorize.js';
import type { Connection, PendingRead } from '../connections/connection.js';
import { ACCESS_PAGE_BYTES } from '../limits.js';
import type { ReadContext } from './context.js';
import { graceMsLeft } from './status.js';

/** A prefix is part of a tenant's names, so a caller gets only those that its rules concern. */
export function shardMap(state: ReadContext, { connection, query }: PendingRead): ShardMapPage {
  const { shards, revision } = state.machine;
  const { rules } = rightsOf(state, connection);
  const shown = new Set(
    rules.flatMap(({ prefix }) => tablesUnder(shards.tables, textBytes(prefix))),
  );
  state.reads.rowsScanned = (1 + rules.length) * shards.tables.length;
  const map = {
    shard: shards.self,
    attached: shards.isAttached,
    revision,
    digest: layoutDigest(shards),
    shards: shards.shards,
    tables: shards.tables.filter((table) => table.prefix === '' || shown.has(table)),
  };
  return shardMapPage(map, Math.max(0, query.position));
}

export type ShardStatus = {
  readonly feature_level: number;
  /** True once the cluster has granted a lock. */
  readonly used: boolean;
  readonly config_digest: string;
  /** Connections to this node from clients that cannot follow a name to another shard. */
  readonly old_clients: number;
  /** The names and addresses of some of them. It is absent if there are none. */
  readonly old_client_names?: readonly string[];
  readonly http_port: number | null;
  /** The greatest TTL plus lock delay here, or in the state that this shard was restored from. */
  readonly grace_ms_needed: number;
  /** The period of its restore, without trust in that estimate. Absent once it has granted. */
  readonly grace_ms_full?: number;
  readonly grace_ms_left: number;
  readonly detour_ms_left: number;
  /** How many changes of the configuration a restored backup had seen. */
  readonly restored_changes: number;
  /** The cluster ids of the shards that call this restored one, and that its layout lacks. */
  readonly unknown_shards?: readonly string[];
};

const OLD_CLIENTS_NAMED_MAX = 10;

function nameOf({ clientName, remoteAddress }: Connection): string {
  return `${decodeText(clientName) || 'a client'} at ${remoteAddress}`;
}

export function shardStatus(state: ReadContext): ShardStatus {
  const { machine, connections, options } = state;
  const { shards, now } = machine;
  const old = [...connections].filter((each) => each.hasHandshake && !each.knowsShards);
  const names = [...new Set(old.map(nameOf))];
  const { unknownShards } = state.predecessor;
  const isUnused = restoreOf(machine) !== undefined && !machine.hasGrantedSinceRestore;
  return {
    feature_level: machine.featureLevel,
    used: machine.hasGranted,
    config_digest: state.sharedConfig.of(state).digest,
    old_clients: old.length,
    ...(old.length > 0 && { old_client_names: names.slice(0, OLD_CLIENTS_NAMED_MAX) }),
    http_port: options.httpPort ?? null,
    grace_ms_needed: Math.max(machine.rejoinEstimateMs, shards.restoredGraceMs),
    ...(isUnused && { grace_ms_full: machine.fullGraceMs }),
    grace_ms_left: shards.isAttached ? graceMsLeft(state) : 0,
    detour_ms_left: Math.max(0, shards.detourUntil - now),
    restored_changes: sizeOf(syncOf(machine.access).restored),
    ...(unknownShards.length > 0 && { unknown_shards: unknownShards }),
  };
}

export type ShardConfigPage = {
  readonly digest: string;
  readonly records: readonly string[];
  readonly next_position: number | null;
  /** On the last page: the ids of the tokens that were revoked. */
  readonly revoked?: readonly string[];
};

export function configPage(state: ReadContext, position: number): ShardConfigPage {
  const { records: all, digest } = state.sharedConfig.of(state);
  const start = Math.max(0, position);
  let end = start;
  for (let bytes = 0; end < all.length && bytes < ACCESS_PAGE_BYTES; end += 1) {
    bytes += (all[end] as string).length;
  }
  const records = all.slice(start, end);
  if (end < all.length) return { digest, records, next_position: end };
  const revoked = [...state.machine.access.all('revoked').keys()].sort();
  return { digest, records, next_position: null, revoked };
}
