/**
 * Finds and signals the processes of a job: the command of `holdfast lock` and all that it started.
 *
 * Without a terminal the job is the watchdog's session. With one, the job stays in the caller's
 * process group and is recognised by ancestry and by a marker that it inherits. A process that
 * starts its own session has left the job, unless it is the watchdog of a nested `holdfast lock`.
 */
import {
  descriptorsOf,
  listProcesses,
  type ProcessRow,
  readProcess,
  readProcFile,
} from './process-table.js';

/** A watchdog's title is this word and the session of its `holdfast lock`. */
export const WATCHDOG_TITLE = 'lock-watchdog';

export interface JobScope {
  /** Process id of the watchdog, which is the parent of the command. */
  readonly watchdog: number;
  readonly session: number;
  readonly group: number;
  /**
   * Set when the session and the group are shared with the caller: a random text that the job has
   * in its environment and in the name of an open file. Null when the watchdog leads both.
   */
  readonly marker: string | null;
}

/** Names a process even after its id has been reused. */
export type ProcessId = Pick<ProcessRow, 'pid' | 'started'>;

export interface JobProcess extends ProcessRow {
  /** It is in the session of a nested `holdfast lock`, which forwards signals to it. */
  readonly isNested: boolean;
}

/** Bounds the search for processes that were forked while the others were being signalled. */
const SWEEPS_MAX = 20;

/** Sends a signal. The target may have ended, or may belong to another user (sudo). */
export function signalProcess(pid: number, signal: NodeJS.Signals): void {
  try {
    process.kill(pid, signal);
  } catch (error) {
    const { code } = error as NodeJS.ErrnoException;
    if (code !== 'ESRCH' && code !== 'EPERM') throw error;
  }
}

function identityOf({ pid, started, session }: ProcessRow): string {
  return `${pid} ${started} ${session}`;
}

function isSame(one: ProcessId | null, other: ProcessId | null): boolean {
  return one !== null && one.pid === other?.pid && one.started === other.started;
}

function isWatchdog({ name }: ProcessRow): boolean {
  return name.startsWith(WATCHDOG_TITLE);
}

/** Either mark is enough, since `env -i` drops the first and many runtimes close the second. */
function isMarked(pid: number, marker: string): boolean {
  if (readProcFile(pid, 'environ').includes(marker)) return true;
  return [...descriptorsOf(pid).values()].some((target) => target.includes(marker));
}

export class JobProcesses {
  /** The command while it runs. It belongs to the job even if it starts a session. */
  command: ProcessId | null = null;
  private found: readonly JobProcess[] = [];
  private readonly terminated = new Set<string>();

  constructor(private readonly scope: JobScope) {}

  /** Reads the process table, which takes milliseconds. The watchdog is never in the result. */
  find(): readonly JobProcess[] {
    const { watchdog, session, marker } = this.scope;
    const known = new Set(this.found.map(identityOf));
    const rows = listProcesses().filter(({ pid }) => pid !== watchdog);
    const members = new Map<number, JobProcess>();
    const wholeSessions = new Set(marker === null ? [session] : []);
    const add = (row: ProcessRow): void => {
      const isNested = row.session !== session && !isSame(row, this.command);
      members.set(row.pid, { ...row, isNested });
      if (isNested) wholeSessions.add(row.session);
    };
    const follows = (row: ProcessRow): boolean => {
      if (wholeSessions.has(row.session)) return true;
      if (row.session === session) return row.parent === watchdog || members.has(row.parent);
      if (row.pid !== row.session || !isWatchdog(row)) return false;
      const title = readProcFile(row.pid, 'cmdline');
      const callerSession = Number.parseInt(title.slice(WATCHDOG_TITLE.length), 10);
      return members.has(row.parent) || wholeSessions.has(callerSession);
    };
    for (const row of rows) {
      if (isSame(row, this.command) || known.has(identityOf(row))) add(row);
      else if (marker !== null && row.session === session && isMarked(row.pid, marker)) add(row);
    }
    for (let before = -1; before !== members.size; ) {
      before = members.size;
      for (const row of rows) if (!members.has(row.pid) && follows(row)) add(row);
    }
    this.found = [...members.values()];
    return this.found;
  }

  /**
   * Sends `signal` once to each process. A nested `holdfast lock` forwards it to its own job.
   *
   * @param isWitnessed true if both the CLI and the watchdog have received it. In a shared group
   *   it was then sent to that group, as with Ctrl-C, and otherwise to every process.
   */
  signal(signal: NodeJS.Signals, isWitnessed = false): void {
    const { group, marker } = this.scope;
    if (marker === null && !isWitnessed) signalProcess(-group, signal);
    for (const each of this.find()) {
      const isInGroup = each.group === group;
      const hasGotIt = marker === null ? isInGroup || isWitnessed : isInGroup && isWitnessed;
      if (!each.isNested && !hasGotIt) signalProcess(each.pid, signal);
      if (signal === 'SIGTERM') this.terminated.add(identityOf(each));
    }
  }

  /** Records that another process has sent SIGTERM to the watchdog's group. */
  noteGroupTerminated(): void {
    for (const each of this.find()) {
      if (each.group === this.scope.group) this.terminated.add(identityOf(each));
    }
  }

  /** True if the process is known to have received SIGTERM. */
  isTerminated(each: JobProcess): boolean {
    return this.terminated.has(identityOf(each));
  }

  /** Stops every process except nested watchdogs, which must keep their own deadlines. */
  suspend(): void {
    this.sweep('SIGSTOP', (each) => !isWatchdog(each));
  }

  resume(): void {
    for (const { pid } of this.find()) signalProcess(pid, 'SIGCONT');
  }

  /** Kills every process. A watchdog that leads the group is killed last. */
  kill(): void {
    // Known processes must not run on while the process table is read. They are stopped rather
    // than killed, so that their children can still be recognised by their parent.
    for (const each of [this.command, ...this.found]) {
      if (each !== null && isSame(each, readProcess(each.pid))) signalProcess(each.pid, 'SIGSTOP');
    }
    this.sweep('SIGKILL', () => true);
    if (this.scope.marker === null) signalProcess(-this.scope.group, 'SIGKILL');
  }

  private sweep(signal: NodeJS.Signals, isTarget: (each: JobProcess) => boolean): void {
    const signalled = new Set<number>();
    for (let sweep = 0; sweep < SWEEPS_MAX; sweep += 1) {
      const fresh = this.find().filter((each) => isTarget(each) && !signalled.has(each.pid));
      if (fresh.length === 0) return;
      for (const { pid } of fresh) {
        signalled.add(pid);
        signalProcess(pid, signal);
      }
    }
  }
}
