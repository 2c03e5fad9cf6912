/** Syncs files and directories. A crash can lose a synced file whose directory is not synced. */
import fs from 'node:fs';
import path from 'node:path';

/** Creates or overwrites a file in writes of `partBytes`, and syncs it, but not its directory. */
export function writeSynced(file: string, bytes: Uint8Array, partBytes = bytes.length): void {
  const handle = fs.openSync(file, 'w');
  try {
    for (let at = 0; at < bytes.length; at += partBytes) {
      fs.writeFileSync(handle, bytes.subarray(at, at + partBytes));
    }
    fs.fsyncSync(handle);
  } finally {
    fs.closeSync(handle);
  }
}

export function syncDirectory(directory: string): void {
  const handle = fs.openSync(directory, 'r');
  try {
    fs.fsyncSync(handle);
  } finally {
    fs.closeSync(handle);
  }
}

/**
 * Syncs a directory and those above it on the same file system. Any of them may be new, and a
 * directory that is lost takes everything below it along.
 */
export function syncPath(directory: string): void {
  let level = fs.realpathSync(directory);
  const { dev } = fs.statSync(level);
  syncDirectory(level);
  while (level !== path.dirname(level)) {
    level = path.dirname(level);
    try {
      if (fs.statSync(level).dev !== dev) return;
      syncDirectory(level);
    } catch (error) {
      // A directory that this user may not read cannot be synced, and is none of its own making.
      const { code } = error as NodeJS.ErrnoException;
      if (code !== 'EACCES' && code !== 'EPERM') throw error;
    }
  }
}
