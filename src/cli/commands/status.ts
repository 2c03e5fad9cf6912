/**
 * `holdfast status`: a verdict on the cluster, then a row for each node. It succeeds only if a
 * leader is serving, and a restore by this machine's clock would keep tokens rising.
 */

import { tlsAdvice } from '../../client/connection/unreachable.js';
import { MS_PER_S } from '../../collections/units.js';
import { readClusterOptions } from '../../ops/cluster/cluster-options.js';
import { findDisagreement, type NodeStatus } from '../../ops/cluster/node-status.js';
import { aheadUntil, describeAhead } from '../../ops/recovery/floor-warnings.js';
import {
  CLUSTER_OPTIONS,
  type CommandInput,
  type CommandSpec,
} from '../../ops/terminal/command.js';
import { ExitCode } from '../../ops/terminal/exit-codes.js';
import { toggle } from '../../ops/terminal/flag-rows.js';
import { formatTable } from '../../ops/terminal/output.js';
import { formatDuration } from '../../views/format.js';
import { isLasting, syncLines } from '../../views/sync-status.js';
import { formatEndpoint } from '../../wire/client/transport.js';
import { withLocalDefaults } from '../local-defaults.js';
import {
  explainLeaderless,
  healthJson,
  healthLines,
  healthOf,
  isHealthy,
  verdictOf,
} from '../status/health.js';
import { optionLines } from '../status/node-options.js';
import { readSyncStatus } from '../status/shard-sync.js';
import {
  askEveryone,
  confirmLeader,
  newestOf,
  type SurveyedNode,
  statusesOf,
} from '../status/survey.js';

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
const DETACHED = 'not serving: this shard was restored, and waits for holdfast shard rejoin';

/** The feature level that a member announced to this node. */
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

function cells({ endpoint, nodeId, status, reason }: SurveyedNode): string[] {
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

function nodeJson(row: SurveyedNode): Record<string, unknown> {
  const { endpoint, nodeId, status, error, version = null } = row;
  const address = formatEndpoint(endpoint);
  if (status !== null) {
    return { endpoint: address, reachable: true, ...status.fields, digest: status.digest, version };
  }
  const node = nodeId === null ? {} : { node_id: nodeId };
  return { endpoint: address, reachable: false, ...node, error };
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

/** Names the members that store plain text while others encrypt. */
function explainEncryption(statuses: readonly NodeStatus[]): string[] {
  const plain = statuses.filter(({ fields }) => fields['encrypted'] === false);
  if (!statuses.some(({ fields }) => fields['encrypted'] === true)) return [];
  const text = 'it has no master key and stores plain text, while other members encrypt';
  return plain.map(({ nodeId }) => `warning: node ${nodeId}: ${text}`);
}

/** The table. It has a column for TLS only if some node has certificates. */
function tableOf(rows: readonly SurveyedNode[]): string[] {
  const tlsOf = (status: NodeStatus): string => String(status.fields['tls'] ?? 'off');
  const hasTls = rows.some(({ status }) => status !== null && tlsOf(status) !== 'off');
  const allCells = (row: SurveyedNode): string[] => {
    if (row.status === null) return cells(row);
    return [...cells(row), ...(hasTls ? [tlsOf(row.status)] : []), row.version ?? '-'];
  };
  return formatTable([[...HEADINGS, ...(hasTls ? ['tls'] : []), 'version'], ...rows.map(allCells)]);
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

async function run(input: CommandInput): Promise<number> {
  const options = readClusterOptions(await withLocalDefaults(input));
  const rows = await askEveryone(options);
  const statuses = statusesOf(rows);
  const refusal = rows.find((row) => row.refusal !== undefined)?.refusal;
  if (statuses.length === 0 && refusal !== undefined) throw refusal;
  const attachment = newestOf(statuses)?.counters['shard_attached'];
  if (attachment !== undefined && options.shard === undefined) {
    const { readRoutedMap, runOnEach } = await import('../shards/selection.js');
    const map = await readRoutedMap(options);
    if (map !== null) return runOnEach(input, map, 'healthy', run);
  }
  const isDetached = attachment === 0;
  const serving = statuses.find((status) => status.isServing);
  const leader = serving?.nodeId ?? (await confirmLeader(rows, options));
  const health = healthOf(rows, leader);
  const disagreeing = findDisagreement(statuses).map((status) => status.nodeId);
  // Nodes that TLS keeps out may well be running.
  const isShutOut = statuses.length === 0 && tlsAdvice(rows).length > 0;
  const state = isShutOut ? 'no node could be asked, because of TLS' : verdictOf(health);
  const verdict = `${state}${disagreeing.length > 0 ? '; nodes disagree' : ''}`;
  const lines = [isDetached ? DETACHED : verdict, ...tableOf(rows), ...healthLines(health)];
  if (serving !== undefined) lines.push(...[explainLevel(serving)].filter((line) => line !== ''));
  else if (leader !== 0) {
    lines.push(`node ${leader} leads and serves, as a read at a follower confirms`);
  } else if (statuses.length > 0) lines.push(explainLeaderless(statuses));
  lines.push(...tlsAdvice(rows), ...explainDisks(statuses), ...statuses.flatMap(warningLines));
  lines.push(...explainEncryption(statuses), ...optionLines(statuses));
  if (disagreeing.length > 0) {
    lines.push(`nodes ${disagreeing.join(' and ')} applied the same entries and disagree`);
  }
  const cluster = { cluster_id: options.cluster.id ?? null, leader, ...healthJson(health) };
  const hasExpired = statuses.some(({ fields }) => fields['certificate_expired'] === true);
  const endpoints = rows
    .filter(({ status }) => status && status === serving)
    .map((row) => row.endpoint);
  const isAsked = attachment === 1 && endpoints.length > 0;
  const sync = isAsked ? await readSyncStatus({ ...options, endpoints }) : null;
  lines.push(...(sync ? syncLines(sync) : []));
  const isSound = disagreeing.length === 0 && !hasExpired && !sync?.peers.some(isLasting);
  const healthy = isHealthy(health) && isSound && !isDetached;
  const nodes = rows.map(nodeJson);
  const revision = Math.max(0, ...statuses.map((status) => status.revision));
  const until = aheadUntil(revision, Math.floor(Date.now() / MS_PER_S));
  if (until !== null) lines.push(describeAhead(until));
  const extras = { ...(sync && { sync }), ...(until !== null && { tokens_ahead_until: until }) };
  input.output.result({ ...cluster, healthy, disagreeing, nodes, ...extras }, lines);
  if (disagreeing.length > 0) return ExitCode.Refused;
  if (leader === 0 || isDetached || health.isStuck) return ExitCode.Unavailable;
  if (!healthy && input.flag('require-healthy')) return ExitCode.Refused;
  // TokensAhead comes last, so a script that gets it knows that nothing else has failed.
  return until === null ? ExitCode.Ok : ExitCode.TokensAhead;
}

export const statusCommand: CommandSpec = {
  path: ['status'],
  scope: 'all',
  summary: 'show whether the cluster is healthy, and the state of every node',
  details:
    'Queries the endpoints and every member that they report. The first line says how many ' +
    'voters answer, whether the cluster serves, and how many more voters may fail. Missing ' +
    'members, broken links between nodes ' +
    'and the grace period of a restore follow the table. Exits with 0 if a leader is ' +
    'serving, 69 if none is, and 1 if two nodes applied the same entries but have different ' +
    'digests. Otherwise it exits with 79 while fencing tokens are more than about a minute ' +
    'ahead of this machine’s clock. The revision is the number of the last event of any lock. ' +
    'Cluster time is the ' +
    'clock for leases and waits; it stands still while there are none to time. The level is the ' +
    'cluster’s active feature level, followed by the node’s own if that is higher ' +
    '(docs/operations/upgrading.md). The version is that of the node’s Holdfast. If ' +
    'the cluster has shards, each is shown.',
  arguments: [],
  options: [
    toggle(
      'require-healthy',
      'exit with 1 if any member is missing, follows no leader, cannot reach another, cannot ' +
        'keep up, is low on disk space or has an expired certificate, ' +
        'or if shards have differed for 10 s',
    ),
    ...CLUSTER_OPTIONS,
  ],
  examples: [
    { args: 'status', description: 'a table of the local cluster' },
    { args: 'status --json --timeout 1s', description: 'for a script' },
    { args: 'status --require-healthy', description: 'before the next node is restarted' },
  ],
  run,
};
