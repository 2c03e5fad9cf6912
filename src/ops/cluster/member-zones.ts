/**
 * Reads the members' zones over HTTP, because the binary protocol does not carry them. The leader's
 * answer is preferred, else the first one is used.
 */

import { OtherCluster } from '../../client/connection/cluster-pin.js';
import type { Endpoint } from '../../wire/client/transport.js';
import { type HttpStatus, type HttpStatusOptions, readHttpStatus } from './http-status.js';

/** Zones are optional detail, so they must not delay the list of members for long. */
const TIMEOUT_MS_MAX = 2_000;

export interface MemberZones {
  /** By node id. Null for a member without a zone. */
  readonly of: ReadonlyMap<number, string | null>;
  /** The zone with more than half of the voters, null when there is none. */
  readonly majority: string | null;
}

async function ask(endpoint: Endpoint, options: HttpStatusOptions): Promise<HttpStatus> {
  const status = await readHttpStatus(endpoint, options);
  if (status.zone_majority === undefined) throw new Error('it knows no zones');
  return status;
}

async function leading(asked: Promise<HttpStatus>): Promise<HttpStatus> {
  const status = await asked;
  if (!status.serving) throw new Error('it does not lead');
  return status;
}

/** Asks every node. Resolves with null if none reports zones. */
export async function readZones(
  endpoints: readonly Endpoint[],
  options: HttpStatusOptions,
): Promise<MemberZones | null> {
  const atMostMs = Math.min(options.timeoutMs, TIMEOUT_MS_MAX);
  const asked = endpoints.map((endpoint) => ask(endpoint, { ...options, timeoutMs: atMostMs }));
  try {
    const leader = Promise.any(asked.map(leading));
    const { members, zone_majority: majority } = await leader.catch(() => Promise.any(asked));
    const of = new Map(members.map(({ node_id: nodeId, zone }) => [nodeId, zone]));
    return { of, majority: majority ?? null };
  } catch (error) {
    const reasons: unknown[] = error instanceof AggregateError ? error.errors : [];
    const foreign = reasons.find((reason) => reason instanceof OtherCluster);
    if (foreign !== undefined) throw foreign;
    return null;
  }
}
