/** Reads the first shard map of a client, from endpoints that may belong to any of the shards. */

import type { Layout } from '../../schema/shards/layout.js';
import { readShardMap, type ShardMap } from '../../wire/client/shard-map.js';
import { type Endpoint, formatEndpoint } from '../../wire/client/transport.js';
import type { PackValue } from '../../wire/msgpack/writer.js';
import { settleWith } from '../connection/call.js';
import { Connection, type ConnectionListener } from '../connection/connection.js';
import { malformed } from '../connection/reply.js';
import { badRequest } from '../errors.js';
import type { AddressPlan } from '../failover/cluster-addresses.js';
import { ignore, markHandled } from '../mark-handled.js';
import type { TimeLeft } from '../time/time-left.js';
import { type ShardMapCache, withMap } from './map-cache.js';

const LISTENER: ConnectionListener = {
  onReply: (_connection, call, reply) => settleWith(call, reply),
  onNotice: (connection) => connection.close('it refused the connection'),
  onClosed: (_connection, calls, error) => {
    for (const call of calls) call.fail(error);
  },
};

interface Answer {
  readonly endpoint: Endpoint;
  readonly clusterId: string;
  /** The map is undefined if the node knows of no shards. */
  readonly map: ShardMap | undefined;
}

async function probe(
  connection: Connection,
  endpoint: Endpoint,
  timeLeft: TimeLeft,
): Promise<Answer> {
  const handshake = await connection.handshake;
  if (handshake === null) throw malformed('hello has unreadable fields');
  const ask = async (operation: PackValue[]): Promise<readonly unknown[]> =>
    (await connection.request(operation, timeLeft.ms)).fields;
  const map = handshake.shard === undefined ? undefined : await readShardMap(ask, true);
  return { endpoint, clusterId: handshake.clusterId, map };
}

function lists(layout: Layout | undefined, clusterId: string): boolean {
  return layout?.shards.some((shard) => shard.cluster_id === clusterId) === true;
}

/**
 * Starts `mapCache` with the first map that lists the wanted cluster. Resolves with false if no
 * endpoint gave one. Rejects BAD_REQUEST `endpoints` if they lead to unrelated clusters.
 */
export async function discover(
  mapCache: ShardMapCache,
  { endpoints, clusterId }: AddressPlan,
  timeLeft: TimeLeft,
): Promise<boolean> {
  const { dial, addresses } = mapCache.home.leader;
  const handshakeMs = Math.min(timeLeft.ms, addresses.helloMs);
  const answers: Answer[] = [];
  const probes = endpoints.map((endpoint) => {
    const options = { dial, endpoint, clientName: 'holdfast-client', handshakeMs };
    const connection = new Connection(mapCache.context, options, LISTENER);
    const found = probe(connection, endpoint, timeLeft).then((answer) => {
      answers.push(answer);
      const { map } = answer;
      return map && (clusterId === undefined || lists(map, clusterId)) ? map : Promise.reject();
    });
    return { connection, found: markHandled(found) };
  });
  const maps = probes.map(({ found }) => found);
  // A restored shard that waits to rejoin serves no name, so it is the last choice.
  const serving = maps.map((found) => found.then((map) => (map.attached ? map : Promise.reject())));
  const first = await Promise.any(serving)
    .catch(() => Promise.any(maps))
    .catch(ignore);
  // Probes of addresses in the layout are not awaited, so a stopped shard causes no wait.
  const listed = first?.shards.flatMap((shard) => shard.addresses) ?? [];
  const unlisted = probes.filter(({ connection }) => !listed.includes(connection.address));
  await Promise.allSettled(unlisted.map(({ found }) => found));
  for (const { connection } of probes) connection.close('the shard map was read');
  if (first === undefined) return false;

  let { layout } = mapCache;
  const given = new Map<string, Endpoint[]>();
  for (const { endpoint, clusterId: found, map } of answers) {
    if (map?.shards.some((shard) => lists(first, shard.cluster_id))) {
      layout = withMap(layout, map, found);
    } else if (clusterId === undefined && !lists(first, found)) {
      const which = `${formatEndpoint(endpoint)} is of cluster ${found}, which the shard map lacks`;
      throw badRequest('endpoints', `endpoints lead to two clusters: ${which}`);
    }
    given.set(found, [...(given.get(found) ?? []), endpoint]);
  }
  mapCache.start(layout, first.shard, given);
  return true;
}
