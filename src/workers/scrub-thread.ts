/** The thread for one pass of the disk scrub. It reads at a bounded rate, and can be paused. */

import { setTimeout as delay } from 'node:timers/promises';
import { parentPort, workerData } from 'node:worker_threads';
import { MS_PER_S } from '../collections/units.js';
import type { OptionalKeys } from '../storage/encryption/cipher.js';
import type { ScrubFault } from '../storage/scrub/fault.js';
import { SCRUB_REST, type ScrubResult, scrubPass } from '../storage/scrub/scrub-pass.js';
import { lowerThreadPriority } from './thread-priority.js';

export interface ScrubTask {
  readonly dataDirectory: string;
  readonly keys?: OptionalKeys;
  readonly bytesPerSecond: number;
  /** Delay before suspected damage is read again. */
  readonly restMs: number;
  /** A command waits for the pass, so it runs at the node's own priority. */
  readonly isUrgent: boolean;
}

export interface ScrubControl {
  readonly isPaused: boolean;
}

export type ScrubReport =
  | { readonly kind: 'read'; readonly bytes: number }
  | { readonly kind: 'fault'; readonly fault: ScrubFault }
  | { readonly kind: 'done'; readonly result: ScrubResult };

/** Bytes between two progress reports and checks for a pause. */
const SLICE_BYTES = 256 * 1_024;
const PAUSE_POLL_MS = 50;

const task = workerData as ScrubTask;
let isPaused = false;

function post(report: ScrubReport): void {
  parentPort?.postMessage(report);
}

/** Sleeps to keep to the rate, and for as long as the scrub is paused. */
async function keepPace(bytes: number, sinceMs: number): Promise<void> {
  const dueMs = (bytes / task.bytesPerSecond) * MS_PER_S;
  await delay(Math.max(0, dueMs - (performance.now() - sinceMs)));
  while (isPaused) await delay(PAUSE_POLL_MS);
}

async function run(): Promise<void> {
  const pass = scrubPass(task.dataDirectory, (fault) => post({ kind: 'fault', fault }), task.keys);
  let slice = 0;
  let sinceMs = performance.now();
  for (let step = pass.next(); ; step = pass.next()) {
    if (step.done === true) {
      post({ kind: 'read', bytes: slice });
      post({ kind: 'done', result: step.value });
      return;
    }
    const isRest = step.value === SCRUB_REST;
    if (!isRest) slice += step.value;
    if (!isRest && slice < SLICE_BYTES) continue;
    post({ kind: 'read', bytes: slice });
    if (isRest) await delay(task.restMs);
    await keepPace(slice, sinceMs);
    slice = 0;
    sinceMs = performance.now();
  }
}

parentPort?.on('message', (control: ScrubControl | null) => {
  if (control === null) process.exit(); // ends this thread only
  ({ isPaused } = control);
});
if (!task.isUrgent) lowerThreadPriority();
await run();
// The port keeps the thread alive while it listens.
parentPort?.close();
