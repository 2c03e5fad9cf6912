/**
 * The `snapshots/` directory. A snapshot is renamed into place only when it is durable, and loses
 * its manifest first when it is deleted. So after any crash, a `snapshot-…` directory with a
 * manifest is complete.
 */
import fs from 'node:fs';
import path from 'node:path';
import type { SnapshotManifest } from '../../wire/disk/snapshot-manifest.js';
import type { OptionalKeys } from '../encryption/cipher.js';
import { writing } from '../failed-write.js';
import { ifThere } from '../if-exists.js';
import { syncFolder } from '../sync-folder.js';
import { findChunkDamage, readManifest } from './snapshot-files.js';

const PARENT = 'snapshots';
const DIGITS = 16;
const PATTERN = /^snapshot-(\d{16})$/;

function pathOf(dataFolder: string, kind: string, index: number): string {
  return path.join(dataFolder, PARENT, `${kind}-${String(index).padStart(DIGITS, '0')}`);
}

export function snapshotPath(dataFolder: string, index: number): string {
  return pathOf(dataFolder, 'snapshot', index);
}

/** Where this node makes a snapshot; deleted at the next start. */
export function draftPath(dataFolder: string, index: number): string {
  return pathOf(dataFolder, 'draft', index);
}

/** Where chunks of another node's snapshot are gathered; kept over a restart. */
export function incomingPath(dataFolder: string, index: number): string {
  return pathOf(dataFolder, 'incoming', index);
}

/** Indices of the folders named like snapshots, the newest first. */
export function listSnapshots(dataFolder: string): number[] {
  const parent = path.join(dataFolder, PARENT);
  const indices: number[] = [];
  for (const name of ifThere(() => fs.readdirSync(parent), [])) {
    const match = PATTERN.exec(name);
    if (match !== null) indices.push(Number(match[1]));
  }
  return indices.sort((left, right) => right - left);
}

/** Describes the damage to the snapshot in `folder`; null if it is intact. */
function faultOf(folder: string, keys: OptionalKeys): string | null {
  const manifest = readManifest(folder);
  return typeof manifest === 'string' ? manifest : findChunkDamage(folder, manifest, keys);
}

/**
 * Durably publishes the complete directory `from` as the snapshot at `index`. An intact snapshot of
 * that index is kept instead: it has the same state, and cannot be replaced atomically.
 */
export function publishSnapshot(
  dataFolder: string,
  from: string,
  index: number,
  keys?: OptionalKeys,
): void {
  const to = snapshotPath(dataFolder, index);
  if (fs.existsSync(to)) {
    if (faultOf(to, keys) === null) {
      removeSnapshot(from);
      return;
    }
    removeSnapshot(to);
  }
  fs.renameSync(from, to);
  syncFolder(path.dirname(to));
}

/** Deletes a snapshot, draft or download, its manifest first. Throws FailedWrite. */
export function removeSnapshot(folder: string): void {
  const manifest = path.join(folder, 'MANIFEST');
  writing(() => {
    if (fs.existsSync(manifest)) {
      fs.rmSync(manifest);
      syncFolder(folder);
    }
    fs.rmSync(folder, { recursive: true, force: true });
  });
}

/** Deletes the snapshots before `index`. */
export function removeOlder(dataFolder: string, index: number): void {
  for (const older of listSnapshots(dataFolder)) {
    if (older < index) removeSnapshot(snapshotPath(dataFolder, older));
  }
}

/** Deletes the partial downloads of snapshots other than `index`. */
export function removeOtherIncoming(dataFolder: string, index: number): void {
  const parent = path.join(dataFolder, PARENT);
  const kept = path.basename(incomingPath(dataFolder, index));
  for (const name of fs.readdirSync(parent)) {
    if (name.startsWith('incoming-') && name !== kept) removeSnapshot(path.join(parent, name));
  }
}

/**
 * At start: deletes drafts and half-deleted snapshots, and returns the manifest of the newest
 * intact snapshot, or null. Damaged ones are reported to `note` and left for inspection.
 */
export function openSnapshots(
  dataFolder: string,
  note: (text: string) => void,
  keys?: OptionalKeys,
): SnapshotManifest | null {
  const parent = path.join(dataFolder, PARENT);
  fs.mkdirSync(parent, { recursive: true });
  syncFolder(dataFolder);
  // A crash may have come between a rename and its sync. The snapshot must be durable before this
  // process drops log entries because of it.
  syncFolder(parent);
  for (const name of fs.readdirSync(parent)) {
    if (name.startsWith('draft-')) fs.rmSync(path.join(parent, name), { recursive: true });
  }
  for (const index of listSnapshots(dataFolder)) {
    const folder = snapshotPath(dataFolder, index);
    if (!fs.existsSync(path.join(folder, 'MANIFEST'))) {
      removeSnapshot(folder);
      continue;
    }
    const damage = faultOf(folder, keys);
    if (damage === null) return readManifest(folder) as SnapshotManifest;
    note(`damaged snapshot ${folder}: ${damage}`);
  }
  return null;
}
