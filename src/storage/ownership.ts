/**
 * Keeps a service's files usable after a command that ran as root, by giving what root has written
 * to the service's user. For any other user, only `copyAccess` does anything.
 *
 * The service's user can change its directory meanwhile. So an owner is changed only through a
 * descriptor, no symbolic link is followed, and a file with several hard links is left alone.
 */
import fs from 'node:fs';
import path from 'node:path';

export interface Owner {
  readonly uid: number;
  readonly gid: number;
}

const ROOT = 0;
const STICKY = 0o1000;
const { O_RDONLY, O_NOFOLLOW, O_NONBLOCK } = fs.constants;
/** The entry is gone, a link or a socket; or this root may not change owners, as in a container. */
const LEFT_ALONE = new Set(['ENOENT', 'ELOOP', 'ENXIO', 'EPERM', 'EACCES', 'EINVAL', 'EROFS']);

/**
 * The owner of `location`, if this process is root and must preserve that owner. Otherwise null,
 * also for a path that does not exist and for a directory that all users share, such as /tmp.
 */
export function ownerToKeep(location: string): Owner | null {
  if (process.geteuid?.() !== ROOT) return null;
  const stats = fs.statSync(location, { throwIfNoEntry: false });
  if (stats === undefined || stats.uid === ROOT || (stats.mode & STICKY) !== 0) return null;
  return { uid: stats.uid, gid: stats.gid };
}

/** Whom root must give `location` to: its present owner, or else that of the directory above. */
export function ownerFor(location: string): Owner | null {
  let level = path.resolve(location);
  while (!fs.existsSync(level)) level = path.dirname(level);
  return ownerToKeep(level);
}

/** Gives `owner` whatever belongs to root at and below `location`. */
export function giveTo(owner: Owner | null, location: string): void {
  if (owner === null) return;
  let handle: number | null = null;
  try {
    handle = fs.openSync(location, O_RDONLY | O_NOFOLLOW | O_NONBLOCK);
    const stats = fs.fstatSync(handle);
    if (stats.isDirectory()) {
      // This path names the open directory, even if a link has since taken its place.
      const opened = `/proc/self/fd/${handle}`;
      const directory = fs.existsSync(opened) ? opened : location;
      for (const name of fs.readdirSync(directory)) giveTo(owner, path.join(directory, name));
    }
    const isOrdinary = stats.isDirectory() || (stats.isFile() && stats.nlink === 1);
    if (isOrdinary && stats.uid === ROOT) fs.fchownSync(handle, owner.uid, owner.gid);
  } catch (error) {
    if (!LEFT_ALONE.has((error as NodeJS.ErrnoException).code ?? '')) throw error;
  } finally {
    if (handle !== null) fs.closeSync(handle);
  }
}

/**
 * Gives the open `draft` the group and the mode of the file that it will replace, whatever the
 * umask is. If this user may not set that group, the draft's own gets no more than everybody has:
 * 640 becomes 600, and 644 stays. A secret never gets access for everybody.
 */
export function copyAccess(replaced: fs.Stats, draft: number, isSecret: boolean): void {
  let mode = replaced.mode & (isSecret ? 0o770 : 0o777);
  try {
    fs.fchownSync(draft, -1, replaced.gid);
  } catch {
    mode = (mode & 0o707) | ((mode & 0o007) << 3);
  }
  try {
    fs.fchmodSync(draft, mode);
  } catch {
    // Some file systems have no modes.
  }
}

/**
 * The highest directory that is missing on the way to `location`, or else `location`. Everything
 * at and below that path is new once `location` has been created.
 */
export function firstMissing(location: string): string {
  let level = path.resolve(location);
  while (!fs.existsSync(path.dirname(level))) level = path.dirname(level);
  return level;
}

/** Runs `create`. If root has thereby created `file`, it gets the owner of its directory. */
export function createBeside<Result>(file: string, create: () => Result): Result {
  const owner = fs.existsSync(file) ? null : ownerFor(file);
  const result = create();
  giveTo(owner, file);
  return result;
}
