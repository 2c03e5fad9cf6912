/** Marks a result with its shard, whose times, revisions and numbers of principals it has. */
import type { ClusterAddresses } from '../failover/cluster-addresses.js';

/** Changes `view`, unless the cluster has no shards. */
export function markShard<View extends object>(view: View, { shardName }: ClusterAddresses): View {
  return shardName === '' ? view : Object.assign(view, { shard: shardName });
}
