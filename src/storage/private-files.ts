/**
 * Keeps other users of the machine out of a data directory that an operator has created. The
 * directory itself keeps its mode, and the group keeps what the umask gives it.
 */
import { chmodSync, statSync } from 'node:fs';
import path from 'node:path';

const OTHERS = 0o007;
const SECRET_PARTS = ['log', 'snapshots', 'history', 'damaged'];

/** From now on, other users get no access to what this process creates. */
export function hideNewFiles(): void {
  process.umask(process.umask(0o077) | OTHERS);
}

/**
 * Takes other users' access to older files away, by closing the directories that have them.
 * Returns a sentence for the operator if that fails, and otherwise ''.
 */
export function hideOlderFiles(dataDirectory: string): string {
  const open = SECRET_PARTS.filter((part) => {
    const location = path.join(dataDirectory, part);
    try {
      const mode = statSync(location, { throwIfNoEntry: false })?.mode ?? 0;
      if ((mode & OTHERS) !== 0) chmodSync(location, mode & ~OTHERS);
      return false;
    } catch {
      // Another user owns it, or the file system has no modes.
      return true;
    }
  });
  if (open.length === 0) return '';
  return `other users may read the session secrets in ${open.join(', ')}; chmod o= the directory`;
}
