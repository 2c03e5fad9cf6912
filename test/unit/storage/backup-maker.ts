/** Writes a backup directory with the state of snapshot-maker.ts. */
import {
  stateOfManifest,
  writeBackupRecord,
} from '../../../src/storage/backup/backup-directory.js';
import type { BackupRecord } from '../../../src/storage/backup/backup-record.js';
import { SnapshotFiles } from '../../../src/storage/snapshots/snapshot-files.js';
import { CLUSTER_ID, machineWith } from './snapshots/snapshot-maker.js';

export const TAKEN_AT = 1_700_000_000;

/** Writes the backup of the state at `index` in term 3 into `directory`, in several chunks. */
export function makeBackup(directory: string, index: number): BackupRecord {
  const machine = machineWith(index);
  const files = new SnapshotFiles(directory);
  machine.writeSnapshot(5_000, (chunk) => files.add(chunk));
  const manifest = files.finish({
    clusterId: CLUSTER_ID,
    index,
    term: 3,
    stampMs: machine.now,
    revision: machine.revision,
    digest: machine.digest(),
  });
  const record = {
    ...stateOfManifest(manifest),
    nodeId: 2,
    members: [{ nodeId: 2, peer: '127.0.0.1:7602', client: '127.0.0.1:7402' }],
    version: '0.1.0',
    takenAt: TAKEN_AT,
  };
  writeBackupRecord(directory, record);
  return record;
}
