/** Derives the bound on the lock state from the memory that a node may use. */
import { readFileSync } from 'node:fs';
import { totalmem } from 'node:os';
import path from 'node:path';
import { MIB } from '../collections/units.js';

/** The process needs this much for its threads, connections, log buffers and the ring of events. */
const BASE_BYTES = 384 * MIB;
/** A node holds the state itself, the snapshot worker's copy, and two for the history reader. */
const STATE_COPIES = 4;

const V2_FILES = ['memory.max', 'memory.high'];
const V1_FILES = ['memory.limit_in_bytes'];

export const MEMORY_BYTES_LEAST = 512 * MIB;

/** Empty if the file cannot be read. */
function readText(file: string): string {
  try {
    return readFileSync(file, 'utf8').trim();
  } catch {
    return '';
  }
}

/**
 * The least limit of this process's cgroup and of those above it, in bytes; null if none of their
 * files is there. The soft limit of cgroup v1 is a reservation, so it does not count.
 */
export function cgroupLimit(read: (file: string) => string = readText): number | null {
  const files = read('/proc/self/cgroup')
    .split('\n')
    .flatMap((line) => {
      const [, controllers, group = '/'] = /^\d+:([^:]*):(\/.*)$/.exec(line) ?? [];
      if (controllers === '') return filesAbove('/sys/fs/cgroup', group, V2_FILES);
      const isMemory = controllers?.split(',').includes('memory') === true;
      return isMemory ? filesAbove('/sys/fs/cgroup/memory', group, V1_FILES) : [];
    });
  const texts = files.map((file) => read(file)).filter((text) => text !== '');
  const limits = texts.map(Number).filter((bytes) => bytes > 0);
  return texts.length === 0 ? null : Math.min(...limits);
}

/** In a container the mount may begin at the container's own group, so the walk includes `/`. */
function filesAbove(mount: string, group: string, names: readonly string[]): string[] {
  const own = names.map((name) => path.posix.join(mount, group, name));
  return group === '/' ? own : [...own, ...filesAbove(mount, path.posix.dirname(group), names)];
}

/** Returns the limit of this process's cgroups, or else the machine's memory. */
export function memoryAvailable(): number {
  const limit = cgroupLimit() ?? (process.constrainedMemory() || Number.POSITIVE_INFINITY);
  return Math.min(totalmem(), limit);
}

/** A node with less than MEMORY_BYTES_LEAST gets the same bound as one with that much. */
export function stateBytesMaxFor(memoryBytes: number): number {
  return Math.floor((Math.max(memoryBytes, MEMORY_BYTES_LEAST) - BASE_BYTES) / STATE_COPIES);
}
