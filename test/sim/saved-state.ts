/** Puts a lock machine's state on a simulated disk, as a backup or as the start of a cluster. */
import path from 'node:path';
import type { LockMachine } from '../../src/core/locks/lock-machine.js';
import { restoreStart } from '../../src/server/disk/start-state.js';
import { openDirectory } from '../../src/storage/log/group-commit.js';
import { StateStore } from '../../src/storage/log/state-store.js';
import { openSnapshots, snapshotPath } from '../../src/storage/snapshots/snapshot-directory.js';
import { SnapshotFiles } from '../../src/storage/snapshots/snapshot-files.js';
import { syncDirectory } from '../../src/storage/sync-directory.js';
import { SimDisk } from './sim-disk.js';

const CHUNK_BYTES = 10_000;
const TERM = 1;

function writeSnapshot(directory: string, machine: LockMachine, clusterId: Uint8Array): void {
  const { appliedIndex: index, now: stampMs, revision } = machine;
  const files = new SnapshotFiles(snapshotPath(directory, index), { index, keys: null });
  machine.writeSnapshot(CHUNK_BYTES, (chunk) => files.add(chunk));
  files.finish({ clusterId, index, term: TERM, stampMs, revision, digest: machine.digest() });
  syncDirectory(path.dirname(files.directory));
  syncDirectory(directory);
}

/** Prepares an empty disk, so that its node starts from `machine`. */
export function writeOrigin(
  { disk, nodeId }: { readonly disk: SimDisk; readonly nodeId: number },
  machine: LockMachine,
  clusterId: Uint8Array,
): void {
  const { directory, segmentBytesMax } = disk;
  const options = { directory, nodeId, segmentBytesMax, snapshot: null };
  const { log, state } = openDirectory(options, { onProgress: () => undefined });
  const { current } = state;
  log.close();
  state.close();
  StateStore.write(directory, { ...current, term: TERM });
  writeSnapshot(directory, machine, clusterId);
}

/** A copy that has been through a snapshot. `machine` must be between two entries. */
export function savedCopy(machine: LockMachine, clusterId: Uint8Array): LockMachine {
  const { directory: dataDirectory, media } = new SimDisk();
  writeSnapshot(dataDirectory, machine, clusterId);
  const snapshot = openSnapshots(dataDirectory, () => undefined);
  const from = { dataDirectory, snapshot, firstIndex: 1, hashSeeds: new Uint32Array(2) };
  const start = restoreStart(from, { info: () => undefined }, () => 0);
  media.forget();
  if (start === null) throw new Error('the snapshot does not read back');
  return start.machine;
}
