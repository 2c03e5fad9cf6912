/**
 * Runs odd seeds on the product as it is, and even seeds on a copy with limits so tight that
 * windows fill, batches split and entries are evicted. The copy is built elsewhere, because the
 * compiler's heap would slow every full garbage collection.
 */
import path from 'node:path';
import { pathToFileURL } from 'node:url';
import { type ChaosResult, runChaos } from './chaos.js';
import { runClientSeed, runPrimitivesSeed } from './client/run.js';
import { runPathsSeed } from './paths/run.js';
import { runShardsSeed } from './shards/run.js';
import type { Scenario } from './sweep.js';

export type RunSeed = (seed: number) => ChaosResult;

/** Loads both builds; `image` is the directory of the tight one (withTightImage). */
export async function openRunner(image: string): Promise<RunSeed> {
  const url = pathToFileURL(path.join(image, 'test/sim/chaos.js')).href;
  const tight = (await import(url)) as { runChaos: RunSeed };
  return (seed) => (seed % 2 === 0 ? tight.runChaos(seed) : runChaos(seed));
}

/** All but the plain client simulation need the tight build in `image`. */
export async function openScenario(name: string, image = ''): Promise<Scenario> {
  if (name === 'client') return { name, runSeed: runClientSeed };
  if (name === 'paths') {
    const url = pathToFileURL(path.join(image, 'test/sim/paths/run.js')).href;
    const tight = (await import(url)) as { runPathsSeed: typeof runPathsSeed };
    return { name, runSeed: (seed) => (seed % 2 === 0 ? tight.runPathsSeed : runPathsSeed)(seed) };
  }
  if (name === 'shards') {
    const url = pathToFileURL(path.join(image, 'test/sim/shards/run.js')).href;
    const tight = (await import(url)) as { runShardsSeed: typeof runShardsSeed };
    return {
      name,
      runSeed: (seed) => (seed % 2 === 0 ? tight.runShardsSeed : runShardsSeed)(seed),
    };
  }
  if (name !== 'primitives') return { runSeed: await openRunner(image) };
  const url = pathToFileURL(path.join(image, 'test/sim/client/run.js')).href;
  const tight = (await import(url)) as { runPrimitivesSeed: typeof runPrimitivesSeed };
  // One seed in four has no faults, so the build must not follow the seed's parity.
  const isTight = (seed: number): boolean => seed % 3 === 0;
  return {
    name,
    runSeed: (seed) => (isTight(seed) ? tight : { runPrimitivesSeed }).runPrimitivesSeed(seed),
  };
}
