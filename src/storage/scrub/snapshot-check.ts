/** Checks a snapshot's manifest, and every chunk against it. */

import type { SnapshotManifest } from '../../wire/disk/snapshot-manifest.js';
import type { OptionalKeys } from '../encryption/cipher.js';
import { chunkFile, readChunk, readManifest } from '../snapshots/snapshot-files.js';

export interface SnapshotEvents {
  onFault(file: string, found: string): void;
}

/** The result of `read`, or a description of the damage on EIO. */
function readable<T>(read: () => T): T | string {
  try {
    return read();
  } catch (error) {
    const { code = '' } = error as NodeJS.ErrnoException;
    if (code !== 'EIO') throw error;
    return `cannot be read (${code})`;
  }
}

/** Yields the bytes read. Returns the manifest if the snapshot is intact, else null. */
export function* checkSnapshot(
  directory: string,
  index: number,
  events: SnapshotEvents,
  keys?: OptionalKeys,
): Generator<number, SnapshotManifest | null> {
  const manifest = readable(() => readManifest(directory));
  if (typeof manifest === 'string') {
    events.onFault(directory, manifest);
    return null;
  }
  let isSound = true;
  if (manifest.index !== index) {
    events.onFault(directory, `the manifest is of index ${manifest.index}`);
    isSound = false;
  }
  for (const [position, { bytes }] of manifest.chunks.entries()) {
    const chunk = readable(() => readChunk(directory, manifest, position, keys));
    if (typeof chunk === 'string') {
      events.onFault(chunkFile(directory, position), chunk);
      isSound = false;
    }
    yield bytes;
  }
  return isSound ? manifest : null;
}
