/** Finds the addresses of a cluster's nodes, for the layout. */

import type { ShardStatus } from '../../replica/read/shard-reads.js';
import { Commands } from '../../schema/commands.js';
import type { ShardRecord } from '../../schema/shards/layout.js';
import type { Shard } from './shard-set.js';

/** Asks the node at a client address for its status; null if it does not answer. */
export type AskNode = (address: string, clusterId: string) => Promise<ShardStatus | null>;

/** The client addresses that the members advertise, and the HTTP ports on the same hosts. */
export async function addressesOf(
  { link }: Shard,
  askNode?: AskNode,
): Promise<Pick<ShardRecord, 'addresses' | 'http'>> {
  const [, members] = await link.ask(Commands.Members, {});
  const addresses = (members as [number, string][]).map(([, address]) => address);
  const statuses = await Promise.all(addresses.map((each) => askNode?.(each, link.clusterId)));
  const http = addresses.flatMap((address, at) => {
    const port = statuses[at]?.http_port;
    return port ? [address.replace(/\d+$/, String(port))] : [];
  });
  return { addresses, http };
}
