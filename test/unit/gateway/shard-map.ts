/** A node's copy of a small shard map. */
import { ShardState } from '../../../src/core/locks/shards/shard-state.js';
import type { ShardRecord } from '../../../src/schema/shards/layout.js';
import { initialTable, localOwnership, tableFrom } from '../../../src/schema/shards/table.js';

export function recordOf(number: number, http: readonly string[] = []): ShardRecord {
  const name = number === 0 ? 'main' : 'eu';
  const fixed = { state: 'active', base: 0, base_time: 0, version: 0, addresses: [] } as const;
  return { ...fixed, number, name, cluster_id: String(number).repeat(32), http };
}

/** The copy of main beside the shard eu (1), with the owner of each prefix that has moved. */
export function shardsOf(owners: Readonly<Record<string, number>>): ShardState {
  const map = new ShardState();
  map.shards = [recordOf(0), recordOf(1)];
  const moved = Object.entries(owners).map(([prefix, owner]) => {
    const ownership = localOwnership({ owner, previous: 1 - owner, epoch: 7, detourMs: 0 });
    return tableFrom(prefix, [{ start: 0, ownership }]);
  });
  map.setTables([initialTable(''), ...moved]);
  return map;
}
