/** Requests and decodes the status of single nodes. */

import type { ClusterPin } from '../../client/connection/cluster-pin.js';
import { ErrorCode, HoldfastError } from '../../client/errors.js';
import { hexOf, isBytes } from '../../collections/bytes.js';
import { CommandKind } from '../../schema/commands.js';
import type { Endpoint } from '../../wire/client/transport.js';
import { parseEndpoint } from '../terminal/flag-values.js';
import type { CommandCredentials } from './credentials.js';
import { NodeCall } from './node-call.js';

export type NodeRole = 'follower' | 'pre-candidate' | 'candidate' | 'leader';

/** A member and its advertised client address. */
export interface StatusMember {
  readonly nodeId: number;
  readonly endpoint: Endpoint;
  readonly isLearner: boolean;
}

export interface NodeStatus {
  readonly nodeId: number;
  readonly role: NodeRole;
  /** True for a leader that accepts operations. */
  readonly isServing: boolean;
  readonly term: number;
  /** 0 when the node knows no leader. */
  readonly leaderId: number;
  readonly commitIndex: number;
  readonly appliedIndex: number;
  readonly revision: number;
  /** Cluster time at the applied index, ms. */
  readonly clusterTimeMs: number;
  /** Digest of the state at the applied index, hexadecimal. */
  readonly digest: string;
  readonly featureLevel: number;
  /** Every node of the cluster with its client address. */
  readonly members: readonly StatusMember[];
  /** Counters and gauges, by their metric names. */
  readonly counters: Readonly<Record<string, number>>;
  /** Every field as the node sent it. */
  readonly fields: Readonly<Record<string, unknown>>;
}

const LEADER_TIMEOUT_MS = 1_000;

/** Rejects with a HoldfastError if the node does not answer in time. */
export async function readStatus(
  endpoint: Endpoint,
  timeoutMs: number,
  cluster?: ClusterPin,
  credentials?: CommandCredentials,
): Promise<NodeStatus> {
  return takeStatus(await NodeCall.open(endpoint, timeoutMs, { cluster, credentials }));
}

/** Requests the status, then closes `call`. */
export function takeStatus(call: NodeCall): Promise<NodeStatus> {
  return askStatus(call).finally(() => call.close());
}

export async function askStatus(call: NodeCall): Promise<NodeStatus> {
  return statusOf((await call.request([CommandKind.Status])).fields[0]);
}

function statusOf(value: unknown): NodeStatus {
  const fields = value as Readonly<Record<string, unknown>> | null;
  if (typeof fields !== 'object' || fields === null) throw unreadable('no fields');
  const number = (name: string): number => {
    const found = fields[name];
    if (typeof found !== 'number') throw unreadable(name);
    return found;
  };
  const counters = countersOf(fields['counters']);
  return {
    nodeId: number('node_id'),
    role: String(fields['role']) as NodeRole,
    isServing: counters['serving'] === 1,
    term: number('term'),
    leaderId: number('leader_id'),
    commitIndex: number('commit_index'),
    appliedIndex: number('applied_index'),
    revision: number('revision'),
    clusterTimeMs: number('cluster_time'),
    digest: textOf(fields['digest']),
    featureLevel: number('feature_level'),
    members: membersOf(fields['members']),
    counters,
    fields,
  };
}

function membersOf(value: unknown): StatusMember[] {
  const rows: readonly unknown[] = Array.isArray(value) ? value : [];
  return rows.map((row) => {
    const [nodeId, address, role] = Array.isArray(row) ? (row as readonly unknown[]) : [];
    if (typeof nodeId !== 'number') throw unreadable('members');
    const endpoint = parseEndpoint('members', String(address));
    return { nodeId, endpoint, isLearner: role === 'learner' };
  });
}

function countersOf(value: unknown): Record<string, number> {
  const counters: Record<string, number> = {};
  if (typeof value !== 'object' || value === null) throw unreadable('counters');
  for (const [name, count] of Object.entries(value)) {
    if (typeof count === 'number') counters[name] = count;
  }
  return counters;
}

function textOf(value: unknown): string {
  if (isBytes(value)) return hexOf(value);
  return String(value);
}

function unreadable(name: string): HoldfastError {
  const message = `status: field ${name} is missing or of another type`;
  return new HoldfastError(ErrorCode.BadRequest, { message, outcome: 'none' });
}

/** The id of a serving leader, or null if none of the nodes is one. */
export async function findLeader(
  endpoints: readonly Endpoint[],
  credentials?: CommandCredentials,
): Promise<number | null> {
  const asked = endpoints.map((endpoint) =>
    readStatus(endpoint, LEADER_TIMEOUT_MS, undefined, credentials),
  );
  for (const answer of await Promise.allSettled(asked)) {
    if (answer.status === 'fulfilled' && answer.value.isServing) return answer.value.nodeId;
  }
  return null;
}

/** Two nodes with the same applied index but different digests, or an empty list. */
export function findDisagreement(statuses: readonly NodeStatus[]): readonly NodeStatus[] {
  const seen = new Map<number, NodeStatus>();
  for (const status of statuses) {
    const other = seen.get(status.appliedIndex);
    if (other === undefined) seen.set(status.appliedIndex, status);
    else if (other.digest !== status.digest) return [other, status];
  }
  return [];
}
