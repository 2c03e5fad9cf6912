/**
 * The thread that starts the command of `holdfast lock` and collects its exit status.
 *
 * It stands still while the command runs, so the command stays a zombie after its end until the
 * watchdog has looked at it (job-start.ts).
 */
import { spawn } from 'node:child_process';
import { type MessagePort, parentPort, workerData } from 'node:worker_threads';
import { Flag, type SpawnRequest, type SpawnResult, type ThreadSetup } from './job-start.js';

const { flags, results } = workerData as ThreadSetup;
const watchdog = parentPort as MessagePort;

function answer(result: SpawnResult): void {
  results.postMessage(result);
  Atomics.store(flags, Flag.Answered, 1);
  Atomics.notify(flags, Flag.Answered);
}

function onError({ code = 'UNKNOWN', message }: NodeJS.ErrnoException): void {
  answer({ code, message });
}

watchdog.once('message', ({ file, args, stdio, env }: SpawnRequest) => {
  try {
    const child = spawn(file, args, { stdio, env });
    if (child.pid === undefined) {
      child.once('error', onError);
      return;
    }
    child.once('exit', (status, signal) => watchdog.postMessage({ status, signal }));
    answer({ pid: child.pid });
    Atomics.wait(flags, Flag.MayCollect, 0);
  } catch (error) {
    onError(error as NodeJS.ErrnoException);
  }
});
watchdog.postMessage('ready');
