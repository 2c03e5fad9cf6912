/**
 * Connects to one particular member, at its advertised address or through the given endpoints.
 *
 * From outside a cluster's network only the given endpoints may work. One that no member advertises
 * is a port-forward or a load balancer, so it is redialled until the wanted node answers there.
 */

import { ErrorCode, HoldfastError } from '../../client/errors.js';
import { isAdvertised } from '../../wire/client/handshake.js';
import { type Endpoint, formatEndpoint } from '../../wire/client/transport.js';
import type { ClusterOptions } from './cluster-options.js';
import { NodeCall } from './node-call.js';

/** An endpoint at which only one node has answered this often is treated as a port-forward. */
const SAME_NODE_ASKS_MAX = 6;
const BALANCER_ASKS_MAX = 48;

/** A member, and the client address that it advertises. */
export interface MemberAddress {
  readonly nodeId: number;
  readonly endpoint: Endpoint;
}

type Options = Pick<ClusterOptions, 'endpoints' | 'cluster' | 'timeoutMs' | 'credentials'>;

/**
 * Connects to `member`, with `options.timeoutMs` as in NodeCall.open. Rejects with NO_QUORUM and
 * the reason why the advertised address failed.
 */
export async function openMember(member: MemberAddress, options: Options): Promise<NodeCall> {
  const advertised = formatEndpoint(member.endpoint);
  const others = options.endpoints.filter((endpoint) => formatEndpoint(endpoint) !== advertised);
  const race = new AbortController();
  const attempts = [
    openAt(member, options, race.signal),
    ...others.map((endpoint) => openThrough(endpoint, member.nodeId, options, race.signal)),
  ];
  const winner = await Promise.any(attempts).catch(() => undefined);
  race.abort();
  for (const attempt of attempts) {
    attempt.then(
      (call) => call === winner || call.close(),
      () => undefined,
    );
  }
  return winner ?? (attempts[0] as Promise<NodeCall>);
}

async function openAt(
  { nodeId, endpoint }: MemberAddress,
  { cluster, timeoutMs, credentials }: Options,
  signal: AbortSignal,
): Promise<NodeCall> {
  const call = await NodeCall.open(endpoint, timeoutMs, { credentials, signal });
  const { clusterId, nodeId: found } = call.handshake ?? {};
  if (clusterId === cluster.id && found === nodeId) return call;
  call.close();
  const reason = clusterId === cluster.id ? `node ${found} answers` : 'another cluster answers';
  const address = formatEndpoint(endpoint);
  const details = { silent: [{ address, reason }] };
  throw new HoldfastError(ErrorCode.NoQuorum, { message: `${address}: ${reason}`, details });
}

async function openThrough(
  endpoint: Endpoint,
  nodeId: number,
  { cluster, timeoutMs, credentials }: Options,
  signal: AbortSignal,
): Promise<NodeCall> {
  const address = formatEndpoint(endpoint);
  const untilMs = performance.now() + timeoutMs;
  const seen = new Set<number | undefined>();
  for (let asks = 1; ; asks += 1) {
    const leftMs = Math.max(1, untilMs - performance.now());
    const call = await NodeCall.open(endpoint, leftMs, { cluster, credentials, signal });
    const { handshake } = call;
    if (handshake?.nodeId === nodeId) return call;
    call.close();
    seen.add(handshake?.nodeId);
    const asksMax = seen.size === 1 ? SAME_NODE_ASKS_MAX : BALANCER_ASKS_MAX;
    if (isAdvertised(handshake, address) || asks >= asksMax) throw new Error(`not at ${address}`);
  }
}
