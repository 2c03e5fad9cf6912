/**
 * Finds and signals the processes of a job: the command of `holdfast lock` and all that it started.
 *
 * Without a terminal the job is the watchdog's session. With one, the job stays in the caller's
 * process group and is recognised by ancestry and by a marker that it inherits. A process that
 * starts its own session has left the job, unless it is the watchdog of a nested `holdfast lock`.
 *
 * Once the job is cut short, such a process belongs to it too if its parent does, and so does the
 * rest of its session. The marker is never followed into another session, so a daemon that has left
 * its parent survives.
 */
import {
  childrenOf,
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
  /** True if the process is in the session of a nested `holdfast lock`, which signals it. */
  readonly isNested: boolean;
}

/** How often to call `remember`. */
export const REMEMBER_MS = 500;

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

function leadsNestedJob(row: ProcessRow): boolean {
  return row.pid === row.session && isWatchdog(row);
}

function callerSessionOf(watchdog: ProcessRow): number {
  return Number.parseInt(readProcFile(watchdog.pid, 'cmdline').slice(WATCHDOG_TITLE.length), 10);
}

/** Checks environment and open files: `env -i` clears the first, many runtimes close the second. */
function isMarked(pid: number, marker: string): boolean {
  if (readProcFile(pid, 'environ').includes(marker)) return true;
  return [...descriptorsOf(pid).values()].some((target) => target.includes(marker));
}

export class JobProcesses {
  /** The command while it runs. It belongs to the job even if it starts a session. */
  command: ProcessId | null = null;
  private found: readonly JobProcess[] = [];
  private readonly terminated = new Set<string>();
  private isCutShort = false;
  /** The command's descendants in other sessions, at the last call of `remember`. */
  private remembered: readonly ProcessRow[] = [];
  /** Remembered descendants that a signal may have orphaned. `cutShort` adds them to the job. */
  private suspects: readonly ProcessRow[] = [];

  constructor(private readonly scope: JobScope) {}

  /** Reads the process table, which takes milliseconds. The watchdog is never in the result. */
  find(): readonly JobProcess[] {
    const { watchdog, session, marker } = this.scope;
    const known = new Map(this.found.map((each) => [identityOf(each), each.isNested]));
    const rows = listProcesses().filter(({ pid }) => pid !== watchdog);
    const members = new Map<number, JobProcess>();
    /** The sessions that belong to the job as a whole, each with whether it is nested. */
    const sessions = new Map<number, boolean>(marker === null ? [[session, false]] : []);
    const add = (row: ProcessRow, isNested: boolean): void => {
      members.set(row.pid, { ...row, isNested });
      const isWhole = isNested || (this.isCutShort && row.session !== session);
      if (isWhole) sessions.set(row.session, isNested);
    };
    const follow = (row: ProcessRow): void => {
      const [parent, isNested] = [members.get(row.parent), sessions.get(row.session)];
      if (isNested !== undefined) add(row, isNested);
      else if (row.session === session) {
        if (row.parent === watchdog || parent !== undefined) add(row, false);
      } else if (leadsNestedJob(row)) {
        if (parent !== undefined || sessions.has(callerSessionOf(row))) add(row, true);
      } else if (this.isCutShort && parent !== undefined) {
        // A nested watchdog at a terminal must keep its backstop.
        if (parent.isNested || !isWatchdog(parent)) add(row, parent.isNested);
      }
    };
    for (const row of rows) {
      const wasNested = known.get(identityOf(row));
      if (isSame(row, this.command)) add(row, false);
      else if (wasNested !== undefined) add(row, wasNested || leadsNestedJob(row));
      else if (marker !== null && row.session === session && isMarked(row.pid, marker)) {
        add(row, false);
      }
    }
    for (let before = -1; before !== members.size; ) {
      before = members.size;
      for (const row of rows) if (!members.has(row.pid)) follow(row);
    }
    this.found = [...members.values()];
    return this.found;
  }

  /**
   * Notes the command's descendants in other sessions. A signal that does not come through the
   * watchdog, such as Ctrl-C, may orphan them before the process table can be read.
   */
  remember(): void {
    const command = this.command && readProcess(this.command.pid);
    if (this.command !== null && !isSame(this.command, command)) return;
    const family = command === null ? [] : [command];
    // A nested watchdog remembers its own job.
    for (const { pid } of family) family.push(...childrenOf(pid).filter((row) => !isWatchdog(row)));
    this.remembered = family.filter(({ session }) => session !== this.scope.session);
  }

  /** Call when a signal may have ended processes of the job since the last `remember`. */
  suspectRemembered(): void {
    const all = new Map([...this.suspects, ...this.remembered].map((row) => [row.pid, row]));
    this.suspects = [...all.values()].filter((row) => isSame(row, readProcess(row.pid)));
  }

  /** Adds the job's children in other sessions. Call before a signal, which may orphan them. */
  cutShort(): void {
    this.isCutShort = true;
    this.found = [...this.suspects.map((row) => ({ ...row, isNested: false })), ...this.found];
    this.suspects = [];
    this.remembered = [];
  }

  /**
   * Sends `signal` once to each process. A nested `holdfast lock` forwards it to its own job.
   *
   * @param isWitnessed true if both the CLI and the watchdog have received it. In a shared group
   *   it was then sent to that group, as with Ctrl-C, and otherwise to every process.
   */
  signal(signal: NodeJS.Signals, isWitnessed = false): void {
    const { group, marker } = this.scope;
    // The signal may orphan a child in another session, so the table is read first.
    if (this.isCutShort) this.find();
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
    if (this.isCutShort) this.sweep('SIGSTOP', () => true);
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
