/**
 * Ends the processes that are still running when the command of `holdfast lock` has exited.
 *
 * A process that reads a pipe made inside the job, as in `exec > >(filter)`, may have output left
 * to write, so it gets time to finish before SIGTERM. The others get SIGTERM at once, unless
 * they have had it: a server may be draining after the signal has ended the shell around it.
 */
import { lstatSync, statSync } from 'node:fs';
import { elapsedBetween, type Instant } from './deadline.js';
import { type JobProcess, type JobProcesses, signalProcess } from './job-processes.js';
import { descriptorsOf } from './process-table.js';

/** How long a filter may run after the command has exited. */
export const FILTER_MS = 10_000;
const OWNER_READ = 0o400;

/** Whether a process has a pipe open for reading that did not come from the caller. */
function readsPipe(pid: number, inherited: ReadonlySet<string>): boolean {
  const descriptors = [...descriptorsOf(pid)];
  return descriptors.some(([fd, target]) => {
    const link = `/proc/${pid}/fd/${fd}`;
    // Event loops wake themselves through a pipe of which they hold both ends.
    const isOwn = fd !== 0 && descriptors.some(([at, other]) => at !== fd && other === target);
    if (inherited.has(target) || (isOwn && hasEventLoop(descriptors))) return false;
    try {
      return (lstatSync(link).mode & OWNER_READ) !== 0 && statSync(link).isFIFO();
    } catch {
      return false; // The process has ended.
    }
  });
}

function hasEventLoop(descriptors: readonly (readonly [number, string])[]): boolean {
  return descriptors.some(([, target]) => target === 'anon_inode:[eventpoll]');
}

/** The filters and their descendants. Without /proc every process counts as a filter. */
function filtersAmong(processes: readonly JobProcess[]): Set<number> {
  const inherited = new Set(descriptorsOf(process.pid).values());
  const isFilter = ({ pid }: JobProcess): boolean =>
    inherited.size === 0 || readsPipe(pid, inherited);
  const filters = new Set(processes.filter(isFilter).map(({ pid }) => pid));
  for (const filter of filters) {
    for (const { pid, parent } of processes) if (parent === filter) filters.add(pid);
  }
  return filters;
}

export class Leftovers {
  /** When SIGKILL starts to count down; null while filters may still run. */
  terminatedAt: Instant | null;

  /** Sends SIGTERM to every process of the job that is not a filter. `onCutShort` precedes that. */
  constructor(
    private readonly job: JobProcesses,
    private readonly exitedAt: Instant,
    private readonly onCutShort: () => void,
  ) {
    const processes = job.find();
    const filters = filtersAmong(processes);
    this.terminatedAt = filters.size === 0 ? exitedAt : null;
    if (processes.length > filters.size) onCutShort();
    for (const each of processes) {
      const { pid, isNested } = each;
      if (!filters.has(pid) && !isNested && !job.isTerminated(each)) signalProcess(pid, 'SIGTERM');
      signalProcess(pid, 'SIGCONT');
    }
  }

  /** Sends SIGTERM to the filters when their time is over. */
  check(now: Instant): void {
    if (this.terminatedAt !== null || elapsedBetween(this.exitedAt, now) < FILTER_MS) return;
    this.terminatedAt = now;
    this.onCutShort();
    this.job.signal('SIGTERM');
  }
}
