/** Finds the shards of a watch in this node's copy of the map. */
import type { ShardState } from '../../../core/locks/shards/shard-state.js';
import type { Rights } from '../../../replica/connections/rights.js';
import { liveShards } from '../../../schema/shards/layout.js';
import { summaryUnder } from '../../../schema/shards/table.js';

/** The names of the shards that own what a caller may watch under `prefix`. */
export function ownersUnder(map: ShardState, rights: Rights, prefix: string): string[] {
  const prefixes = rights.within('watch', Buffer.from(prefix));
  const numbers = prefixes.flatMap((each) => [...summaryUnder(map.tables, each).slots.keys()]);
  return liveShards(map).flatMap(({ number, name }) => (numbers.includes(number) ? [name] : []));
}
