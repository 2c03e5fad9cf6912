/**
 * Reads the CPU time of each thread from /proc. The busiest thread limits a cluster's rate however
 * many cores its machines have.
 */
import { readdirSync, readFileSync } from 'node:fs';
import { cpuOf, totalUs } from './gauges.js';

const NS_PER_US = 1_000;

export interface ThreadReading {
  readonly pids: readonly number[];
  /** By thread id. A main thread has the id of its process. */
  readonly threadsUs: ReadonlyMap<number, number>;
  /** Includes threads that have ended, but advances in steps of 10 ms. */
  readonly processesUs: number;
}

/** µs of CPU time for each operation. */
export interface ThreadCpu {
  readonly busiest: number;
  /** The busiest of the main threads, on which consensus runs. */
  readonly main: number;
  readonly all: number;
}

function unlessGone<Value>(read: () => Value): Value | null {
  try {
    return read();
  } catch (error) {
    const { code } = error as NodeJS.ErrnoException;
    if (code === 'ENOENT' || code === 'ESRCH') return null;
    throw error;
  }
}

export function readThreads(pids: readonly number[]): ThreadReading {
  const threadsUs = new Map<number, number>();
  let processesUs = 0;
  for (const pid of pids) {
    processesUs += unlessGone(() => totalUs(cpuOf(pid))) ?? 0;
    for (const id of unlessGone(() => readdirSync(`/proc/${pid}/task`)) ?? []) {
      const text = unlessGone(() => readFileSync(`/proc/${pid}/task/${id}/schedstat`, 'latin1'));
      if (text !== null) threadsUs.set(Number(id), Number.parseInt(text, 10) / NS_PER_US);
    }
  }
  return { pids, threadsUs, processesUs };
}

/** The µs for each operation of one process's main thread; null as for threadCpuBetween. */
export function mainCpuBetween(
  before: ThreadReading,
  after: ThreadReading,
  operations: number,
  pid: number | undefined,
): number | null {
  if (pid === undefined) return null;
  return threadCpuBetween({ ...before, pids: [pid] }, after, operations)?.main ?? null;
}

/** Null without operations, if a process has ended, or if the kernel has no `schedstat`. */
export function threadCpuBetween(
  before: ThreadReading,
  after: ThreadReading,
  operations: number,
): ThreadCpu | null {
  const { pids } = before;
  const isWhole = pids.length > 0 && pids.every((pid) => after.threadsUs.get(pid));
  if (!isWhole || operations === 0) return null;
  const usedUs = (id: number): number =>
    (after.threadsUs.get(id) ?? 0) - (before.threadsUs.get(id) ?? 0);
  const perOperation = (us: number): number => Number((us / operations).toFixed(2));
  const each = [...after.threadsUs.keys()].map(usedUs);
  const livingUs = each.reduce((sum, us) => sum + us);
  return {
    busiest: perOperation(Math.max(...each)),
    main: perOperation(Math.max(...pids.map(usedUs))),
    // A snapshot worker that has ended counts only in the time of its process.
    all: perOperation(Math.max(livingUs, after.processesUs - before.processesUs)),
  };
}
