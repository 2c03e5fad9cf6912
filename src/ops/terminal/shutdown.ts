/**
 * Ends the `holdfast` process promptly after a signal, or when its standard output is closed.
 *
 * A command that has to clean up asks for a stop signal and gets CLEANUP_MS to do so. Other
 * commands keep the default action of every signal.
 */

/** After this the cluster is no longer waited for; a lease or a wait then ends by its TTL. */
export const CLEANUP_MS = 2_000;
const STOP_SIGNALS: readonly NodeJS.Signals[] = ['SIGINT', 'SIGTERM', 'SIGHUP'];

const stop = new AbortController();
let isStoppable = false;
let cutShortStatus = 0;
let ending: 'exit' | NodeJS.Signals | null = null;

/** Aborts when the command is to end. A second signal of the same kind ends the process at once. */
export function stopSignal(): AbortSignal {
  if (isStoppable) return stop.signal;
  isStoppable = true;
  for (const signal of STOP_SIGNALS) process.once(signal, requestStop);
  // By default Node opens a debugger port on SIGUSR1.
  resetSignal('SIGUSR1');
  return stop.signal;
}

/** Aborts on a stop signal. Unlike stopSignal, it sets no time limit on the cleanup. */
export function untilStopped(): AbortSignal {
  const controller = new AbortController();
  for (const signal of STOP_SIGNALS) process.once(signal, () => controller.abort());
  return controller.signal;
}

/** Stops a command that has asked for the stop signal. Any other command runs to its end. */
export function requestStop(): void {
  if (!isStoppable || stop.signal.aborted) return;
  stop.abort();
  setTimeout(() => process.exit(process.exitCode ?? cutShortStatus), CLEANUP_MS).unref();
}

/** Sets the exit code for the case that the command has not returned after CLEANUP_MS. */
export function setCutShortStatus(status: number): void {
  cutShortStatus = status;
}

/** Makes `finish` end the process although work is pending: by `signal`, or with its status. */
export function endAbruptly(signal: NodeJS.Signals | null): void {
  ending = signal ?? 'exit';
}

/** Restores the default action of a signal, also where Node has installed a handler of its own. */
export function resetSignal(signal: NodeJS.Signals): void {
  process.on(signal, () => undefined).removeAllListeners(signal);
}

/** Called when the command has returned and `process.exitCode` is set. */
export function finish(): void {
  if (ending !== null && ending !== 'exit') {
    resetSignal(ending);
    process.kill(process.pid, ending);
  }
  if (ending !== null) process.exit();
  // A connection attempt may still be pending. Output that is still buffered is written first.
  if (stop.signal.aborted)
    process.stdout.on('error', () => undefined).write('', () => process.exit());
  // A launcher or a preloaded agent may keep the event loop alive for ever.
  setInterval(exitIfWritten, CLEANUP_MS).unref();
}

function exitIfWritten(): void {
  const streams = [process.stdout, process.stderr];
  if (streams.every(({ writableLength }) => writableLength === 0)) process.exit();
}

/** Settles like `work`, or rejects with the signal's reason as soon as it aborts. */
export function unlessAborted<T>(work: Promise<T>, signal: AbortSignal): Promise<T> {
  return new Promise((resolve, reject) => {
    const onAbort = (): void => reject(signal.reason);
    signal.addEventListener('abort', onAbort, { once: true });
    if (signal.aborted) onAbort();
    work.then(resolve, reject).finally(() => signal.removeEventListener('abort', onAbort));
  });
}
