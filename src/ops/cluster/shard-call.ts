/** Runs a command's requests in the shard of a lease or session. */

import { ClusterPin } from '../../client/connection/cluster-pin.js';
import { checkPlacedId, type PlacedId } from '../../client/shards/ids.js';
import type { Router } from '../../client/shards/router.js';
import type { Shard } from '../../client/shards/shard.js';
import { type ClusterOptions, readId } from './cluster-options.js';
import { withLeader } from './leader-call.js';
import type { NodeCall } from './node-call.js';

/** Parses a lease or session id, which may end in the number of its shard. Throws OptionError. */
export function readPlacedId(name: string, given: string): PlacedId & { readonly text: string } {
  const text = given.toLowerCase();
  readId(name, text.replace(/^(.{32})[0-3][0-9a-f]$/, '$1'));
  return { ...checkPlacedId(name, text), text };
}

/** Runs `work` with the router of a client, which --shard ties to that shard. */
export async function withRouter<T>(
  options: ClusterOptions,
  work: (router: Router) => Promise<T>,
): Promise<T> {
  const { Client } = await import('../../client/client.js');
  const { withOperator } = await import('./client-holder.js');
  return withOperator(options, 'node', (client) => work(Client.routerOf(client)));
}

function optionsAt(options: ClusterOptions, { leader: { addresses } }: Shard): ClusterOptions {
  return { ...options, endpoints: addresses.all, cluster: new ClusterPin(addresses.clusterId) };
}

/** withLeader in the shard with the number that an id ends in. `field` names that id in errors. */
export function withShardLeader<T>(
  options: ClusterOptions,
  field: string,
  number: number | undefined,
  work: (call: NodeCall) => Promise<T>,
): Promise<T> {
  const routed = async (): Promise<T> => {
    const shard = await withRouter(options, (router) =>
      router.ofId(field, number, router.timeLeft(options.timeoutMs)),
    );
    return withLeader(optionsAt(options, shard), work);
  };
  if (number !== undefined) return routed();
  return withLeader(options, work, { ifSharded: routed });
}
