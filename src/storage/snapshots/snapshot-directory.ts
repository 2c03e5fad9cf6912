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
import { syncDirectory } from '../sync-directory.js';
import { findChunkDamage, readManifest } from './snapshot-files.js';

const PARENT = 'snapshots';
const DIGITS = 16;
const PATTERN = /^snapshot-(\d{16})$/;

function pathOf(dataDirectory: string, kind: string, index: number): string {
  return path.join(dataDirectory, PARENT, `${kind}-${String(index).padStart(DIGITS, '0')}`);
}

export function snapshotPath(dataDirectory: string, index: number): string {
  return pathOf(dataDirectory, 'snapshot', index);
}

/** Where this node makes a snapshot; deleted at the next start. */
export function draftPath(dataDirectory: string, index: number): string {
  return pathOf(dataDirectory, 'draft', index);
}

/** Where chunks of another node's snapshot are gathered; kept over a restart. */
export function incomingPath(dataDirectory: string, index: number): string {
  return pathOf(dataDirectory, 'incoming', index);
}

/** Indices of the directories named like snapshots, the newest first. */
export function listSnapshots(dataDirectory: string): number[] {
  const parent = path.join(dataDirectory, PARENT);
  const indices: number[] = [];
  for (const name of ifThere(() => fs.readdirSync(parent), [])) {
    const match = PATTERN.exec(name);
    if (match !== null) indices.push(Number(match[1]));
  }
  return indices.sort((left, right) => right - left);
}

/** Describes the damage to the snapshot in `directory`; null if it is intact. */
function faultOf(directory: string, keys: OptionalKeys): string | null {
  const manifest = readManifest(directory);
  return typeof manifest === 'string' ? manifest : findChunkDamage(directory, manifest, keys);
}

/**
 * Durably publishes the complete directory `from` as the snapshot at `index`. An intact snapshot of
 * that index is kept instead: it has the same state, and cannot be replaced atomically.
 */
export function publishSnapshot(
  dataDirectory: string,
  from: string,
  index: number,
  keys?: OptionalKeys,
): void {
  const to = snapshotPath(dataDirectory, index);
  if (fs.existsSync(to)) {
    if (faultOf(to, keys) === null) {
      removeSnapshot(from);
      return;
    }
    removeSnapshot(to);
  }
  fs.renameSync(from, to);
  syncDirectory(path.dirname(to));
}

/** Deletes a snapshot, draft or download, its manifest first. Throws FailedWrite. */
export function removeSnapshot(directory: string): void {
  const manifest = path.join(directory, 'MANIFEST');
  writing(() => {
    if (fs.existsSync(manifest)) {
      fs.rmSync(manifest);
      syncDirectory(directory);
    }
    fs.rmSync(directory, { recursive: true, force: true });
  });
}

/** Deletes the snapshots before `index`. */
export function removeOlder(dataDirectory: string, index: number): void {
  for (const older of listSnapshots(dataDirectory)) {
    if (older < index) removeSnapshot(snapshotPath(dataDirectory, older));
  }
}

/** Deletes the partial downloads of snapshots other than `index`. */
export function removeOtherIncoming(dataDirectory: string, index: number): void {
  const parent = path.join(dataDirectory, PARENT);
  const kept = path.basename(incomingPath(dataDirectory, index));
  for (const name of fs.readdirSync(parent)) {
    if (name.startsWith('incoming-') && name !== kept) removeSnapshot(path.join(parent, name));
  }
}

/**
 * At start: deletes drafts and half-deleted snapshots, and returns the manifest of the newest
 * intact snapshot, or null. Damaged ones are reported to `note` and left for inspection.
 */
export function openSnapshots(
  dataDirectory: string,
  note: (text: string) => void,
  keys?: OptionalKeys,
): SnapshotManifest | null {
  const parent = path.join(dataDirectory, PARENT);
  fs.mkdirSync(parent, { recursive: true });
  syncDirectory(dataDirectory);
  // A crash may have come between a rename and its sync. The snapshot must be durable before this
  // process drops log entries because of it.
  syncDirectory(parent);
  for (const name of fs.readdirSync(parent)) {
    if (name.startsWith('draft-')) fs.rmSync(path.join(parent, name), { recursive: true });
  }
  for (const index of listSnapshots(dataDirectory)) {
    const directory = snapshotPath(dataDirectory, index);
    if (!fs.existsSync(path.join(directory, 'MANIFEST'))) removeSnapshot(directory);
  }
  for (const index of listSnapshots(dataDirectory)) {
    const directory = snapshotPath(dataDirectory, index);
    const damage = faultOf(directory, keys);
    if (damage === null) return readManifest(directory) as SnapshotManifest;
    note(`damaged snapshot ${directory}: ${damage}`);
  }
  return null;
}
