/** Validates a backup and creates the data directories of a new cluster from it. */

import { hostname, userInfo } from 'node:os';
import type { LockMachine } from '../../core/locks/lock-machine.js';
import type { RestoredLayout } from '../../core/locks/snapshot/restored-state.js';
import { type Layout, liveShards, shardNumbered } from '../../schema/shards/layout.js';
import { checkBackup, isBackup } from '../../storage/backup/backup-directory.js';
import { BACKUP_FORMAT, type BackupRecord } from '../../storage/backup/backup-record.js';
import type { MasterKeys } from '../../storage/encryption/master-key.js';
import type { OnProgress } from '../../storage/progress.js';
import { namedShard } from '../shards/refusal.js';
import { OptionError } from '../terminal/option-error.js';
import { backupFor, recordsBeside } from './backup-set.js';
import { lineageOf, type NewCluster, writeNewCluster } from './new-cluster.js';
import { type OldCluster, type ReplacingPlan, replacedIds } from './old-cluster.js';
import { RestoreRefused } from './restore-refused.js';
import { demandFreeAddresses, type Placement } from './taken-addresses.js';
import { demandEmpty } from './whole-directory.js';

export interface RestorePlan extends ReplacingPlan {
  /** The backup directory, which may be a backup of all shards. */
  readonly from: string;
  /** The directory to create. */
  readonly to: string;
  readonly revisionFloor: number;
  /** The shortest grace period, even if the operator trusts the estimate; null for none. */
  readonly graceMs: number | null;
  /** The operator's reason; '' for none. */
  readonly reason: string;
  /** Any of these opens the backup, and the current one encrypts the new directories. */
  readonly masterKeys?: MasterKeys | null;
  readonly onProgress?: OnProgress;
  /** The name of the shard to create, and a layout that has it. By default, the backup's own. */
  readonly shard?: string | undefined;
  readonly layout?: Layout | undefined;
  /** True: the members may have addresses that the layout gives to other shards. */
  readonly reusesAddresses?: boolean;
}

function placementOf({ shard, layout }: RestorePlan, saved: Layout): RestoredLayout | undefined {
  if (shard === undefined) return undefined;
  const { shards, tables } = layout ?? saved;
  if (shards.length > 0)
    return { shards, tables, self: namedShard({ shards }, '--shard', shard).number };
  throw new OptionError(
    '--shard',
    'the backup knows no shards; name a running one with --layout-from',
  );
}

/** The cluster that the restore replaces. A backup from another shard leaves that one running. */
function oldClusterOf(machine: LockMachine, place: Placement, records: BackupRecord[]): OldCluster {
  const listed = shardNumbered(place, place.self)?.cluster_id ?? [];
  const own = place.self === machine.shards.self ? lineageOf(machine) : [];
  const ids = [...new Set([listed, own].flat())];
  const saved = records.filter(({ clusterId }) => ids.includes(clusterId));
  return { ids, peers: saved.flatMap(({ members }) => members.map(({ peer }) => peer)) };
}

/** `user@host` of this process, for the audit stream. */
export function operatorName(): string {
  try {
    return `${userInfo().username}@${hostname()}`;
  } catch {
    return `user ${process.getuid?.() ?? '?'}@${hostname()}`; // The user has no name.
  }
}

/** The reason recorded in the audit stream's first event. */
export function reasonOf(what: string, reason: string): string {
  return `${what}, by ${operatorName()}${reason === '' ? '' : `: ${reason}`}`;
}

/**
 * Resolves when the data directories are complete and verified. Rejects with OptionError, or with
 * RestoreRefused FOLDER_NOT_EMPTY, BACKUP_DAMAGED, BACKUP_NEWER or OLD_CLUSTER_RUNS, or with
 * LogError KEY_MISSING or KEY_WRONG.
 */
export async function restoreBackup(
  plan: RestorePlan,
): Promise<{ readonly record: BackupRecord; readonly cluster: NewCluster }> {
  const { to, members, revisionFloor, graceMs, masterKeys, onProgress } = plan;
  const from = backupFor(plan.from, plan.shard);
  if (!isBackup(from))
    throw new OptionError('--from', `${from} is not a backup: BACKUP.json is missing`);
  demandEmpty('--to', to);
  const { record, machine, faults, newerFormat } = checkBackup(from, masterKeys, onProgress);
  if (newerFormat > 0) {
    const message =
      `Restore ${from} with the release that made it, or a newer one: it has format ` +
      `${newerFormat}, this build knows ${BACKUP_FORMAT}.`;
    throw new RestoreRefused('BACKUP_NEWER', message);
  }
  if (record === null || machine === null) {
    const [first] = faults;
    const message =
      `Take another backup: ${first?.file ?? from} ${first?.found ?? 'cannot be read'}. ` +
      '`holdfast verify --backup` names every fault.';
    throw new RestoreRefused('BACKUP_DAMAGED', message);
  }
  const { clusterId, index, term, revision, takenAt: savedAt } = record;
  const what = `from a backup of cluster ${clusterId} at index ${index}, revision ${revision}`;
  const reason = reasonOf(what, plan.reason);
  const placement = placementOf(plan, machine.shards);
  const place = placement ?? machine.shards;
  const names = liveShards(place).map(({ name }) => name);
  const records = [record, ...recordsBeside(from, names)];
  if (!plan.reusesAddresses) await demandFreeAddresses(members, place, records);
  const replaces = await replacedIds(oldClusterOf(machine, place, records), plan);
  const rest = { placement, machine, term, savedAt, revisionFloor, graceMs, reason, masterKeys };
  return {
    record,
    cluster: await writeNewCluster({
      directory: to,
      members,
      replaces,
      onProgress,
      ...rest,
    }),
  };
}
