/**
 * `holdfast status`: queries all members in parallel, including those that --endpoints omits. It
 * succeeds only if a leader is serving.
 */

import { tlsAdvice } from '../../client/connection/unreachable.js';
import { HoldfastError } from '../../client/errors.js';
import { type ClusterOptions, readClusterOptions } from '../../ops/cluster/cluster-options.js';
import { NodeCall } from '../../ops/cluster/node-call.js';
import { openMember } from '../../ops/cluster/node-finder.js';
import {
  findDisagreement,
  type NodeStatus,
  type StatusMember,
  takeStatus,
} from '../../ops/cluster/node-status.js';
import {
  CLUSTER_OPTIONS,
  type CommandInput,
  type CommandSpec,
} from '../../ops/terminal/command.js';
import { formatDuration } from '../../ops/terminal/duration.js';
import { ExitCode, exitCodeOf } from '../../ops/terminal/exit-codes.js';
import { formatTable } from '../../ops/terminal/output.js';
import { Commands } from '../../schema/commands.js';
import { operationOf } from '../../wire/client/encode.js';
import { type Endpoint, formatEndpoint } from '../../wire/client/transport.js';
import { describeGrace, SHORTEN_GRACE_HINT } from '../grace-text.js';
import { withLocalDefaults } from '../local-defaults.js';

interface Row {
  readonly endpoint: Endpoint;
  /** Null if only the node's address is known. */
  readonly nodeId: number | null;
  readonly status: NodeStatus | null;
  /** Why it did not answer; '' when it did. */
  readonly reason: string;
  readonly error: string;
  /** Set if the node refused the caller's credentials. */
  readonly refusal?: HoldfastError;
}

const HEADINGS = [
  'node',
  'endpoint',
  'role',
  'term',
  'leader',
  'applied',
  'revision',
  'cluster time',
  'digest',
  'level',
];
/** A digest prefix that is long enough to compare by eye. --json prints the whole digest. */
const DIGEST_SHOWN = 12;

/** @param nodeId the member that advertises `endpoint`; null for an endpoint that was given */
async function ask(
  endpoint: Endpoint,
  nodeId: number | null,
  options: ClusterOptions,
): Promise<Row> {
  try {
    const call = await (nodeId === null
      ? NodeCall.open(endpoint, options.timeoutMs, options)
      : openMember({ nodeId, endpoint }, options));
    const status = await takeStatus(call);
    return { endpoint: call.endpoint, nodeId: status.nodeId, status, reason: '', error: '' };
  } catch (error) {
    const details = error instanceof HoldfastError ? error.details : {};
    const text = error instanceof Error ? error.message : String(error);
    const reason = details.silent?.[0]?.reason ?? text;
    const isRefused =
      error instanceof HoldfastError && exitCodeOf(error.code) === ExitCode.Forbidden;
    return {
      endpoint,
      nodeId,
      status: null,
      reason,
      error: text,
      ...(isRefused && { refusal: error }),
    };
  }
}

/** The members in `first`'s view that are not already among the endpoints. */
export function unaskedMembers(
  first: NodeStatus | null,
  endpoints: readonly Endpoint[],
): StatusMember[] {
  const addresses = new Set(endpoints.map(formatEndpoint));
  const members = first?.members ?? [];
  return members.filter(
    ({ nodeId, endpoint }) => nodeId !== first?.nodeId && !addresses.has(formatEndpoint(endpoint)),
  );
}

/** Keeps one row per node, preferring one that answered. A node may have several addresses. */
export function withoutTwins(rows: readonly Row[]): Row[] {
  const answered = new Map<number, Row>();
  for (const row of rows) {
    if (row.nodeId !== null && row.status !== null && !answered.has(row.nodeId)) {
      answered.set(row.nodeId, row);
    }
  }
  return rows.filter((row) => {
    const twin = row.nodeId === null ? undefined : answered.get(row.nodeId);
    return twin === undefined || twin === row;
  });
}

/** Status of the node that answers first, null when none does. */
async function firstToAnswer(asked: readonly Promise<Row>[]): Promise<NodeStatus | null> {
  const answers = asked.map(async (row) => {
    const { status } = await row;
    if (status === null) throw new Error('it did not answer');
    return status;
  });
  return Promise.any(answers).catch(() => null);
}

/** Queries the endpoints and any further members that the first answer names. */
async function askEveryone(options: ClusterOptions): Promise<Row[]> {
  const { endpoints } = options;
  const asked = endpoints.map((endpoint) => ask(endpoint, null, options));
  const more = unaskedMembers(await firstToAnswer(asked), endpoints).map(({ nodeId, endpoint }) =>
    ask(endpoint, nodeId, options),
  );
  const rows = withoutTwins(await Promise.all([...asked, ...more]));
  return rows.sort((left, right) => (left.nodeId ?? 0) - (right.nodeId ?? 0));
}

/** The feature level that a member announced to this node. Older builds announce none. */
function announcedBy({ counters, featureLevel }: NodeStatus, nodeId: number): number {
  return counters[`feature_level_${nodeId}`] ?? featureLevel;
}

/** The active feature level, and the node's own if that is higher. */
function levelCell(status: NodeStatus): string {
  const announced = announcedBy(status, status.nodeId);
  const { featureLevel } = status;
  return announced > featureLevel ? `${featureLevel}, knows ${announced}` : String(featureLevel);
}

/** Names the members that hold the feature level back, as the leader sees it; '' if none do. */
export function explainLevel(leader: NodeStatus): string {
  const levels = leader.members.map(({ nodeId }) => announcedBy(leader, nodeId));
  const greatest = Math.max(...levels);
  const below = leader.members.filter((_, at) => levels[at] !== greatest);
  if (greatest <= leader.featureLevel || below.length === 0) return '';
  const names = below.map(({ nodeId }) => nodeId).join(', ');
  return `feature level ${leader.featureLevel}: ${greatest} waits for node ${names}`;
}

function cells({ endpoint, nodeId, status, reason }: Row): string[] {
  const address = formatEndpoint(endpoint);
  const id = nodeId === null ? '-' : String(nodeId);
  if (status === null) return [id, address, `unreachable (${reason})`];
  return [
    id,
    address,
    status.role + (status.isServing ? ', serving' : ''),
    String(status.term),
    status.leaderId === 0 ? '-' : String(status.leaderId),
    String(status.appliedIndex),
    String(status.revision),
    formatDuration(status.clusterTimeMs),
    status.digest.slice(0, DIGEST_SHOWN),
    levelCell(status),
  ];
}

function nodeJson({ endpoint, nodeId, status, error }: Row): Record<string, unknown> {
  const address = formatEndpoint(endpoint);
  if (status !== null) {
    return { endpoint: address, reachable: true, ...status.fields, digest: status.digest };
  }
  const node = nodeId === null ? {} : { node_id: nodeId };
  return { endpoint: address, reachable: false, ...node, error };
}

/** Explains why no node is serving, based on the nodes that answered. */
export function explainLeaderless(statuses: readonly NodeStatus[]): string {
  if (statuses.length === 0) return 'no node answers: is the cluster running?';
  const witness = statuses.find((status) => status.leaderId !== 0);
  if (witness === undefined) return 'no node serves: there is no leader with a majority';
  const { leaderId, nodeId } = witness;
  const known = `node ${leaderId} leads, according to node ${nodeId}`;
  return leaderId === nodeId
    ? `no node serves: ${known}, but it reaches no majority`
    : `no node serves: ${known}, but it does not answer`;
}

/** Names the nodes that are low on disk space, and says whether acquires are refused. */
export function explainDisks(statuses: readonly NodeStatus[]): string[] {
  const low = statuses.filter(({ counters }) => counters['disk_low'] === 1);
  if (low.length === 0) return [];
  const who = low.map(({ nodeId }) => nodeId).join(', ');
  const lines = [`low on disk space: node ${who}`];
  if (statuses.some(({ counters }) => counters['disks_short'] === 1)) {
    lines.push('new locks and sessions are refused until a majority has free disk space');
  }
  return lines;
}

/** The table. It has a column for TLS only if some node has certificates. */
function tableOf(rows: readonly Row[]): string[] {
  const tlsOf = (status: NodeStatus): string => String(status.fields['tls'] ?? 'off');
  if (rows.every(({ status }) => status === null || tlsOf(status) === 'off')) {
    return formatTable([HEADINGS, ...rows.map(cells)]);
  }
  const withTls = (row: Row): string[] => [
    ...cells(row),
    ...(row.status ? [tlsOf(row.status)] : []),
  ];
  return formatTable([[...HEADINGS, 'tls'], ...rows.map(withTls)]);
}

function warningLines({ nodeId, fields }: NodeStatus): string[] {
  const { tls, plain_text_connections: plain = 0, warnings } = fields;
  const lines = (Array.isArray(warnings) ? warnings : []).map((text) => {
    return `warning: node ${nodeId}: ${text}`;
  });
  if (tls === 'optional' && plain !== 0)
    lines.push(`node ${nodeId}: plain-text connections: ${plain}`);
  return lines;
}

/** Timeout for a linearizable read, which takes one round of heartbeats. */
const CONFIRM_MS_MAX = 2_000;

/**
 * Returns the id of a leader that only a follower can reach, or 0. A follower answers a
 * linearizable read only after a leader has confirmed its majority.
 */
async function confirmLeader(rows: readonly Row[], options: ClusterOptions): Promise<number> {
  const isAbsent = (nodeId: number): boolean => !rows.some((row) => row.status?.nodeId === nodeId);
  const witness = rows.find(({ status }) => status?.leaderId && isAbsent(status.leaderId));
  if (witness === undefined) return 0;
  let call: NodeCall | undefined;
  try {
    const timeoutMs = Math.min(options.timeoutMs, CONFIRM_MS_MAX);
    call = await NodeCall.open(witness.endpoint, timeoutMs, options);
    await call.request(operationOf(Commands.Get, { name: 'holdfast/status' }));
    return (await takeStatus(call)).leaderId;
  } catch (error) {
    if (error instanceof HoldfastError) return 0;
    throw error;
  } finally {
    call?.close();
  }
}

async function run(input: CommandInput): Promise<number> {
  const options = readClusterOptions(await withLocalDefaults(input));
  const rows = await askEveryone(options);
  const statuses = rows.flatMap((row) => (row.status === null ? [] : [row.status]));
  const refusal = rows.find((row) => row.refusal !== undefined)?.refusal;
  if (statuses.length === 0 && refusal !== undefined) throw refusal;
  const serving = statuses.find((status) => status.isServing);
  const leader = serving?.nodeId ?? (await confirmLeader(rows, options));
  const disagreeing = findDisagreement(statuses).map((status) => status.nodeId);
  const lines = tableOf(rows);
  if (serving !== undefined)
    lines.push(...[explainLevel(serving)].filter((sentence) => sentence !== ''));
  else if (leader === 0) lines.push(explainLeaderless(statuses));
  else lines.push(`node ${leader} leads and serves, as a read at a follower confirms`);
  const graceMsLeft = (serving ?? statuses[0])?.counters['grace_ms_left'] ?? 0;
  if (graceMsLeft > 0) lines.push(`${describeGrace(graceMsLeft)}; ${SHORTEN_GRACE_HINT}`);
  lines.push(...tlsAdvice(rows), ...explainDisks(statuses), ...statuses.flatMap(warningLines));
  if (disagreeing.length > 0) {
    lines.push(`nodes ${disagreeing.join(' and ')} applied the same entries and disagree`);
  }
  const clusterId = options.cluster.id ?? null;
  const nodes = rows.map(nodeJson);
  input.output.result(
    { cluster_id: clusterId, leader, grace_ms_left: graceMsLeft, disagreeing, nodes },
    lines,
  );
  if (disagreeing.length > 0) return ExitCode.Refused;
  return leader === 0 ? ExitCode.Unavailable : ExitCode.Ok;
}

export const statusCommand: CommandSpec = {
  path: ['status'],
  summary: 'show every node: role, term, leader, progress, digest',
  details:
    'Queries the endpoints and every member that they report. Exits with 0 if a leader is ' +
    'serving, 69 if none is, and 1 if two nodes applied the same entries but have different ' +
    'digests. The revision is the number of the last event of any lock. Cluster time is the ' +
    'clock for leases and waits; it stands still while there are none to time. The level is the ' +
    'cluster’s active feature level, followed by the node’s own if that is higher ' +
    '(docs/operations/deploying.md, Upgrade).',
  arguments: [],
  options: [...CLUSTER_OPTIONS],
  examples: [
    { args: 'status', description: 'a table of the local cluster' },
    { args: 'status --json --timeout 1s', description: 'for a script' },
  ],
  run,
};
