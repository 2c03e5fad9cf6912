/**
 * A backup directory: BACKUP.json plus a snapshot's MANIFEST and chunks, and KEYS if they are
 * encrypted. A backup is verified by restoring it as a starting node would, and comparing the
 * digest.
 *
 * In a mount point, a backup is complete once its BACKUP.json has appeared.
 */

import fs from 'node:fs';
import path from 'node:path';
import { hexOf } from '../../collections/bytes.js';
import type { LockMachine } from '../../core/locks/lock-machine.js';
import { bytesOfChunks, type SnapshotManifest } from '../../wire/disk/snapshot-manifest.js';
import type { OptionalKeys } from '../encryption/cipher.js';
import { KEYS_FILE, readKeysFile } from '../encryption/keys-file.js';
import type { MasterKeys } from '../encryption/master-key.js';
import type { OnProgress } from '../progress.js';
import { FileTooLarge, readSmallFile } from '../small-file.js';
import { loadSnapshot } from '../snapshots/restore.js';
import {
  chunkFile,
  MANIFEST_FILE,
  readChunk,
  readManifest,
  writeDurably,
} from '../snapshots/snapshot-files.js';
import { syncDirectory } from '../sync-directory.js';
import { BACKUP_FILE, type BackupRecord, decodeBackup, encodeBackup } from './backup-record.js';

export interface BackupFault {
  /** The damaged file, or the directory if the files are intact but inconsistent. */
  readonly file: string;
  readonly found: string;
}

export interface BackupReport {
  /** Null where it cannot be read. */
  readonly record: BackupRecord | null;
  /** The restored state; null if there is a fault. */
  readonly machine: LockMachine | null;
  readonly faults: readonly BackupFault[];
  /** The names of other files in the directory, such as `.DS_Store`. Nothing reads them. */
  readonly ignored: readonly string[];
  /** Its format, where that is newer than this build knows; else 0. */
  readonly newerFormat: number;
}

/** True if `directory` looks like a backup, intact or not. */
export function isBackup(directory: string): boolean {
  return fs.existsSync(path.join(directory, BACKUP_FILE));
}

/** Makes the record, and every name in `directory`, durable. */
export function writeBackupRecord(directory: string, record: BackupRecord): void {
  writeDurably(path.join(directory, BACKUP_FILE), Buffer.from(encodeBackup(record)));
  syncDirectory(directory);
}

/** The fields of a backup record that come from the manifest. */
export function stateOfManifest(manifest: SnapshotManifest) {
  const { clusterId, index, term, revision, stampMs, digest, chunks } = manifest;
  return {
    clusterId: hexOf(clusterId),
    index,
    term,
    revision,
    clusterTimeMs: stampMs,
    digest,
    chunks: chunks.length,
    bytes: bytesOfChunks(manifest),
  };
}

/** The directory's BACKUP.json, or what is wrong with it. Throws system errors. */
export function readBackupFile(directory: string): ReturnType<typeof decodeBackup> {
  try {
    return decodeBackup(readSmallFile(path.join(directory, BACKUP_FILE)).toString());
  } catch (error) {
    if (error instanceof FileTooLarge) return { found: `is ${error.message}` };
    throw error;
  }
}

/**
 * Reads and restores the whole backup. Throws system errors, and LogError KEY_MISSING or KEY_WRONG.
 */
export function checkBackup(
  directory: string,
  masterKeys: MasterKeys | null = null,
  onProgress?: OnProgress,
): BackupReport {
  const faults: BackupFault[] = [];
  const fault = (file: string, found: string): void => {
    faults.push({ file: path.join(directory, file), found });
  };
  const text = readBackupFile(directory);
  if ('newer' in text) {
    fault(BACKUP_FILE, `has format ${text.newer}`);
    return { record: null, machine: null, faults, ignored: [], newerFormat: text.newer };
  }
  const record = 'found' in text ? null : text;
  if ('found' in text) fault(BACKUP_FILE, text.found);
  const isPlain = record !== null && record.keyFingerprint === undefined;
  const found = isPlain ? null : readKeysFile(directory, masterKeys);
  if (typeof found === 'string' || (found === null && record?.keyFingerprint !== undefined)) {
    fault(KEYS_FILE, found ?? 'is missing');
    return { record, machine: null, faults, ignored: [], newerFormat: 0 };
  }
  const keys = found?.keys;
  const manifest = readManifest(directory);
  if (typeof manifest === 'string') fault(MANIFEST_FILE, manifest.replace('the manifest ', ''));
  else checkChunks(directory, manifest, keys, fault, onProgress);
  let machine: LockMachine | null = null;
  if (faults.length === 0 && record !== null && typeof manifest !== 'string') {
    checkAgreement(record, manifest, fault);
    const restored = loadSnapshot(directory, manifest, keys, onProgress);
    if (typeof restored === 'string') fault('', `the state ${restored}`);
    else machine = restored;
  }
  if (faults.length > 0) machine = null;
  const ignored = typeof manifest === 'string' ? [] : otherFiles(directory, manifest, keys);
  return { record, machine, faults, ignored, newerFormat: 0 };
}

function otherFiles(directory: string, manifest: SnapshotManifest, keys: OptionalKeys): string[] {
  const chunks = manifest.chunks.map((_chunk, position) => chunkFile('', position));
  const own = new Set([BACKUP_FILE, MANIFEST_FILE, ...(keys ? [KEYS_FILE] : []), ...chunks]);
  return fs.readdirSync(directory).filter((name) => !own.has(name));
}

type ReportFault = (file: string, found: string) => void;

function checkChunks(
  directory: string,
  manifest: SnapshotManifest,
  keys: OptionalKeys,
  fault: ReportFault,
  onProgress: OnProgress,
): void {
  const total = bytesOfChunks(manifest);
  let done = 0;
  for (let position = 0; position < manifest.chunks.length; position += 1) {
    const name = path.basename(chunkFile(directory, position));
    const chunk = readChunk(directory, manifest, position, keys);
    if (typeof chunk === 'string') fault(name, chunk.replace(`${name} `, ''));
    done += manifest.chunks[position]?.bytes ?? 0;
    onProgress?.({ step: 'checking the backup', unit: 'bytes', done, total });
  }
}

/** Intact files may still come from two different backups. */
function checkAgreement(
  record: BackupRecord,
  manifest: SnapshotManifest,
  fault: ReportFault,
): void {
  for (const [name, value] of Object.entries(stateOfManifest(manifest))) {
    const own = record[name as keyof BackupRecord];
    if (own === value) continue;
    fault(BACKUP_FILE, `says ${name} ${own}, ${MANIFEST_FILE} has ${value}`);
  }
}
