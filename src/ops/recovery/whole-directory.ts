/**
 * Writes a directory that appears only when it is complete: a backup, or a restored cluster.
 *
 * The work happens in a draft on the same disk, which one rename then publishes. A mount point
 * cannot be replaced by a rename, so there the draft is inside, and its entries are moved up.
 */
import fs from 'node:fs';
import path from 'node:path';
import { BACKUP_FILE } from '../../storage/backup/backup-record.js';
import { FailedWrite } from '../../storage/failed-write.js';
import { ifThere } from '../../storage/if-exists.js';
import { makeDirectories, UNFINISHED_MARK } from '../../storage/log/directories.js';
import { firstMissing, giveTo, ownerFor } from '../../storage/ownership.js';
import { syncDirectory, syncPath } from '../../storage/sync-directory.js';
import { SET_FILE } from './backup-set.js';
import { RestoreRefused } from './restore-refused.js';

/** A new ext4 file system has this directory. */
const LOST_AND_FOUND = 'lost+found';
/** A directory is a backup once it has one of these, so they are moved last. */
const MARKERS: readonly string[] = [BACKUP_FILE, SET_FILE];
const OWNER_BITS = 0o700;

/** Throws RestoreRefused FOLDER_NOT_EMPTY unless `directory` is absent or an empty directory. */
export function demandEmpty(option: string, directory: string): void {
  if (!fs.existsSync(directory)) return;
  const names = fs.statSync(directory).isDirectory() ? fs.readdirSync(directory) : null;
  if (names?.every((name) => name === LOST_AND_FOUND)) return;
  const draft = names?.find((name) => name.includes(UNFINISHED_MARK));
  const message =
    `Name another folder with ${option}, or move ${directory} away: it is not empty, and nothing ` +
    `is ever written over.${draft ? ` An unfinished command has left ${draft} there.` : ''}`;
  throw new RestoreRefused('FOLDER_NOT_EMPTY', message);
}

/** `directory` is a real path. Only the kernel's list shows a bind mount within one disk. */
function isMountPoint(directory: string): boolean {
  const parent = path.dirname(directory);
  if (parent === directory || fs.statSync(parent).dev !== fs.statSync(directory).dev) return true;
  const escaped = directory.replace(
    /[ \t\n\\]/g,
    (c) => `\\${c.charCodeAt(0).toString(8).padStart(3, '0')}`,
  );
  const mounts = ifThere(() => fs.readFileSync('/proc/self/mountinfo', 'utf8'), '');
  return mounts.split('\n').some((line) => line.split(' ')[4] === escaped);
}

function canReplace(target: string): boolean {
  if (!fs.existsSync(target)) return true;
  try {
    fs.accessSync(path.dirname(target), fs.constants.W_OK);
  } catch {
    return false;
  }
  return !isMountPoint(target) && !fs.existsSync(path.join(target, LOST_AND_FOUND));
}

/** The mount point of the disk that has `location`, or would have it. */
function diskOf(location: string): string {
  let level = location;
  while (!fs.existsSync(level)) level = path.dirname(level);
  level = fs.realpathSync(level);
  while (!isMountPoint(level)) level = path.dirname(level);
  return level;
}

/** True for an error of this machine's files, which no other node and no retry can help. */
export function isDiskFailure(error: unknown): error is Error {
  if (error instanceof RestoreRefused) return error.code === 'SYSTEM';
  if (error instanceof FailedWrite) return true;
  // The errors of sockets have a system call too, but their callers have reworded them by here.
  return error instanceof Error && 'syscall' in error && !('address' in error);
}

function moveEntries(whole: string, draft: string, target: string): void {
  const isOwn = (name: string): boolean => name === LOST_AND_FOUND || name === path.basename(draft);
  if (!fs.readdirSync(target).every(isOwn)) demandEmpty('--to', target);
  const isMarker = (name: string): number => Number(MARKERS.includes(name));
  const moved: string[] = [];
  try {
    for (const name of fs.readdirSync(whole).sort((a, b) => isMarker(a) - isMarker(b))) {
      const from = path.join(whole, name);
      // The mount point keeps its own mode, so each entry has to keep its secrets.
      fs.chmodSync(from, fs.statSync(from).mode & OWNER_BITS);
      if (isMarker(name)) syncDirectory(target);
      fs.renameSync(from, path.join(target, name));
      moved.unshift(path.join(target, name));
    }
    syncPath(target);
  } catch (error) {
    for (const entry of moved) fs.rmSync(entry, { recursive: true, force: true });
    throw error;
  }
}

async function write(target: string, fill: (draft: string) => Promise<string>): Promise<void> {
  const parent = path.dirname(target);
  const [owner, created] = [ownerFor(target), firstMissing(target)];
  makeDirectories(parent);
  if (created !== target) giveTo(owner, created);
  const isReplaced = canReplace(target);
  const draft = fs.mkdtempSync(
    (isReplaced ? target : path.join(target, 'holdfast')) + UNFINISHED_MARK,
  );
  try {
    const whole = await fill(draft);
    giveTo(owner, whole);
    if (!isReplaced) return moveEntries(whole, draft, target);
    syncPath(whole);
    fs.renameSync(whole, target);
    syncPath(target);
  } finally {
    fs.rmSync(draft, { recursive: true, force: true });
  }
}

/**
 * Lets `fill` write into a draft, then publishes the path that `fill` returns as `directory`. If
 * `fill` fails, nothing is left behind. When root does this, the result belongs to the owner of the
 * empty directory, or of the one above. A failure of the disk becomes RestoreRefused SYSTEM.
 */
export async function writeWhole(
  directory: string,
  fill: (draft: string) => Promise<string>,
): Promise<void> {
  const target = fs.existsSync(directory) ? fs.realpathSync(directory) : path.resolve(directory);
  try {
    await write(target, fill);
  } catch (error) {
    if (error instanceof RestoreRefused || !isDiskFailure(error)) throw error;
    const message =
      `Writing to the disk at ${diskOf(target)} on this machine failed: ${error.message}. ` +
      'Make room or allow writing there, or name another place with --to.';
    throw new RestoreRefused('SYSTEM', message);
  }
}
