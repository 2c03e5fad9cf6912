/**
 * Runs seeds on one image until one fails: `plant-worker.js IMAGE SCENARIO CHECKER SEED…`. Prints
 * { seed, problem } or { seed: 0 } as JSON. It is a separate process because a planted bug may loop
 * forever.
 */
import path from 'node:path';
import { pathToFileURL } from 'node:url';
import type { Scenario } from '../sweep.js';

const RUNNERS: Record<string, [file: string, name: string]> = {
  primitives: ['client/run.js', 'runPrimitivesSeed'],
  shards: ['shards/run.js', 'runShardsSeed'],
  paths: ['paths/run.js', 'runPathsSeed'],
};

const [image = '', scenario = '', checker = '', ...seeds] = process.argv.slice(2);
const [file, name] = RUNNERS[scenario] ?? ['chaos.js', 'runChaos'];
const loaded = await import(pathToFileURL(path.join(image, 'test/sim', file)).href);
const runSeed: Scenario['runSeed'] = loaded[name];
let found = { seed: 0, problem: '' };
for (const seed of seeds.map(Number)) {
  const problem = (await runSeed(seed)).problems.find((each) => each.startsWith(checker));
  if (problem === undefined) continue;
  found = { seed, problem };
  break;
}
process.stdout.write(`${JSON.stringify(found)}\n`);
