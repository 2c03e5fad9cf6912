/** Reads from /proc whether a process is running, stopped or gone. */
import { readFileSync } from 'node:fs';

/** The state letter of /proc/PID/stat (R, S, D, T, Z, …), '' when there is no such process. */
export function stateOf(pid: number): string {
  try {
    const stat = readFileSync(`/proc/${pid}/stat`, 'latin1');
    return stat.charAt(stat.lastIndexOf(')') + 2);
  } catch {
    return '';
  }
}

/** True while a process with this id lives; a zombie is gone. */
export function isAlive(pid: number): boolean {
  const state = stateOf(pid);
  return state !== '' && state !== 'Z' && state !== 'X';
}

/** For how long a process's main thread has been ready to run without getting a core. */
export function coreWaitMs(pid: number): number {
  try {
    return Number(readFileSync(`/proc/${pid}/schedstat`, 'latin1').split(' ')[1]) / 1e6;
  } catch {
    return 0; // the process is gone
  }
}

/** Process ids of the running children of a process. */
export function childrenOf(pid: number): number[] {
  const text = readFileSync(`/proc/${pid}/task/${pid}/children`, 'latin1');
  return text.split(' ').filter(Boolean).map(Number).filter(isAlive);
}
