/**
 * Answers the questions of the deployment scripts from the output of `status --json`, which may be
 * that of the previous release.
 *
 * Invariant: nodes may stop only if the status names a majority of the voters without them. A
 * status that lacks a field, or comes from a cluster that does not serve, allows nothing.
 */

import { HTTP_OFFSET } from '../../ops/local-cluster/layout.js';
import { CliError } from '../../ops/terminal/exit-codes.js';
import { parseEndpoint } from '../../ops/terminal/flag-values.js';
import { MAIN } from '../../schema/shards/layout.js';
import {
  type BrokenLink,
  describeLink,
  IMPAIRMENTS,
  type Impairment,
  majoritySize,
} from '../../views/tolerance.js';
import { formatEndpoint } from '../../wire/client/transport.js';

interface NodeJson {
  readonly node_id: number;
  readonly reachable: boolean;
  readonly feature_level: number;
  readonly members: readonly (readonly [nodeId: number, address: string])[];
  readonly counters: Partial<Record<'http_port' | 'disk_low' | 'shard_attached', number>>;
}

/** The fields of one shard's status that the decisions use. */
export interface ShardJson {
  readonly shard: string;
  readonly leader: number;
  readonly healthy: boolean;
  readonly voters: number;
  readonly quorums: readonly (readonly number[])[];
  readonly missing: readonly { readonly node_id: number }[];
  readonly detached: readonly { readonly node_id: number }[];
  readonly impaired: readonly { readonly node_id: number; readonly reason: Impairment }[];
  readonly broken_links: readonly BrokenLink[];
  readonly disagreeing: readonly number[];
  /** The nodes that have answered; at least one. */
  readonly nodes: readonly NodeJson[];
}

const LISTS = [
  'quorums',
  'missing',
  'detached',
  'impaired',
  'broken_links',
  'disagreeing',
  'nodes',
];

export function refusal(message: string): CliError {
  return new CliError('NOT_SAFE', message);
}

function shardOf(json: Record<string, unknown>): ShardJson {
  if (!LISTS.every((name) => Array.isArray(json[name]))) {
    throw new CliError('USAGE', 'standard input is not a whole answer of holdfast status --json');
  }
  const all = { shard: MAIN, ...json } as ShardJson;
  const nodes = all.nodes.filter(({ reachable }) => reachable);
  if (!(all.leader > 0) || nodes.length === 0) throw refusal(`${all.shard} does not serve`);
  if (all.disagreeing.length > 0) throw refusal(`nodes ${all.disagreeing.join(' and ')} disagree`);
  return { ...all, nodes };
}

/** The status of each shard. Throws unless every one serves. */
export function shardsOf(json: Record<string, unknown>): ShardJson[] {
  const { shards } = json;
  return (Array.isArray(shards) && shards.length > 0 ? shards.map(Object) : [json]).map(shardOf);
}

/** As shardsOf, but it refuses the answer of `status --shard`, which does not name its shard. */
export function allShardsOf(json: Record<string, unknown>): ShardJson[] {
  const all = shardsOf(json);
  if (json['shards'] || all[0]?.nodes[0]?.counters.shard_attached === undefined) return all;
  throw new CliError('USAGE', 'this needs the status of all shards, so leave out --shard');
}

export function mayStop({ quorums, voters }: ShardJson, nodeIds: readonly number[]): boolean {
  const isMajority = (nodes: readonly number[]): boolean => nodes.length >= majoritySize(voters);
  return quorums.some((nodes) => isMajority(nodes) && !nodes.some((id) => nodeIds.includes(id)));
}

/**
 * The first of `candidates` that a rolling restart may stop. That needs a healthy cluster, unless a
 * disk is low on space, which the restart may be meant to cure.
 */
export function nextToStop(
  status: ShardJson,
  candidates: readonly number[],
  stopping: readonly number[],
): number | undefined {
  const isLow = status.nodes.some(({ counters }) => counters.disk_low === 1);
  if (status.healthy !== true && !isLow) return undefined;
  return candidates.find((nodeId) => mayStop(status, [nodeId, ...stopping]));
}

/** What keeps a node from stopping, for the operator. */
export function describeFaults(status: ShardJson, stopping: readonly number[]): string {
  const faults = [
    ...stopping.map((id) => `node ${id} is stopping`),
    ...status.missing.map(({ node_id: id }) => `node ${id} is missing`),
    ...status.detached.map(({ node_id: id }) => `node ${id} does not follow the leader`),
    ...status.impaired.map(({ node_id: id, reason }) => `node ${id} ${IMPAIRMENTS[reason]}`),
    ...status.broken_links.map(describeLink),
  ];
  return faults.join('; ') || 'see holdfast status';
}

/** The members as the leader knows them, or else the first node that has answered. */
export function membersOf({ shard, leader, nodes }: ShardJson): object[] {
  const answerOf = (nodeId: number) => nodes.find(({ node_id: id }) => id === nodeId);
  return (answerOf(leader) ?? nodes[0]!).members.map(([nodeId, address]) => {
    const { host, port } = parseEndpoint('members', address);
    // A member that is down is taken to have the default port.
    const httpPort = answerOf(nodeId)?.counters.http_port ?? port + HTTP_OFFSET;
    const http = httpPort === 0 ? null : formatEndpoint({ host, port: httpPort });
    return { shard, host, client_port: port, http };
  });
}

/** True if any node that has answered lists `nodeId` as a member. */
export function isMember({ nodes }: ShardJson, nodeId: number): boolean {
  return nodes.some(({ members }) => members.some(([id]) => id === nodeId));
}

export function featureLevelOf({ nodes }: ShardJson): number {
  return Math.max(...nodes.map((node) => node.feature_level));
}
