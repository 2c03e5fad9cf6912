/**
 * The `node-cpu` profile: what an operation costs all threads of the nodes. It saturates them,
 * because they spend spare time on smaller entries, and it includes their background work.
 */
import { MS_PER_S } from '../../src/collections/units.js';
import type { Target } from '../cluster/target.js';
import { Probe } from '../meters/probe.js';
import { record, say, sleep, warmUp, warmUpMsFor } from '../meters/window.js';
import type { BenchOptions } from '../options.js';
import { type Measured, plain } from './run.js';
import { closedLoop } from './run-closed.js';

export const EXTENSION_S_MAX = 300;
const POLL_MS = 500;

/** Returns a function that counts the nodes without a snapshot since this call. */
export async function watchSnapshots(target: Target): Promise<() => Promise<number>> {
  const read = async (): Promise<number[]> =>
    (await target.reports()).map(({ counters }) => counters['snapshots_taken'] ?? 0);
  const before = await read();
  return async () => (await read()).filter((count, at) => count === before[at]).length;
}

export async function runNodeCpu(target: Target, options: BenchOptions): Promise<Measured> {
  const { durationS, profile } = options;
  const load = await closedLoop(target, { ...options, durationS: durationS + EXTENSION_S_MAX });
  const probe = await Probe.start();
  target.watch.probe = probe;
  await load.open();
  load.start();
  await warmUp(target, warmUpMsFor(durationS), profile);
  const countLacking = await watchSnapshots(target);
  let lacking = target.nodes;
  const untilSnapshots = async (): Promise<void> => {
    await sleep(durationS * MS_PER_S);
    for (let extraMs = 0; extraMs < EXTENSION_S_MAX * MS_PER_S; extraMs += POLL_MS) {
      const before = extraMs === 0 ? 0 : lacking;
      lacking = await countLacking();
      if (lacking === 0) return;
      if (lacking !== before) say(`waiting for the snapshots of ${lacking} nodes`);
      await sleep(POLL_MS);
    }
  };
  const window = await record(target, load, durationS, profile, () => probe.during(untilSnapshots));
  await load.stop();
  await load.close();
  const detail = `${target.nodes - lacking} of ${target.nodes} nodes made one while it recorded`;
  const checks = [{ name: 'snapshots', isKept: lacking === 0, detail }];
  return { ...plain(window, { probe: probe.reading }), checks };
}
