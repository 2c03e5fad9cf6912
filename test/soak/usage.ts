/** Measures a process from outside, through /proc. */
import { lstatSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { MIB } from '../../src/collections/units.js';

const BLOCK_BYTES = 512;
/** Written to clear_refs, it resets the peak of resident memory to the present size. */
const RESET_PEAK = '5';

export interface Subject {
  readonly name: string;
  readonly pid: number;
  /** Clients keep no files. */
  readonly dataDirectory?: string;
}

export interface Usage {
  /** The kernel's peak since the previous sample, so no spike is missed. */
  readonly residentMib: number;
  readonly descriptors: number;
  readonly diskMib?: number;
  /** Of a node: what is in use in the C library's heaps, and their size. */
  readonly cUsedMib?: number;
  readonly cTotalMib?: number;
}

export function usageOf({ name, pid, dataDirectory }: Subject): Usage {
  const peakKib = /^VmHWM:\s*(\d+)/m.exec(readFileSync(`/proc/${pid}/status`, 'utf8'))?.[1];
  if (peakKib === undefined) throw new Error(`${name} has ended`);
  writeFileSync(`/proc/${pid}/clear_refs`, RESET_PEAK);
  return {
    residentMib: Number(peakKib) / 1_024,
    descriptors: readdirSync(`/proc/${pid}/fd`).length,
    ...(dataDirectory === undefined ? {} : { diskMib: diskMib(dataDirectory) }),
  };
}

/** What the files under a directory take, without the ballast. Hard links count once. */
function diskMib(directory: string): number {
  const sizes = new Map<number, number>();
  const visit = (place: string): void => {
    try {
      const stats = lstatSync(place);
      sizes.set(stats.ino, stats.blocks * BLOCK_BYTES);
      if (!stats.isDirectory()) return;
      for (const name of readdirSync(place)) if (name !== 'ballast') visit(path.join(place, name));
    } catch (error) {
      // A segment that was dropped meanwhile takes no room any more.
      if ((error as NodeJS.ErrnoException).code !== 'ENOENT') throw error;
    }
  };
  visit(directory);
  return [...sizes.values()].reduce((sum, bytes) => sum + bytes, 0) / MIB;
}
