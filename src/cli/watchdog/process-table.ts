/**
 * Lists the running processes: from /proc on Linux, and from ps(1) elsewhere.
 *
 * Any process may end while it is read, so every function here treats a failed read as "absent".
 * The same goes for a process of another user whose files cannot be read.
 */
import { spawnSync } from 'node:child_process';
import { readdirSync, readFileSync, readlinkSync } from 'node:fs';

export interface ProcessRow {
  readonly pid: number;
  readonly parent: number;
  readonly group: number;
  /** ps(1) has no portable column for the session, so there it repeats the group. */
  readonly session: number;
  /** The first 15 bytes of the title; '' from ps(1). */
  readonly name: string;
  /** Start time, which tells two processes with the same id apart; '' from ps(1). */
  readonly started: string;
  readonly hasTerminal: boolean;
}

/** A file of /proc/PID, one character a byte; '' when it cannot be read. */
export function readProcFile(pid: number, name: string): string {
  try {
    return readFileSync(`/proc/${pid}/${name}`, 'latin1');
  } catch {
    return '';
  }
}

/** Null for a process that has ended, and on a system without /proc. See proc_pid_stat(5). */
export function readProcess(pid: number): ProcessRow | null {
  const stat = readProcFile(pid, 'stat');
  if (stat === '') return null;
  // The name may itself contain spaces and parentheses.
  const nameEnd = stat.lastIndexOf(')');
  const fields = stat.slice(nameEnd + 2).split(' ');
  const [state, parent, group, session, terminal] = fields;
  // A process whose main thread has exited is shown as a zombie while its other threads run.
  if (state === 'X' || (state === 'Z' && Number(fields[17]) <= 1)) return null;
  return {
    pid,
    parent: Number(parent),
    group: Number(group),
    session: Number(session),
    name: stat.slice(stat.indexOf('(') + 1, nameEnd),
    started: fields[19] ?? '',
    hasTerminal: terminal !== '0',
  };
}

/** The number of the signal that has ended a zombie; 0 if none has, or if /proc withholds it. */
export function readFatalSignal(pid: number): number {
  const stat = readProcFile(pid, 'stat');
  const waitStatus = stat.slice(stat.lastIndexOf(')') + 2).split(' ')[49];
  return Number(waitStatus ?? 0) & 0x7f;
}

/** Whether a process waits for an event, and its processor time in ticks of 10 ms. */
export function readActivity(pid: number): { isAsleep: boolean; ticks: number } | null {
  const stat = readProcFile(pid, 'stat');
  const fields = stat.slice(stat.lastIndexOf(')') + 2).split(' ');
  if (stat === '' || fields[0] === 'Z') return null;
  return { isAsleep: fields[0] === 'S', ticks: Number(fields[11]) + Number(fields[12]) };
}

/** The process table as ps(1) reports it, without zombies and without ps itself. */
export function listWithPs(): ProcessRow[] {
  const columns = ['pid=', 'ppid=', 'pgid=', 'stat='].flatMap((column) => ['-o', column]);
  const ps = spawnSync('/bin/ps', ['-A', ...columns], { encoding: 'latin1' });
  return (ps.stdout ?? '').split('\n').flatMap((line) => {
    const fields = line.trim().split(/\s+/);
    const [pid = 0, parent = 0, group = 0] = fields.map(Number);
    if (pid === 0 || pid === ps.pid || fields[3]?.startsWith('Z')) return [];
    return [{ pid, parent, group, session: group, name: '', started: '', hasTerminal: false }];
  });
}

export function listProcesses(): ProcessRow[] {
  if (readProcess(process.pid) === null) return listWithPs();
  const pids = readdirSync('/proc').map(Number).filter(Number.isInteger);
  return pids.flatMap((pid) => readProcess(pid) ?? []);
}

/** The children of a process, without reading the whole table. Some kernels list none. */
export function childrenOf(pid: number): ProcessRow[] {
  let threads: string[];
  try {
    threads = readdirSync(`/proc/${pid}/task`);
  } catch {
    return [];
  }
  const pids = threads.flatMap(
    (id) => readProcFile(pid, `task/${id}/children`).match(/\d+/g) ?? [],
  );
  return pids.flatMap((child) => readProcess(Number(child)) ?? []);
}

/** The open descriptors of a process, each with its target, such as `pipe:[4711]` or a path. */
export function descriptorsOf(pid: number): Map<number, string> {
  const targets = new Map<number, string>();
  let names: string[];
  try {
    names = readdirSync(`/proc/${pid}/fd`);
  } catch {
    return targets;
  }
  for (const name of names) {
    try {
      targets.set(Number(name), readlinkSync(`/proc/${pid}/fd/${name}`));
    } catch {
      // It was closed after the directory was read.
    }
  }
  return targets;
}
