/**
 * The process that feeds a recording to one build. It warms up, and then plays one round for each
 * message. Its arguments are the build's root, the role, the recording and a file for a profile.
 */
import { once } from 'node:events';
import { readFileSync, writeFileSync } from 'node:fs';
import { Session } from 'node:inspector/promises';
import { deserialize } from 'node:v8';
import { US_PER_MS } from '../../src/collections/units.js';
import { threadCpuMsOf } from '../measurement.js';
import { LoneNode, loadProduct, type Role } from './lone-node.js';
import { ROUND_STEPS, ROUNDS } from './plan.js';
import type { Recording, Step } from './recording.js';

const SAMPLE_US = 100;

const [root, role, file, profileFile] = process.argv.slice(2) as [string, Role, string, string?];
const { steps, featureLevel, digest } = deserialize(readFileSync(file)) as Recording;
const node = new LoneNode(await loadProduct(root), role, featureLevel);

/** Plays the steps, sends their CPU time in µs for each operation, and waits for the next turn. */
async function play(some: readonly Step[]): Promise<void> {
  const cpuMs = threadCpuMsOf(() => {
    for (const { frames, entries } of some) {
      if (role === 'leader') node.lead(frames);
      else node.follow(entries);
    }
  });
  process.send?.((cpuMs * US_PER_MS) / some.reduce((sum, step) => sum + step.operations, 0));
  await once(process, 'message');
}

const first = steps.length - ROUNDS * ROUND_STEPS;
await play(steps.slice(0, first));
const profiler = profileFile === undefined ? null : new Session();
profiler?.connect();
await profiler?.post('Profiler.enable');
await profiler?.post('Profiler.setSamplingInterval', { interval: SAMPLE_US });
await profiler?.post('Profiler.start');
for (let at = first; at < steps.length; at += ROUND_STEPS) {
  await play(steps.slice(at, at + ROUND_STEPS));
}
const stopped = await profiler?.post('Profiler.stop');
if (profileFile !== undefined) writeFileSync(profileFile, JSON.stringify(stopped?.profile));
process.send?.(node.replica.status().digest === digest);
