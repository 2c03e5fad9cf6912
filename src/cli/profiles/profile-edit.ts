/** Changes the file of profiles. Concurrent changes take turns, so that none is lost. */
import fs from 'node:fs';
import path from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import type { Output } from '../../ops/terminal/command.js';
import { OptionError } from '../../ops/terminal/option-error.js';
import { NoKernelLocks, tryKernelLock } from '../../storage/log/kernel-lock.js';
import { replaceFile } from '../../storage/replace-file.js';
import { type Profiles, profilesPath, readProfiles } from './profile-file.js';

const LOCK_PAUSE_MS = 20;
const LOCK_TRIES_MAX = 3_000;
/** The file is a mount point, or only the file and not its directory may be written. */
const NOT_REPLACEABLE = ['EBUSY', 'EXDEV', 'EACCES', 'EPERM', 'EROFS'];

/** Under `sudo -E`, root would otherwise leave the user a file that the user cannot read. */
function giveOwnerOf(model: string, target: string): void {
  const { uid, gid } = fs.statSync(model);
  try {
    if (process.getuid?.() === 0) fs.lchownSync(target, uid, gid);
  } catch {
    // Root may not be allowed to, as on NFS.
  }
}

function createIfAbsent(target: string, create: () => void): void {
  if (fs.existsSync(target)) return;
  const parent = path.dirname(target);
  createIfAbsent(parent, () => fs.mkdirSync(parent, { recursive: true, mode: 0o700 }));
  create();
  giveOwnerOf(parent, target);
}

/** Resolves with the descriptor that holds the lock, or with null where there are no such locks. */
async function lock(file: string): Promise<number | null> {
  for (let tries = 0; tries < LOCK_TRIES_MAX; tries += 1) {
    let descriptor: number | null;
    try {
      descriptor = tryKernelLock(file, 'exclusive');
    } catch (error) {
      if (error instanceof NoKernelLocks) return null;
      throw error;
    }
    if (descriptor === null) await delay(LOCK_PAUSE_MS);
    // The previous holder may have replaced the file after it was opened here.
    else if (fs.fstatSync(descriptor).ino === fs.statSync(file).ino) return descriptor;
    else fs.closeSync(descriptor);
  }
  throw new OptionError(file, 'stays locked by another process');
}

/** Spaces keep the file valid while it changes size, so a full disk fails before any change. */
function overwrite(file: string, bytes: Buffer): void {
  const { size } = fs.statSync(file);
  const padded = Buffer.alloc(Math.max(size, bytes.length), ' ');
  fs.appendFileSync(file, padded.subarray(size));
  bytes.copy(padded);
  fs.writeFileSync(file, padded, { flag: 'r+', flush: true });
  fs.truncateSync(file, bytes.length);
}

/** Replaces the file in one step where it can, so that a command never reads half of it. */
function write(file: string, { current, byName, others }: Profiles): void {
  const stored = { ...others, current, profiles: Object.fromEntries(byName) };
  const bytes = Buffer.from(`${JSON.stringify(stored, null, 2)}\n`);
  const draft = `${file}.${process.pid}`;
  try {
    replaceFile(file, bytes.toString(), { draft });
  } catch (error) {
    if (fs.existsSync(draft)) fs.rmSync(draft);
    if (!NOT_REPLACEABLE.includes((error as NodeJS.ErrnoException).code ?? '')) throw error;
    overwrite(file, bytes);
  }
}

/**
 * Stores the profiles as `edit` leaves them, and resolves with its result. Without a file `edit`
 * runs twice, so that a refused change does not create one.
 */
export async function editProfiles<Result>(
  output: Output,
  edit: (profiles: Profiles) => Result,
): Promise<Result> {
  const named = profilesPath();
  if (!fs.existsSync(named)) edit(readProfiles());
  let descriptor: number | null = null;
  try {
    createIfAbsent(named, () => fs.writeFileSync(named, '', { flag: 'a', mode: 0o600 }));
    const file = fs.realpathSync(named);
    descriptor = await lock(file);
    const profiles = readProfiles();
    const result = edit(profiles);
    write(file, profiles);
    if (!profiles.isPlainJson) output.note(`${named} is now plain JSON, without any comments`);
    return result;
  } catch (error) {
    const { code, syscall } = error as NodeJS.ErrnoException;
    throw syscall === undefined ? error : new OptionError(named, `cannot be written (${code})`);
  } finally {
    if (descriptor !== null) fs.closeSync(descriptor);
  }
}
