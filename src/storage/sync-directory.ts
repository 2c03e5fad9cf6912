/** Syncs a directory. Without this, a crash can lose a new or renamed file even after its fsync. */
import fs from 'node:fs';

export function syncDirectory(directory: string): void {
  const handle = fs.openSync(directory, 'r');
  try {
    fs.fsyncSync(handle);
  } finally {
    fs.closeSync(handle);
  }
}
