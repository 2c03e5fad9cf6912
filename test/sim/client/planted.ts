/**
 * Runs seeds against clients and guards with planted bugs. A seed counts only if it passes with the
 * shipped library, and a bug is caught only by the checker that it names.
 */
import { rmSync } from 'node:fs';
import path from 'node:path';
import { pathToFileURL } from 'node:url';
import { buildClientImage } from '../planted/image.js';
import { patchesOf, seedsOf, selectPlants } from '../planted/plants.js';
import { TypeCheck } from '../planted/type-check.js';
import type { Range } from '../sweep.js';
import { CLIENT_PLANTS, type ClientPlant } from './plants.js';
import { type Library, runClientSeed, runPrimitivesSeed } from './run.js';

export class ClientHunt {
  private images = 0;
  /** By kind of run and seed: whether it passes with the shipped library. */
  private readonly cleanSeeds = {
    plain: new Map<number, boolean>(),
    primitives: new Map<number, boolean>(),
  };

  /** Saves running a seed of the shipped library again. */
  know(hasPrimitives: boolean, seed: number, isClean: boolean): void {
    this.cleanSeeds[hasPrimitives ? 'primitives' : 'plain'].set(seed, isClean);
  }

  /** The first seed that catches `plant`: its own, or one of `range`. Undefined: not caught. */
  async firstCatch(plant: ClientPlant, range: Range): Promise<number | undefined> {
    const library = await this.load(plant);
    const isPlain = plant.theme === undefined;
    const run = isPlain ? runClientSeed : runPrimitivesSeed;
    const isClean = this.cleanSeeds[isPlain ? 'plain' : 'primitives'];
    for (const seed of new Set([plant.seed, ...seedsOf(plant, range)])) {
      const { problems } = await run(seed, library);
      if (!problems.some((problem) => problem.startsWith(`${plant.checker}:`))) continue;
      if (!isClean.has(seed)) isClean.set(seed, (await run(seed)).problems.length === 0);
      if (isClean.get(seed) === true) return seed;
    }
    return undefined;
  }

  private async load(plant: ClientPlant): Promise<Library> {
    this.images += 1;
    const image = buildClientImage(`client-${process.pid}-${this.images}`, patchesOf(plant));
    const load = (file: string) => import(pathToFileURL(path.join(image, 'src', file)).href);
    try {
      const { connectWith } = await load('client/connect.js');
      return { connect: connectWith, rule: await load('guards/fence.js') };
    } finally {
      rmSync(image, { recursive: true, force: true });
    }
  }
}

/**
 * Hunts each bug whose name contains one of `words`, or all of them: with its recorded seed, and
 * then in `range`. Resolves with the exit code.
 */
export async function runClientPlants(
  words: readonly string[],
  range: Range,
  say: (line: string) => void,
): Promise<number> {
  const plants = selectPlants(CLIENT_PLANTS, words);
  const faults = new TypeCheck().faultsOfEach(plants.map(patchesOf));
  const hunt = new ClientHunt();
  let caught = 0;
  for (const [at, plant] of plants.entries()) {
    const fault = faults[at]?.[0];
    const seed = fault === undefined ? await hunt.firstCatch(plant, range) : undefined;
    if (seed === undefined) {
      say(`${plant.name}: ${fault === undefined ? 'NOT CAUGHT' : `BROKEN: ${fault}`}`);
      continue;
    }
    caught += 1;
    const advice = seed === plant.seed ? '' : `; record it in place of seed ${plant.seed}`;
    say(`${plant.name}: ${plant.checker}, seed ${seed}${advice}`);
  }
  say(`${caught} of ${plants.length} caught`);
  return caught === plants.length && caught > 0 ? 0 : 1;
}
