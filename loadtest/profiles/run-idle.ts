/** The `idle` profile: the CPU time of five nodes that have no client, as a share of one core. */

import type { Target } from '../cluster/target.js';
import type { Load } from '../loads/load.js';
import { cpuOf, cpuSum, totalUs } from '../meters/gauges.js';
import { Meter } from '../meters/meter.js';
import { record, sleep, warmUpMsFor } from '../meters/window.js';
import type { BenchOptions } from '../options.js';
import { rounded } from '../reports/report.js';
import { type Measured, plain } from './run.js';

const MS_PER_S = 1_000;
const US_PER_MS = 1_000;

function noLoad(): Load {
  const done = (): Promise<void> => Promise.resolve();
  return { meter: new Meter(), bytes: 0, open: done, start: done, stop: done, close: done };
}

export async function runIdle(target: Target, options: BenchOptions): Promise<Measured> {
  const { cluster } = target;
  if (cluster === null) throw new Error('idle reads the CPU time of nodes that it started');
  const usedUs = (): number => totalUs(cpuSum(cluster.nodeIds.map((id) => cpuOf(cluster.pid(id)))));
  await sleep(target.beginWarmUp('no load', warmUpMsFor(options.durationS)));
  let share = 0;
  // The window's own CPU readings would include the status requests at its ends.
  const window = await record(target, noLoad(), options.durationS, options.profile, async () => {
    const beforeUs = usedUs();
    const beganMs = performance.now();
    await sleep(options.durationS * MS_PER_S);
    share = (usedUs() - beforeUs) / US_PER_MS / (performance.now() - beganMs);
  });
  return plain(window, { idle_cpu_percent: rounded(100 * share) });
}
