/**
 * The thread that starts the command of `holdfast lock` and collects its exit status.
 *
 * It stands still while the command runs, so the command stays a zombie after its end until the
 * watchdog has looked at it (job-start.ts).
 */
import { type MessagePort, parentPort, workerData } from 'node:worker_threads';
import {
  Flag,
  type SpawnRequest,
  type SpawnResult,
  spawnCommand,
  type ThreadSetup,
} from './job-start.js';

const { flags, results } = workerData as ThreadSetup;
const watchdog = parentPort as MessagePort;

function answer(result: SpawnResult): void {
  results.postMessage(result);
  Atomics.store(flags, Flag.Answered, 1);
  Atomics.notify(flags, Flag.Answered);
  if ('pid' in result) Atomics.wait(flags, Flag.MayCollect, 0);
}

watchdog.once('message', (request: SpawnRequest) => {
  spawnCommand(request, answer, (exit) => watchdog.postMessage(exit));
});
watchdog.postMessage('ready');
