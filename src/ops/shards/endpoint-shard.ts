/** Finds out which shard is at an address, so that no command acts on one that was not meant. */
import {
  type Layout,
  liveShards,
  type ShardRecord,
  shardName,
} from '../../schema/shards/layout.js';
import type { Handshake } from '../../wire/client/handshake.js';
import { type Endpoint, formatEndpoint, splitAddress } from '../../wire/client/transport.js';
import type { ClusterOptions } from '../cluster/cluster-options.js';
import { NodeCall } from '../cluster/node-call.js';
import { OptionError } from '../terminal/option-error.js';
import { answersAsOther } from './refusal.js';

const PROBE_MS_MAX = 2_000;

type Shards = Pick<Layout, 'shards'>;

/** The first of `endpoints` that answers, whatever its cluster is. */
async function probe(endpoints: readonly Endpoint[], { timeoutMs, credentials }: ClusterOptions) {
  const leftMs = (): number => Math.min(timeoutMs, PROBE_MS_MAX);
  const { call } = await NodeCall.search('any node', endpoints, leftMs, { credentials });
  call?.close();
  return call;
}

/**
 * `map` with each shard at the given endpoints that lead to it, if the layout lists none of
 * them. Such an endpoint may be a tunnel, and the only way to that shard.
 */
export async function withGivenRoutes<Known extends Shards>(
  map: Known,
  options: ClusterOptions,
): Promise<Known> {
  if (options.endpoints.length < 2) return map;
  const listed = map.shards.flatMap(({ addresses }) => addresses);
  const given = options.endpoints.map(formatEndpoint);
  const unlisted = options.endpoints.filter((each) => !listed.includes(formatEndpoint(each)));
  const calls = await Promise.all(unlisted.map((endpoint) => probe([endpoint], options)));
  const placed = (record: ShardRecord): ShardRecord => {
    const addresses = calls.flatMap((call) =>
      call?.handshake.clusterId === record.cluster_id ? formatEndpoint(call.endpoint) : [],
    );
    const isGiven = record.addresses.some((address) => given.includes(address));
    return isGiven || addresses.length === 0 ? record : { ...record, addresses };
  };
  return { ...map, shards: map.shards.map(placed) };
}

/** Rejects with CONFLICT if another shard answers at the addresses that the layout has for one. */
export async function demandOwnAddresses(
  layout: Shards,
  { number, addresses }: ShardRecord,
  options: ClusterOptions,
): Promise<void> {
  const call = await probe(addresses.map(splitAddress), options);
  const found = call?.handshake.shard ?? number;
  if (call === undefined || found === number) return;
  throw answersAsOther(formatEndpoint(call.endpoint), layout, found, number);
}

/**
 * The shards that a silent endpoint may belong to. If nobody lists it, it may be another spelling
 * of any address with the same port.
 */
function candidatesFor(
  endpoint: Endpoint,
  layout: Shards,
  answers: readonly Handshake[],
): number[] {
  const address = formatEndpoint(endpoint);
  const having = (isMeant: (each: string) => boolean): number[] => [
    ...answers.flatMap(({ shard, members }) =>
      members.some((member) => isMeant(member.address)) ? (shard ?? []) : [],
    ),
    ...liveShards(layout).flatMap((each) => (each.addresses.some(isMeant) ? each.number : [])),
  ];
  const listing = having((each) => each === address);
  return listing.length > 0 ? listing : having((each) => splitAddress(each).port === endpoint.port);
}

/** The name of the endpoints' shard. Rejects with OptionError if they may be of several. */
export async function shardOfEndpoints(
  map: Shards & { readonly shard: number },
  options: ClusterOptions,
): Promise<string> {
  const { endpoints } = options;
  const calls = await Promise.all(endpoints.map((endpoint) => probe([endpoint], options)));
  const answers = calls.flatMap((call) => call?.handshake ?? []);
  const places = endpoints.map((endpoint, at) => {
    const found = calls[at]?.handshake.shard;
    const numbers = found === undefined ? candidatesFor(endpoint, map, answers) : [found];
    return { endpoint, numbers: [...new Set(numbers)] };
  });
  if (places.every(({ numbers }) => numbers.every((number) => number === map.shard))) {
    return shardName(map, map.shard);
  }
  const each = places
    .filter(({ numbers }) => numbers.length > 0)
    .map(({ endpoint, numbers }) => {
      const names = numbers.map((number) => shardName(map, number)).join(' or ');
      return `${formatEndpoint(endpoint)} is of ${names}`;
    });
  const reason = `is required, because the endpoints are of several shards: ${each.join(', ')}`;
  throw new OptionError('--shard', reason);
}
