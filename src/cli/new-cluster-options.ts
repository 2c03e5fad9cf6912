/** The options and output that `restore` and `unsafe-recover` share. */

import { BASE_PORT_DEFAULT, localNodes } from '../ops/local-cluster/layout.js';
import type { NewCluster } from '../ops/recovery/new-cluster.js';
import type { CommandInput, OptionSpec } from '../ops/terminal/command.js';
import { formatDuration, parseDuration } from '../ops/terminal/duration.js';
import { anyText, DIR, optional, TIME, toggle } from '../ops/terminal/flag-rows.js';
import { parseWhole } from '../ops/terminal/flag-values.js';
import { OptionError } from '../ops/terminal/option-error.js';
import type { MemberAddress } from '../server/serve-options.js';
import type { BackupMember } from '../storage/backup/backup-record.js';
import { formatEndpoint } from '../wire/client/transport.js';
import { parseMembers } from './serve/node-addresses.js';

const GRACE_MS_MAX = 24 * 3_600_000;
/** The reason must fit into one audit event, together with the text that the command adds. */
const REASON_BYTES_MAX = 512;
const MINIMUM_HOLDS = 'minimum holds are not kept, so a job that relies on one may run again';

export const NEW_CLUSTER_OPTIONS: readonly OptionSpec[] = [
  optional(
    'to',
    DIR,
    'the directory that will hold node-ID for each member; it must be absent or empty',
  ),
  optional(
    'peers',
    anyText('ID=HOST:PORT,…'),
    'peer address of every member of the new cluster',
    'the five nodes of the local cluster, on loopback',
  ),
  optional(
    'clients',
    anyText('ID=HOST:PORT,…'),
    'client address of every member, as clients reach it',
    'the hosts of --peers, and their ports - 200',
  ),
  optional(
    'grace',
    TIME,
    'how long the new cluster grants no locks, at most 24h',
    'the largest TTL plus lock delay in the state',
  ),
  optional(
    'revision-floor',
    anyText('N'),
    'a lower bound: every new token is larger than this',
    '0',
  ),
  toggle('reuse-addresses', 'allow addresses that another shard had, and has left for good'),
];

export interface NewClusterOptions {
  readonly to: string;
  readonly members: readonly MemberAddress[];
  /** Null means the largest TTL in the restored state. */
  readonly graceMs: number | null;
  readonly revisionFloor: number;
  readonly reason: string;
  readonly reusesAddresses: boolean;
}

function readMembers(input: CommandInput): readonly MemberAddress[] {
  const [peersText, clientsText] = [input.text('peers'), input.text('clients')];
  if (peersText === undefined && clientsText === undefined) {
    return localNodes('', BASE_PORT_DEFAULT);
  }
  if (peersText === undefined) throw new OptionError('--peers', 'is required with --clients');
  return parseMembers(peersText, clientsText);
}

/** Warns if the lack of --peers turns the members of another cluster into the local cluster. */
export function warnOfLocalDefault(input: CommandInput, before: readonly BackupMember[]): void {
  if (input.text('peers') !== undefined) return;
  const listOf = (port: 'peer' | 'client'): string =>
    before.map((member) => `${member.nodeId}=${member[port]}`).join(',');
  const local = readMembers(input).map(({ nodeId, peer }) => `${nodeId}=${formatEndpoint(peer)}`);
  if (listOf('peer') === local.join(',')) return;
  input.output.note(
    `warning: without --peers, the new cluster is the local one: ${local.length} nodes on ` +
      `loopback. The old cluster had ${before.length}. To keep its members, run this again with ` +
      `an empty --to and with --peers ${listOf('peer')} --clients ${listOf('client')}`,
  );
}

/** Null without --grace. Throws OptionError. */
export function readGrace(input: CommandInput): number | null {
  const grace = input.text('grace');
  const graceMs = grace === undefined ? null : parseDuration('--grace', grace);
  if (graceMs !== null && graceMs > GRACE_MS_MAX) {
    throw new OptionError('--grace', `give at most 24h, not '${grace}'`);
  }
  return graceMs;
}

/** Throws OptionError. */
export function readNewCluster(input: CommandInput): NewClusterOptions {
  const to = input.text('to');
  if (to === undefined || to === '') throw new OptionError('--to', 'is required');
  const graceMs = readGrace(input);
  const floor = input.text('revision-floor') ?? '0';
  const revisionFloor = parseWhole('--revision-floor', floor, 0, Number.MAX_SAFE_INTEGER);
  const reason = input.text('reason') ?? '';
  if (Buffer.byteLength(reason) > REASON_BYTES_MAX) {
    throw new OptionError('--reason', `give at most ${REASON_BYTES_MAX} bytes`);
  }
  const reusesAddresses = input.flag('reuse-addresses');
  return { to, members: readMembers(input), graceMs, revisionFloor, reason, reusesAddresses };
}

export function newClusterJson(cluster: NewCluster): Record<string, unknown> {
  return {
    cluster_id: cluster.clusterId,
    index: cluster.index,
    revision_before: cluster.revisionBefore,
    revision: cluster.revision,
    grace_ms: cluster.graceMs,
    digest: cluster.digest,
    folders: cluster.directories,
    warnings: cluster.warnings,
    notes: [MINIMUM_HOLDS],
    shard: cluster.shard,
  };
}

export function newClusterLines(cluster: NewCluster): string[] {
  const { clusterId, index, revisionBefore, revision, graceMs, directories, shard } = cluster;
  const moment = shard ? 'rejoin, or longer if another shard has longer leases' : 'start';
  return [
    ...(shard ? [`shard      ${shard}`] : []),
    `cluster    ${clusterId}, a new one, at index ${index}`,
    `tokens     above ${revision}; the restored state had ${revisionBefore}`,
    '           a column that stores them needs 64 bits, such as bigint',
    `grace      nothing is granted for ${formatDuration(graceMs)} after the ${moment}`,
    `           ${MINIMUM_HOLDS}`,
    ...directories.map((directory) => `folder     ${directory}`),
    ...cluster.warnings.map((warning) => `warning    ${warning}`),
    'Move each folder to its node, do not copy it, and start the nodes without --bootstrap.',
    ...(shard
      ? [`Then run holdfast shard rejoin: until then, the shard ${shard} owns nothing.`]
      : []),
    `Nodes of the old ${shard ? `shard ${shard}` : 'cluster'} must never run again: what they ` +
      'grant is not known here.',
  ];
}
