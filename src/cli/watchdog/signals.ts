/**
 * The signals that `holdfast lock` forwards to its job.
 *
 * The watchdog is in the job's process group, so it must survive every one of them. SIGWINCH
 * and SIGTSTP are forwarded too, but they do not end a process.
 */
import { constants } from 'node:os';

const ENDING: readonly NodeJS.Signals[] = [
  'SIGHUP',
  'SIGINT',
  'SIGQUIT',
  'SIGTERM',
  'SIGUSR1',
  'SIGUSR2',
  'SIGALRM',
  'SIGVTALRM',
  'SIGABRT',
  'SIGXCPU',
  'SIGIO',
  'SIGPWR',
];

/** Signals that end a process by default. One that arrives before the job starts cancels it. */
export const ENDING_SIGNALS = ENDING.filter((signal) => signal in constants.signals);

/**
 * Ends this process without Node's shutdown. That joins the compiler threads, and never returns if
 * one of them waits for a garbage collection (nodejs/node#54918).
 */
export function killSelf(): never {
  for (;;) process.kill(process.pid, 'SIGKILL');
}
