/**
 * Recovers what Node hides about how this process was started: the bytes of its arguments and the
 * descriptors that it inherited.
 *
 * Both come from /proc. Elsewhere the bytes are unknown, and only make's jobserver is found.
 */
import { fstatSync, lstatSync } from 'node:fs';
import { descriptorsOf, readProcFile } from './watchdog/process-table.js';

/**
 * The bytes of the last arguments of this process. Undefined without /proc, or if it has other
 * arguments: a launcher may have changed process.argv, or overwritten them with process.title.
 */
export function readArgumentBytes(args: readonly string[]): Buffer[] | undefined {
  const all = readProcFile(process.pid, 'cmdline').split('\0').slice(0, -1);
  if (all.length <= args.length) return undefined;
  const last = all.slice(all.length - args.length).map((arg) => Buffer.from(arg, 'latin1'));
  return last.every((bytes, at) => bytes.toString() === args[at]) ? last : undefined;
}

function jobserverDescriptors(): number[] {
  const named = /--jobserver-(?:auth|fds)=(\d+),(\d+)/.exec(process.env['MAKEFLAGS'] ?? '');
  const fds = (named ?? []).slice(1).map(Number);
  try {
    return fds.every((fd) => fd > 2 && fstatSync(fd).isFIFO()) ? fds : [];
  } catch {
    return []; // make closes them for a recipe that it does not consider recursive.
  }
}

/**
 * The descriptors above 2 that the caller left open. Call it before anything is opened.
 *
 * Node marks them close-on-exec at startup, so they look like its own. Its own are those of its
 * event loops: anonymous inodes, and pipes of which it has both ends and its parent has neither.
 * The IPC channel to a launcher is Node's too.
 */
export function findInheritedDescriptors(): number[] {
  const open = [...descriptorsOf(process.pid)].filter(([fd]) => fd > 2);
  if (open.length === 0) return jobserverDescriptors();
  const ofParent = new Set(descriptorsOf(process.ppid).values());
  const channelFd = (process.channel as { fd?: number } | undefined)?.fd;
  const accessOf = (fd: number): number => lstatSync(`/proc/self/fd/${fd}`).mode;
  const isNodes = (fd: number, target: string): boolean => {
    if (target.startsWith('anon_inode:') || fd === channelFd) return true;
    if (!target.startsWith('pipe:') || ofParent.has(target)) return false;
    return open.some(([other, its]) => its === target && accessOf(other) !== accessOf(fd));
  };
  return open.filter(([fd, target]) => !isNodes(fd, target)).map(([fd]) => fd);
}
