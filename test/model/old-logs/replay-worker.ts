/** Posts the first old log that the build around this file replays differently, or null. */
import { parentPort, workerData } from 'node:worker_threads';
import { type OldLog, readOldLogs } from './records.js';
import { checkOldLog } from './replay.js';

export type Difference = Pick<OldLog, 'name' | 'writtenBy'> | null;

function differs(log: OldLog): boolean {
  try {
    checkOldLog(log);
    return false;
  } catch {
    return true;
  }
}

const logs = readOldLogs(workerData);
// A made-up log counts only if no real one shows the difference.
logs.sort((left, right) => Number(left.writtenBy === null) - Number(right.writtenBy === null));
const found = logs.find(differs);
const difference: Difference = found ? { name: found.name, writtenBy: found.writtenBy } : null;
parentPort?.postMessage(difference);
