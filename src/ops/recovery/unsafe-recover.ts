/**
 * Creates a new cluster from the surviving data directories after a majority is permanently lost.
 *
 * It takes the most up-to-date log (Raft §5.4.1) and changes none of the directories. It refuses
 * directories that are in use, damaged, from different clusters, or enough for a majority.
 */

import fs from 'node:fs';
import { hexOf } from '../../collections/bytes.js';
import { MS_PER_S } from '../../collections/units.js';
import type { LockMachine } from '../../core/locks/lock-machine.js';
import type { MembersReading } from '../../core/locks/machine-state.js';
import type { BackupMember } from '../../storage/backup/backup-record.js';
import { unlockDirectory } from '../../storage/encryption/directory-keys.js';
import type { MasterKeys } from '../../storage/encryption/master-key.js';
import { DirectoryLock } from '../../storage/log/directory-lock.js';
import { dataFile } from '../../storage/log/environment.js';
import type { OnProgress } from '../../storage/progress.js';
import { checkDirectory, type DirectoryReport } from '../../storage/scrub/directory-check.js';
import { FaultKind } from '../../storage/scrub/fault.js';
import { listLog, logDirectory } from '../../storage/scrub/paths.js';
import { tailPath } from '../../storage/tail/tail-file.js';
import { majoritySize } from '../../views/tolerance.js';
import type { BootstrapRecord } from '../../wire/disk/bootstrap-record.js';
import { decodeMembers } from '../../wire/disk/membership-record.js';
import { OptionError } from '../terminal/option-error.js';
import { lineageOf, type NewCluster, writeNewCluster } from './new-cluster.js';
import { type ReplacingPlan, replacedIds } from './old-cluster.js';
import { reasonOf } from './restore.js';
import { RestoreRefused } from './restore-refused.js';
import { demandFreeAddresses } from './taken-addresses.js';
import { demandEmpty } from './whole-directory.js';

export interface RecoverPlan extends ReplacingPlan {
  /** The data directories of the surviving nodes. */
  readonly directories: readonly string[];
  readonly to: string;
  readonly revisionFloor: number;
  readonly graceMs: number | null;
  readonly reason: string;
  /** True: the members may have addresses that the layout gives to other shards. */
  readonly reusesAddresses?: boolean;
  /** Any of these opens a survivor, and the current one encrypts the new directories. */
  readonly masterKeys?: MasterKeys | null;
  /** Called before anything is written. It can throw to cancel the recovery. */
  readonly onSurvey: (survey: Survey) => void;
  readonly onProgress?: OnProgress;
}

/** A surviving data directory and the end of its log. */
export interface Survivor {
  readonly directory: string;
  readonly nodeId: number;
  readonly term: number;
  readonly index: number;
  /** Highest index that it knows to be committed. */
  readonly committedIndex: number;
}

export interface Survey {
  /** The old cluster's id. */
  readonly clusterId: string;
  readonly survivors: readonly Survivor[];
  readonly taken: Survivor;
  /** The revision of the chosen survivor's state. */
  readonly revision: number;
  /** Members of the old cluster whose data directories were not given. */
  readonly missing: readonly number[];
  /** The voters of the old cluster, with their addresses. */
  readonly voters: readonly BackupMember[];
}

interface Looked extends Survivor {
  readonly bootstrapRecord: BootstrapRecord;
  readonly machine: LockMachine;
}

function refuseDamaged(directory: string, sentence: string): RestoreRefused {
  const way = 'Leave it out, or look at it with `holdfast verify --folder`';
  return new RestoreRefused('FOLDER_DAMAGED', `${way}: ${directory} ${sentence}.`);
}

/** Extracts a survivor's state from its check. Damage to the history alone is tolerated. */
function lookAt(directory: string, report: DirectoryReport): Looked {
  const { identity, replay, faults, committedIndex } = report;
  const fault = faults.find(({ kind }) => kind !== FaultKind.History);
  if (fault !== undefined) {
    throw refuseDamaged(directory, `is damaged: ${fault.file} ${fault.found}`);
  }
  const { state, bootstrapRecord } = identity;
  if (state === null || bootstrapRecord === null)
    throw refuseDamaged(directory, 'was never bootstrapped');
  if (replay === null || replay.isCut || replay.end.index === 0) {
    throw refuseDamaged(directory, 'gives no state');
  }
  const { end, machine } = replay;
  const { nodeId } = state;
  return {
    directory,
    nodeId,
    term: end.term,
    index: end.index,
    committedIndex,
    bootstrapRecord,
    machine,
  };
}

/** Raft §5.4.1: the later last term, then the longer log. */
function isAhead(left: Survivor, right: Survivor): boolean {
  return left.term !== right.term ? left.term > right.term : left.index > right.index;
}

function votingMembers(
  bootstrapRecord: Pick<BootstrapRecord, 'members'>,
  reading: MembersReading | null,
): readonly BackupMember[] {
  const members = reading === null ? bootstrapRecord.members : decodeMembers(reading.record);
  if (typeof members === 'string') throw new Error(`a committed membership record ${members}`);
  return members.filter(({ isLearner }) => !isLearner);
}

/** The voters of the old cluster, according to the most up-to-date survivor. */
export function votersOf(
  bootstrapRecord: Pick<BootstrapRecord, 'members'>,
  reading: MembersReading | null,
): readonly number[] {
  return votingMembers(bootstrapRecord, reading).map(({ nodeId }) => nodeId);
}

function checkTogether(looked: readonly Looked[], taken: Looked): readonly number[] {
  const [first] = looked;
  const clusterId = hexOf(first!.bootstrapRecord.clusterId);
  const seen = new Map<number, string>();
  for (const { directory, nodeId, bootstrapRecord } of looked) {
    const other = hexOf(bootstrapRecord.clusterId);
    if (other !== clusterId) {
      const text = `${directory} is of cluster ${other}, ${first!.directory} of ${clusterId}`;
      throw new OptionError('--folder', `give folders of one cluster: ${text}`);
    }
    const twin = seen.get(nodeId);
    if (twin !== undefined) {
      throw new OptionError('--folder', `${twin} and ${directory} are both of node ${nodeId}`);
    }
    seen.set(nodeId, directory);
  }
  const voters = votersOf(taken.bootstrapRecord, taken.machine.members);
  const left = voters.filter((nodeId) => seen.has(nodeId)).length;
  if (left >= majoritySize(voters.length)) {
    const message =
      `Start these nodes instead: ${left} of ${voters.length} members are a ` +
      'majority, and nothing is lost.';
    throw new RestoreRefused('MAJORITY_SURVIVES', message);
  }
  return voters.filter((nodeId) => !seen.has(nodeId));
}

/**
 * Resolves when the new cluster's data directories are complete and verified. Rejects with LogError
 * FOLDER_LOCKED or those of unlockDirectory, OptionError, or RestoreRefused FOLDER_NOT_EMPTY,
 * FOLDER_DAMAGED, MAJORITY_SURVIVES or OLD_CLUSTER_RUNS.
 */
export async function recoverUnsafely(
  plan: RecoverPlan,
): Promise<{ readonly survey: Survey; readonly cluster: NewCluster }> {
  demandEmpty('--to', plan.to);
  // Even taking a lock writes, and a wrong key must change nothing.
  for (const directory of plan.directories) unlockDirectory(directory, plan.masterKeys ?? null);
  const locks: DirectoryLock[] = [];
  try {
    for (const directory of plan.directories) locks.push(await DirectoryLock.take(directory));
    return await recoverLocked(plan);
  } finally {
    for (const lock of locks) await lock.release();
  }
}

async function recoverLocked(plan: RecoverPlan) {
  const { directories, to, members, revisionFloor, graceMs, masterKeys = null, onProgress } = plan;
  let taken: Looked | null = null;
  const looked: Looked[] = [];
  for (const directory of directories) {
    const keys = unlockDirectory(directory, masterKeys)?.keys;
    const one = lookAt(fs.realpathSync(directory), checkDirectory(directory, { keys, onProgress }));
    looked.push(one);
    if (taken === null || isAhead(one, taken)) taken = one;
  }
  if (taken === null) throw new OptionError('--folder', 'is required');
  const missing = checkTogether(looked, taken);
  const clusterId = hexOf(taken.bootstrapRecord.clusterId);
  const { machine, term, nodeId, index } = taken;
  const { revision } = machine;
  const survivors = looked.map(survivorOf);
  const voters = votingMembers(taken.bootstrapRecord, machine.members);
  const survey = { clusterId, survivors, taken: survivorOf(taken), revision, missing, voters };
  if (!plan.reusesAddresses) await demandFreeAddresses(members, machine.shards);
  const peers = voters.map(({ peer }) => peer);
  const replaces = await replacedIds({ ids: lineageOf(machine), peers }, plan);
  plan.onSurvey(survey);
  const what =
    `unsafely from node ${nodeId} of cluster ${clusterId} at index ${index}, revision ` +
    `${revision}; nodes ${missing.join(', ')} are lost`;
  const reason = reasonOf(what, plan.reason);
  const savedAt = Math.max(...directories.map(lastWrittenAt));
  const rest = { machine, term, savedAt, revisionFloor, graceMs, reason, masterKeys };
  return {
    survey,
    cluster: await writeNewCluster({ directory: to, members, replaces, onProgress, ...rest }),
  };
}

/** When the log of a data directory was last written, in seconds since 1970. */
function lastWrittenAt(dataDirectory: string): number {
  const segments = listLog(dataDirectory).map(({ directory }) => dataFile(directory));
  const files = [...segments, tailPath(logDirectory(dataDirectory))];
  const times = files.map((file) => fs.statSync(file, { throwIfNoEntry: false })?.mtimeMs ?? 0);
  return Math.floor(Math.max(0, ...times) / MS_PER_S);
}

function survivorOf({ directory, nodeId, term, index, committedIndex }: Looked): Survivor {
  return { directory, nodeId, term, index, committedIndex };
}
