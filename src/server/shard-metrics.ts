/** The metrics of the shard map. No label holds a prefix, which is part of a tenant's names. */
import type { ShardState } from '../core/locks/shards/shard-state.js';
import { type Family, gauge, type Sample } from '../observe/families.js';
import { HASH_SLOTS } from '../schema/shards/hash-slot.js';
import { shardName } from '../schema/shards/layout.js';
import { summaryOf } from '../schema/shards/table.js';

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
