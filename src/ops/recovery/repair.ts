/**
 * Repairs a stopped node's data directory from another member's snapshot (as in Raft §7).
 *
 * The node keeps its term, vote and disk id. The snapshot covers all that the node acknowledged,
 * because it includes everything that the leader had after the node stopped. Old files are moved
 * aside, not deleted. After a crash at any step, the node refuses to start and the repair can be
 * run again.
 */

import { X509Certificate } from 'node:crypto';
import fs from 'node:fs';
import path from 'node:path';
import { SEGMENT_BYTES_MAX } from '../../limits.js';
import type { NodeEndpoint, PeerCredentials } from '../../net/peers/node-socket.js';
import { fetchSnapshot } from '../../net/peers/snapshot-client.js';
import { nodeIdIn } from '../../net/tls/node-identity.js';
import { FEATURE_LEVEL_MAX } from '../../schema/commands.js';
import type { DataKeys, OptionalKeys } from '../../storage/encryption/cipher.js';
import { unlockDirectory } from '../../storage/encryption/directory-keys.js';
import {
  KEYS_FILE,
  withNewDataKey,
  wrapKeys,
  writeKeysFile,
} from '../../storage/encryption/keys-file.js';
import type { MasterKeys } from '../../storage/encryption/master-key.js';
import { historyDirectory } from '../../storage/history/history-directory.js';
import { LogError, LogErrorCode } from '../../storage/log/log-error.js';
import { createSegment } from '../../storage/log/segmented-log.js';
import type { StateRecord } from '../../storage/log/state-record.js';
import type { OnProgress } from '../../storage/progress.js';
import { logDirectory } from '../../storage/scrub/paths.js';
import { readIdentity } from '../../storage/scrub/state-check.js';
import { loadSnapshot } from '../../storage/snapshots/restore.js';
import {
  incomingPath,
  listSnapshots,
  publishSnapshot,
  removeSnapshot,
  snapshotPath,
} from '../../storage/snapshots/snapshot-directory.js';
import { syncDirectory } from '../../storage/sync-directory.js';
import { createTail } from '../../storage/tail/write-ahead-tail.js';
import type { BootstrapRecord } from '../../wire/disk/bootstrap-record.js';
import type { SnapshotManifest } from '../../wire/disk/snapshot-manifest.js';
import { storingNoPlainText } from '../../wire/peer/backup-hello.js';
import { PEER_VERSION } from '../../wire/peer/messages.js';

export interface RepairTask {
  readonly dataDirectory: string;
  /** The node's verified term, vote and identity. */
  readonly state: StateRecord;
  readonly bootstrapRecord: BootstrapRecord;
  /** The snapshot must be of this index or later. */
  readonly leastIndex: number;
  readonly credentials?: PeerCredentials;
  readonly keys?: OptionalKeys;
  readonly onProgress?: OnProgress;
}

export interface RepairKeys {
  /** Null for a plain directory. */
  readonly keys: DataKeys | null;
  /** The contents for KEYS if that is lost. The new data key reads none of the old files. */
  readonly replacement: string | null;
}

const ASIDE = 'damaged';

/** The keys to repair with. It only reads. Throws LogError KEY_MISSING or KEY_WRONG. */
export function readRepairKeys(dataDirectory: string, given: MasterKeys | null): RepairKeys {
  try {
    return { keys: unlockDirectory(dataDirectory, given)?.keys ?? null, replacement: null };
  } catch (error) {
    const isLost = error instanceof LogError && error.code === LogErrorCode.KeysDamaged;
    if (!isLost || given === null) throw error;
    const keys = withNewDataKey();
    return { keys, replacement: wrapKeys(keys, given.current) };
  }
}

/** Creates the first unused directory of damaged-1, damaged-2, …. */
function makeAside(dataDirectory: string): string {
  for (let number = 1; ; number += 1) {
    const directory = path.join(dataDirectory, `${ASIDE}-${number}`);
    if (fs.existsSync(directory)) continue;
    fs.mkdirSync(directory);
    syncDirectory(dataDirectory);
    return directory;
  }
}

function moveInto(aside: string, location: string): void {
  if (!fs.existsSync(location)) return;
  fs.renameSync(location, path.join(aside, path.basename(location)));
  syncDirectory(aside);
  syncDirectory(path.dirname(location));
}

/** Moves the history aside, which only the audit stream needs. Returns its new location. */
export function setHistoryAside(dataDirectory: string): string {
  const aside = makeAside(dataDirectory);
  moveInto(aside, historyDirectory(dataDirectory));
  return aside;
}

/** With TLS, only the node's own certificate can. Other callers fetch as a backup does. */
function canActAs(nodeId: number, credentials: PeerCredentials | undefined): boolean {
  if (!credentials?.tls) return true;
  const { cert } = credentials.tls;
  return cert !== undefined && nodeIdIn(new X509Certificate(cert).subjectAltName) === nodeId;
}

/**
 * Fetches one member's newest snapshot durably. Rejects with the reason, for example that it is
 * older than `leastIndex`. Chunks that were already fetched are kept for the next attempt.
 */
export async function fetchFrom(
  task: RepairTask,
  address: NodeEndpoint,
): Promise<SnapshotManifest> {
  const { dataDirectory, state, bootstrapRecord, leastIndex, keys, credentials, onProgress } = task;
  const { nodeId, diskId } = state;
  const { clusterId } = bootstrapRecord;
  const hello = {
    version: PEER_VERSION,
    featureLevel: FEATURE_LEVEL_MAX,
    nodeId,
    clusterId,
    diskId,
  };
  fs.mkdirSync(path.join(dataDirectory, 'snapshots'), { recursive: true });
  const isBackup = !canActAs(nodeId, credentials);
  const fetch = { dataDirectory, address, credentials, leastIndex, isBackup, keys, onProgress };
  const sent = isBackup && keys ? storingNoPlainText(hello) : hello;
  const { manifest } = await fetchSnapshot({ ...fetch, hello: sent });
  const location = incomingPath(dataDirectory, manifest.index);
  const machine = loadSnapshot(location, manifest, keys, onProgress);
  if (typeof machine !== 'string') return manifest;
  removeSnapshot(location);
  throw new Error(`its snapshot ${machine}`);
}

/** Installs the fetched snapshot with an empty log. Returns the location of the old files. */
export function adoptSnapshot(
  dataDirectory: string,
  { index }: SnapshotManifest,
  newKeysFile: string | null = null,
): string {
  const aside = makeAside(dataDirectory);
  if (newKeysFile !== null) {
    moveInto(aside, path.join(dataDirectory, KEYS_FILE));
    writeKeysFile(dataDirectory, newKeysFile);
  }
  for (const old of listSnapshots(dataDirectory)) moveInto(aside, snapshotPath(dataDirectory, old));
  publishSnapshot(dataDirectory, incomingPath(dataDirectory, index), index);
  moveInto(aside, historyDirectory(dataDirectory));
  // From here until the new segment exists, the node refuses to start because it has no log.
  moveInto(aside, logDirectory(dataDirectory));
  fs.mkdirSync(logDirectory(dataDirectory));
  syncDirectory(dataDirectory);
  const { state } = readIdentity(dataDirectory);
  if (state?.hasTail) createTail(logDirectory(dataDirectory), state.diskId);
  createSegment(logDirectory(dataDirectory), index + 1, SEGMENT_BYTES_MAX).close();
  return aside;
}
