/** The options and output that `restore` and `unsafe-recover` share. */

import type { PeerCredentials } from '../net/peers/node-socket.js';
import { peerCredentialsOf, readCredentials } from '../ops/cluster/credentials.js';
import { BASE_PORT_DEFAULT, localNodes } from '../ops/local-cluster/layout.js';
import type { NewCluster } from '../ops/recovery/new-cluster.js';
import { type CommandInput, CREDENTIAL_OPTIONS, type OptionSpec } from '../ops/terminal/command.js';
import { parseDuration } from '../ops/terminal/duration.js';
import { anyText, DIR, optional, TIME, toggle } from '../ops/terminal/flag-rows.js';
import { parseWhole } from '../ops/terminal/flag-values.js';
import { OptionError } from '../ops/terminal/option-error.js';
import type { MemberAddress } from '../server/serve-options.js';
import type { BackupMember } from '../storage/backup/backup-record.js';
import { formatDuration } from '../views/format.js';
import { holdfastCommand } from '../views/shell-quote.js';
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
    'grant no locks for at least this long, even after admin open; at most 24h',
  ),
  optional(
    'revision-floor',
    anyText('N'),
    'a lower bound: every new token is larger than this',
    '0',
  ),
  toggle('reuse-addresses', 'allow addresses that another shard had, and has left for good'),
  toggle('copy', 'make a cluster for a rehearsal or for tests, beside the old one that still runs'),
  ...CREDENTIAL_OPTIONS,
];

export interface NewClusterOptions {
  readonly to: string;
  readonly members: readonly MemberAddress[];
  readonly graceMs: number | null;
  readonly revisionFloor: number;
  readonly reason: string;
  readonly reusesAddresses: boolean;
  readonly isCopy: boolean;
  readonly credentials: PeerCredentials;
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

/** Rejects with OptionError. */
export async function readNewCluster(input: CommandInput): Promise<NewClusterOptions> {
  const to = input.text('to');
  if (to === undefined || to === '') throw new OptionError('--to', 'is required');
  const graceMs = readGrace(input);
  const floor = input.text('revision-floor') ?? '0';
  const revisionFloor = parseWhole('--revision-floor', floor, 0, Number.MAX_SAFE_INTEGER);
  const reason = input.text('reason') ?? '';
  if (Buffer.byteLength(reason) > REASON_BYTES_MAX) {
    throw new OptionError('--reason', `give at most ${REASON_BYTES_MAX} bytes`);
  }
  const flags = { reusesAddresses: input.flag('reuse-addresses'), isCopy: input.flag('copy') };
  const members = readMembers(input);
  const credentials = await peerCredentialsOf(readCredentials(input));
  return { to, members, graceMs, revisionFloor, reason, credentials, ...flags };
}

/** A shard's rejoin needs the operator's own credentials and endpoints, for the other shards. */
function nextCommand({ shard, tokenFile }: NewCluster, { members }: NewClusterOptions): string {
  const addresses = members.map(({ client }) => formatEndpoint(client)).join();
  const token = tokenFile && { [shard ? 'join-token-file' : 'auth-token-file']: tokenFile };
  if (shard) return holdfastCommand('shard rejoin', null, { at: addresses, ...token });
  return holdfastCommand('admin open', null, { endpoints: addresses, ...token });
}

export function newClusterJson(
  cluster: NewCluster,
  options: NewClusterOptions,
): Record<string, unknown> {
  return {
    cluster_id: cluster.clusterId,
    index: cluster.index,
    revision_before: cluster.revisionBefore,
    revision: cluster.revision,
    grace_ms: cluster.graceMs,
    estimate_ms: cluster.estimateMs,
    token_file: cluster.tokenFile,
    next_command: nextCommand(cluster, options),
    digest: cluster.digest,
    folders: cluster.directories,
    warnings: cluster.warnings,
    notes: [MINIMUM_HOLDS],
    shard: cluster.shard,
  };
}

export function newClusterLines(cluster: NewCluster, options: NewClusterOptions): string[] {
  const { clusterId, index, revisionBefore, revision, graceMs, directories, shard } = cluster;
  const [wait, estimate] = [formatDuration(graceMs), formatDuration(cluster.estimateMs)];
  const access = 'access     no credential of the backup works until you confirm it';
  return [
    ...(shard ? [`shard      ${shard}, which owns nothing until it rejoins`] : []),
    `cluster    ${clusterId}, a new one, at index ${index}`,
    `tokens     above ${revision}; the restored state had ${revisionBefore}`,
    `grace      nothing is granted for ${wait} after the ${shard ? 'rejoin' : 'start'}`,
    `           you can shorten that to ${estimate}, unless a lease may last longer`,
    `           ${MINIMUM_HOLDS}`,
    ...(cluster.tokenFile === null ? [] : [access]),
    ...directories.map((directory) => `folder     ${directory}`),
    ...cluster.warnings.map((warning) => `warning    ${warning}`),
    options.isCopy
      ? 'This is a copy: keep the clients and the guards of the old cluster away from it.'
      : `Nodes of the old ${shard ? `shard ${shard}` : 'cluster'} must never run again.`,
    'Move each folder to its node, do not copy it, and start the nodes. Then run:',
    `  ${nextCommand(cluster, options)}`,
  ];
}
