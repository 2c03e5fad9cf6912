/** The metrics of the shard map. No label holds a prefix, which is part of a tenant's names. */

import { MS_PER_S } from '../collections/units.js';
import type { ShardState } from '../core/locks/shards/shard-state.js';
import { type Family, gauge, type Sample } from '../observe/families.js';
import type { Replica } from '../replica/replica.js';
import { HASH_SLOTS } from '../schema/shards/hash-slot.js';
import { shardName } from '../schema/shards/layout.js';
import { summaryOf } from '../schema/shards/table.js';
import type { PeerSync } from '../views/sync-status.js';

function sample(map: ShardState, value: number, more: Sample['labels'] = {}): Sample[] {
  return [{ labels: { shard: shardName(map, map.self), ...more }, value }];
}

export const SHARD_METRICS: readonly Family<ShardState>[] = [
  gauge('holdfast_shard_info', 'Always 1; the labels name the shard of this node.', (map) =>
    sample(map, 1, { number: map.self }),
  ),
  gauge('holdfast_shard_slots', 'Slots of all prefixes, whichever shard owns them.', (map) =>
    sample(map, map.tables.length * HASH_SLOTS),
  ),
  gauge(
    'holdfast_shard_slots_owned',
    'Slots that this shard owns; 0 from a restore until the rejoin.',
    (map) => sample(map, map.isAttached ? (summaryOf(map.tables).slots.get(map.self) ?? 0) : 0),
  ),
];

/** Only the leader has these samples, because it is the node that talks to the other shards. */
function byPeer(read: (peer: PeerSync) => number): (replica: Replica) => Sample[] {
  return (replica) => {
    const peers = replica.isServing ? replica.syncStatus().peers : [];
    return peers.flatMap((peer) => sample(replica.shards, read(peer), { peer: peer.shard }));
  };
}

export const SYNC_METRICS: readonly Family<Replica>[] = [
  gauge(
    'holdfast_shard_config_differs_seconds',
    'For how long that shard has lacked a change of this one, or had other records; else 0.',
    byPeer(({ differs_ms }) => differs_ms / MS_PER_S),
  ),
  gauge(
    'holdfast_shard_link_up',
    '1 while this shard gets the changes of that one.',
    byPeer(({ answers, syncing }) => Number(answers && syncing)),
  ),
];
