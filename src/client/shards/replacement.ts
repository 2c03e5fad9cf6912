/**
 * Tells a deployment that was replaced as a whole from the restore of some of its shards. After the
 * latter, the client learns the new cluster ids from a shard that remains.
 */
import { type Endpoint, formatEndpoint } from '../../wire/client/transport.js';
import type { HoldfastError } from '../errors.js';
import type { ClusterAddresses } from '../failover/cluster-addresses.js';

/** BAD_REQUEST if the program's endpoints are all of other clusters, and no shard answers. */
export function replacementError(
  shards: readonly ClusterAddresses[],
  endpoints: readonly Endpoint[],
): HoldfastError | undefined {
  if (!shards.every((shard) => shard.isUnreached)) return undefined;
  const configured = endpoints.map(formatEndpoint);
  const found = shards.flatMap((shard) =>
    shard.all
      .filter((at) => configured.includes(formatEndpoint(at)))
      .map((at) => shard.strangerAt(at)),
  );
  if (found.includes(undefined)) return undefined;
  // A restored shard can still rejoin another that is merely down.
  const mayReturn = shards.some((shard) => !shard.all.some((at) => shard.strangerAt(at)));
  return mayReturn && found.some((stranger) => stranger?.isShard) ? undefined : found[0]?.error;
}
