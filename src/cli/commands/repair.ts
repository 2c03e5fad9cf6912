/**
 * `holdfast repair`: repairs a damaged data directory, from another node's snapshot if needed. It
 * refuses a damaged identity, because a node that has forgotten its vote must not rejoin.
 */

import { setTimeout as delay } from 'node:timers/promises';
import { ClusterPin } from '../../client/connection/cluster-pin.js';
import { ErrorCode, HoldfastError } from '../../client/errors.js';
import { messageOf } from '../../collections/error-message.js';
import { CredentialsRefused, NO_CREDENTIALS } from '../../net/peers/node-socket.js';
import { readClusterOptions } from '../../ops/cluster/cluster-options.js';
import { peerCredentialsOf } from '../../ops/cluster/credentials.js';
import { readLeaderBound } from '../../ops/recovery/leader-bound.js';
import type { RepairKeys, RepairTask } from '../../ops/recovery/repair.js';
import {
  CLUSTER_OPTIONS,
  type CommandInput,
  type CommandSpec,
} from '../../ops/terminal/command.js';
import { CliError, ExitCode } from '../../ops/terminal/exit-codes.js';
import { anyText, DIR, defaulted, optional, TIME } from '../../ops/terminal/flag-rows.js';
import { parseEndpoint, parseMemberList } from '../../ops/terminal/flag-values.js';
import { OptionError } from '../../ops/terminal/option-error.js';
import { demandClosed } from '../../ops/verify/closed-directory.js';
import type { StateRecord } from '../../storage/log/state-record.js';
import { hideNewFiles } from '../../storage/private-files.js';
import type { DirectoryReport } from '../../storage/scrub/directory-check.js';
import { hexOf } from '../../views/event-json.js';
import { formatDuration } from '../../views/format.js';
import type { Endpoint } from '../../wire/client/transport.js';
import type { BootstrapRecord } from '../../wire/disk/bootstrap-record.js';
import { isSameBytes } from '../../wire/disk/membership-record.js';
import type { SnapshotManifest } from '../../wire/disk/snapshot-manifest.js';
import { ENCRYPTION_FLAGS, readKeyFlags } from '../encryption-flags.js';

const WAIT = defaulted('wait', TIME, '10m', 'how long to wait for a snapshot that is new enough');
const ROUND_MS = 500;

/** Peer addresses of the other members, from --peers or else from `record`. */
function peersOf(
  input: CommandInput,
  { nodeId }: StateRecord,
  record: BootstrapRecord,
): Map<number, Endpoint> {
  const text = input.text('peers');
  const named = text === undefined ? new Map() : parseMemberList('--peers', text);
  const members = record.members.map(({ nodeId: id, peer }): [number, Endpoint] => {
    return [id, parseEndpoint('--peers', peer)];
  });
  const peers = new Map([...members, ...named]);
  peers.delete(nodeId);
  return peers;
}

/** Refreshes the membership, which may have changed. Throws if this node has been removed. */
async function refreshMembers(input: CommandInput, task: RepairTask): Promise<RepairTask> {
  const { newestRecord } = await import('../../server/bootstrap/current-members.js');
  const { PeerBootstrap } = await import('../../server/bootstrap/bootstrap-peers.js');
  const { state, dataDirectory } = task;
  const { nodeId, diskId } = state;
  const peers = peersOf(input, state, task.bootstrapRecord);
  const asker = new PeerBootstrap(() => task.credentials ?? NO_CREDENTIALS);
  const bootstrapRecord = await newestRecord(task.bootstrapRecord, peers, asker);
  if (bootstrapRecord === task.bootstrapRecord) return task;
  const isMember = bootstrapRecord.members.some((member) => {
    return member.nodeId === nodeId && isSameBytes(member.diskId, diskId);
  });
  if (!isMember) throw beyondRepair(dataDirectory, 'the cluster has removed this node');
  return { ...task, bootstrapRecord };
}

interface Fetched {
  readonly nodeId: number;
  readonly manifest: SnapshotManifest;
}

/** Polls the members in turn until one has a snapshot that is new enough. */
async function fetchAny(input: CommandInput, asked: RepairTask): Promise<Fetched> {
  const { fetchFrom } = await import('../../ops/recovery/repair.js');
  const { fromFirstAnswering } = await import('../../ops/recovery/silent-peers.js');
  const waitMs = WAIT.read(input);
  const untilMs = performance.now() + waitMs;
  let hasWarned = false;
  for (let task = asked; ; ) {
    task.onProgress?.({ step: 'waiting for a snapshot' });
    task = await refreshMembers(input, task);
    const reasons: string[] = [];
    let refusals = 0;
    const known = [...peersOf(input, task.state, task.bootstrapRecord)];
    const peers = known.map(([nodeId, address]) => ({ ...address, nodeId }));
    for (const peer of await fromFirstAnswering(peers, task.credentials)) {
      const { nodeId } = peer;
      try {
        return { nodeId, manifest: await fetchFrom(task, peer) };
      } catch (error) {
        if (error instanceof CredentialsRefused) refusals += 1;
        reasons.push(`node ${nodeId}: ${messageOf(error)}`);
      }
    }
    const text = reasons.join('; ');
    if (refusals > 0 && refusals === reasons.length)
      throw new HoldfastError(ErrorCode.Forbidden, { message: text });
    if (performance.now() >= untilMs) {
      const waited = `within ${formatDuration(waitMs)} no member gave a snapshot`;
      const way = 'Nodes take one every --snapshot-entries entries: lower that on one, or wait.';
      const what = `of index ${task.leastIndex} or later`;
      throw new CliError('NO_SNAPSHOT', `${waited} ${what}: ${text}. ${way}`);
    }
    if (!hasWarned)
      input.output.note(`waiting for a snapshot of index ${task.leastIndex}: ${text}`);
    hasWarned = true;
    await delay(ROUND_MS);
  }
}

async function fromSnapshot(
  input: CommandInput,
  directory: string,
  report: DirectoryReport,
  { keys, replacement }: RepairKeys,
): Promise<number> {
  const { state, bootstrapRecord } = report.identity;
  if (state === null || bootstrapRecord === null)
    throw beyondRepair(directory, 'it has no bootstrap record');
  // The directory is locked by now, so this node cannot acknowledge anything above this bound.
  const cluster = new ClusterPin(hexOf(bootstrapRecord.clusterId));
  const options = readClusterOptions(input);
  const bound = await readLeaderBound({ ...options, cluster });
  const leastIndex = Math.max(bound, report.log.last);
  const credentials = await peerCredentialsOf(options.credentials);
  const { onProgress } = input.output;
  const task = { dataDirectory: directory, state, bootstrapRecord, leastIndex, keys, credentials };
  const { nodeId, manifest } = await fetchAny(input, { ...task, onProgress });
  const { adoptSnapshot } = await import('../../ops/recovery/repair.js');
  const aside = adoptSnapshot(directory, manifest, replacement);
  const { index } = manifest;
  input.output.result(
    { folder: directory, repaired: 'snapshot', from_node: nodeId, index, aside },
    [
      `the folder has the snapshot of index ${index}, from node ${nodeId}: start the node`,
      `the old files are in ${aside}: delete them when the node has caught up`,
    ],
  );
  return ExitCode.Ok;
}

function beyondRepair(directory: string, found: string): CliError {
  const message =
    `Leave the node of ${directory} stopped: ${found}. A node that does not know for whom it ` +
    'voted, ' +
    'or is no member, must not come back as the same: put a new one in its place, holdfast ' +
    'member replace.';
  return new CliError('BEYOND_REPAIR', message, { folder: directory });
}

async function repairLocked(
  input: CommandInput,
  directory: string,
  keys: RepairKeys,
): Promise<number> {
  const { checkDirectory } = await import('../../storage/scrub/directory-check.js');
  const report = checkDirectory(directory, {
    keys: keys.keys,
    onProgress: input.output.onProgress,
  });
  const kinds = new Set(report.faults.map(({ kind }) => kind));
  const identity = report.faults.find(({ kind }) => kind === 'identity');
  if (identity !== undefined) throw beyondRepair(directory, identity.found);
  if (keys.replacement !== null) return fromSnapshot(input, directory, report, keys);
  if (kinds.size === 0) {
    input.output.result({ folder: directory, repaired: null }, ['nothing to repair: no fault']);
    return ExitCode.Ok;
  }
  if (kinds.size > 1 || !kinds.has('history')) return fromSnapshot(input, directory, report, keys);
  const { setHistoryAside } = await import('../../ops/recovery/repair.js');
  const aside = setHistoryAside(directory);
  input.output.result({ folder: directory, repaired: 'history', aside }, [
    `the audit stream of this node begins with its newest snapshot: start the node`,
    `the old files are in ${aside}: delete them when you no longer need them`,
  ]);
  return ExitCode.Ok;
}

async function run(input: CommandInput): Promise<number> {
  const directory = input.text('folder');
  if (directory === undefined || directory === '') throw new OptionError('--folder', 'is required');
  await demandClosed(directory);
  const { readRepairKeys } = await import('../../ops/recovery/repair.js');
  const masterKeys = await readKeyFlags(input);
  // Even taking the lock writes, and a wrong key must change nothing.
  readRepairKeys(directory, masterKeys);
  const { DirectoryLock } = await import('../../storage/log/directory-lock.js');
  hideNewFiles();
  const lock = await DirectoryLock.take(directory);
  try {
    return await repairLocked(input, directory, readRepairKeys(directory, masterKeys));
  } finally {
    await lock.release();
  }
}

export const repairCommand: CommandSpec = {
  path: ['repair'],
  scope: 'one',
  summary: 'repair a stopped node’s data directory from another node',
  details:
    'Checks the data directory as `verify --folder` does. If the log or a snapshot is ' +
    'damaged, it installs another node’s snapshot that covers everything this node may have ' +
    'acknowledged, with an empty log; the node then catches up. If only the history is ' +
    'damaged, it moves the history aside. The term, vote and disk id are kept, and a ' +
    'directory in which they are damaged is refused. Nothing is deleted: the old files are ' +
    'moved to `damaged-1` inside the directory. An encrypted directory needs its key. ' +
    'Run it as the node’s user or as root; root leaves all files to the directory’s owner.',
  arguments: [],
  options: [
    optional('folder', DIR, 'the data directory'),
    WAIT,
    optional(
      'peers',
      anyText('ID=HOST:PORT,…'),
      'peer addresses of members, if those in the data directory do not answer',
    ),
    ...ENCRYPTION_FLAGS,
    ...CLUSTER_OPTIONS,
  ],
  examples: [
    {
      args: 'repair --folder .holdfast/node-3',
      description: 'node 3 of the local cluster, stopped',
    },
  ],
  run,
};
