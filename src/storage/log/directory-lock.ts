/**
 * Keeps a second process off a data directory: LMDB itself would let two in.
 *
 * The kernel lock on LOCK.kernel decides, also between containers. The file LOCK names the holder.
 * Version 0.1.0 knows only LOCK and an abstract Unix socket, so both are still taken and checked.
 * A LOCK left by a killed process is recognised by process id, start time and boot id.
 */
import fs from 'node:fs';
import net from 'node:net';
import path from 'node:path';
import { giveTo, ownerToKeep } from '../ownership.js';
import { giveBallastBack } from './ballast.js';
import { NoKernelLocks, tryKernelLock } from './kernel-lock.js';
import { LogError, LogErrorCode } from './log-error.js';

const FILE = 'LOCK';
const KERNEL_FILE = 'LOCK.kernel';
const STATE_FILE = 'state/data.mdb';

interface Holder {
  readonly pid: number;
  /** Start of the process in clock ticks since boot; empty where /proc is not there. */
  readonly startedAt: string;
  readonly bootId: string;
}

/** Field 22 of /proc/PID/stat; the command's name before it may itself hold spaces and brackets. */
function readStart(pid: number): string {
  try {
    const text = fs.readFileSync(`/proc/${pid}/stat`, 'utf8');
    return text.slice(text.lastIndexOf(')') + 2).split(' ')[19] ?? '';
  } catch {
    return ''; // the process has ended, or there is no /proc
  }
}

function readBootId(): string {
  try {
    return fs.readFileSync('/proc/sys/kernel/random/boot_id', 'utf8').trim();
  } catch {
    return ''; // not Linux: process id alone decides
  }
}

function isAlive(pid: number): boolean {
  try {
    process.kill(pid, 0);
    return true;
  } catch (error) {
    return (error as NodeJS.ErrnoException).code === 'EPERM';
  }
}

function readHolder(file: string): Holder | null {
  try {
    const holder = JSON.parse(fs.readFileSync(file, 'utf8')) as Partial<Holder>;
    const { pid, startedAt = '', bootId = '' } = holder;
    return typeof pid === 'number' ? { pid, startedAt, bootId } : null;
  } catch {
    return null; // no file, or one that a crash cut short: the socket still decides
  }
}

function isHeld(holder: Holder): boolean {
  if (holder.bootId !== readBootId() || !isAlive(holder.pid)) return false;
  return holder.startedAt === readStart(holder.pid);
}

/** Describes the holder. A process id from another PID namespace is meaningless here. */
function nameHolder(directory: string): string {
  const holder = readHolder(path.join(directory, FILE));
  if (holder === null) return 'another process';
  return isHeld(holder) ? `process ${holder.pid}` : 'the process of another container or host';
}

function refuse(directory: string): LogError {
  return new LogError(
    LogErrorCode.DirectoryLocked,
    `Stop ${nameHolder(directory)} first, or choose another data folder: ${directory} is in use.`,
  );
}

/** Listens on the directory's abstract socket; rejects if another process does. */
function listen(directory: string): Promise<net.Server> {
  const { dev, ino } = fs.statSync(directory);
  const server = net.createServer((socket) => socket.destroy());
  server.unref();
  return new Promise((resolve, reject) => {
    server.once('error', reject);
    server.listen(`\0holdfast-${dev}-${ino}`, () => resolve(server));
  });
}

function isKernelLocked(directory: string): boolean {
  try {
    const descriptor = tryKernelLock(path.join(directory, KERNEL_FILE), 'shared');
    if (descriptor !== null) fs.closeSync(descriptor);
    return descriptor === null;
  } catch (error) {
    const isAbsent = (error as NodeJS.ErrnoException).code === 'ENOENT';
    if (isAbsent || error instanceof NoKernelLocks) return false;
    throw error;
  }
}

/** Describes the process that has `directory` open, or returns null. Keeps no lock. */
export async function findDirectoryHolder(directory: string): Promise<string | null> {
  const holder = readHolder(path.join(directory, FILE));
  if (holder !== null && isHeld(holder)) return `process ${holder.pid}`;
  if (isKernelLocked(directory)) return nameHolder(directory);
  if (process.platform !== 'linux') return null;
  try {
    const server = await listen(directory);
    await new Promise<void>((resolve) => server.close(() => resolve()));
    return null;
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== 'EADDRINUSE') throw error;
    return 'another process';
  }
}

/** Retries a write after deleting the ballast, so that a node can start on a full disk. */
function onFullDisk<T>(directory: string, write: () => T): T {
  try {
    return write();
  } catch (error) {
    const isFull = (error as NodeJS.ErrnoException).code === 'ENOSPC';
    if (!isFull || !giveBallastBack(directory)) throw error;
    return write();
  }
}

/** A directory that this process holds until release() or its end. */
export class DirectoryLock {
  /** Why there is no kernel lock; '' when there is one. */
  weakness = '';
  private descriptor: number | null = null;
  private server: net.Server | null = null;

  private constructor(private readonly directory: string) {}

  /** Takes `directory`, which exists. Rejects with LogError FOLDER_LOCKED when it is taken. */
  static async take(directory: string): Promise<DirectoryLock> {
    const lock = new DirectoryLock(directory);
    try {
      lock.takeKernelLock();
      await lock.takeOlderLocks();
      return lock;
    } catch (error) {
      await lock.unlock();
      throw error;
    }
  }

  /**
   * If this process is root, the directory's owner first gets every file that belongs to root. A
   * directory without a node's state may have been named by mistake, so it is left as it was.
   */
  async release(): Promise<void> {
    const { directory } = this;
    fs.rmSync(path.join(directory, FILE), { force: true });
    const isOfNode = fs.existsSync(path.join(directory, STATE_FILE));
    // The last dot follows a symbolic link that the operator has given as the directory.
    giveTo(ownerToKeep(directory), `${directory}/${isOfNode ? '.' : KERNEL_FILE}`);
    await this.unlock();
  }

  private takeKernelLock(): void {
    const { directory } = this;
    const file = path.join(directory, KERNEL_FILE);
    try {
      this.descriptor = onFullDisk(directory, () => tryKernelLock(file, 'exclusive'));
    } catch (error) {
      if (!(error instanceof NoKernelLocks)) throw error;
      this.weakness = `another container could open ${directory} as well: ${error.message}`;
      return;
    }
    if (this.descriptor === null) throw refuse(directory);
  }

  private async takeOlderLocks(): Promise<void> {
    const { directory } = this;
    const file = path.join(directory, FILE);
    const holder = readHolder(file);
    if (holder !== null && isHeld(holder)) throw refuse(directory);
    if (process.platform === 'linux') {
      this.server = await listen(directory).catch((error: NodeJS.ErrnoException) => {
        throw error.code === 'EADDRINUSE' ? refuse(directory) : error;
      });
    }
    const { pid } = process;
    const own: Holder = { pid, startedAt: readStart(pid), bootId: readBootId() };
    // Written whole and renamed: a reader never sees half of it.
    onFullDisk(directory, () => fs.writeFileSync(`${file}.${pid}`, `${JSON.stringify(own)}\n`));
    fs.renameSync(`${file}.${pid}`, file);
  }

  private async unlock(): Promise<void> {
    const { server, descriptor } = this;
    this.server = null;
    this.descriptor = null;
    if (server !== null) await new Promise<void>((resolve) => server.close(() => resolve()));
    if (descriptor !== null) fs.closeSync(descriptor);
  }
}
