/**
 * `npm run sim -- --planted [WORD…]`: plants each bug in the cluster and reports the seed that
 * catches it. A bug that survives the search shows a gap in the simulator. One that fails to
 * compile, crashes or times out is reported as BROKEN.
 */
import { Hunt } from './hunt.js';
import { type Plant, patchesOf } from './plants.js';
import { readSeeds, recordSeed } from './recorded-seeds.js';
import { TypeCheck } from './type-check.js';

const NAME_COLUMNS = 76;
const SAID_COLUMNS = 110;

export interface PlantedOptions {
  readonly jobs: number;
  /** Seeds to search when the recorded one does not catch a bug. */
  readonly seedsMax: number;
  /** Write each catching seed to seeds.json. */
  readonly records: boolean;
  readonly say: (line: string) => void;
}

/** Prints the rows of one bug. True: caught. */
async function runPlant(plant: Plant, hunt: Hunt, options: PlantedOptions): Promise<boolean> {
  const { seedsMax, records, say } = options;
  const recorded = readSeeds().get(plant.name);
  const found = await hunt.firstCatch(plant, seedsMax);
  const name = plant.name.padEnd(NAME_COLUMNS);
  if (found === null) {
    say(`${name} NOT CAUGHT in ${seedsMax} seeds`);
    return false;
  }
  say(`${name} ${`seed ${found.seed}`.padEnd(12)} ${found.checker}`);
  say(`    ${found.said.slice(0, SAID_COLUMNS)}`);
  if (found.seed === recorded) return true;
  if (records) recordSeed(plant.name, found.seed);
  const why = recorded === undefined ? 'it had no seed' : `seed ${recorded} no longer catches it`;
  say(`    searched, because ${why}; ${records ? 'recorded' : '--record saves the new seed'}`);
  return true;
}

/** Hunts `plants`, `jobs` at once. Resolves with the exit code. */
export async function runPlanted(
  plants: readonly Plant[],
  options: PlantedOptions,
): Promise<number> {
  const hunt = new Hunt(readSeeds());
  let caught = 0;
  const waiting = plants.entries();
  const work = async (faults: readonly string[][]): Promise<void> => {
    for (const [at, plant] of waiting) {
      try {
        const fault = faults[at]?.[0];
        if (fault !== undefined) throw new Error(fault);
        if (await runPlant(plant, hunt, options)) caught += 1;
      } catch (error) {
        const reason = error instanceof Error ? error.message : String(error);
        options.say(`${plant.name.padEnd(NAME_COLUMNS)} BROKEN: ${reason}`);
      }
    }
  };
  try {
    // The controls run in other processes while this one checks the types.
    const preparing = hunt.prepare(plants);
    const faults = new TypeCheck().faultsOfEach(plants.map(patchesOf));
    await preparing;
    await Promise.all(Array.from({ length: options.jobs }, () => work(faults)));
  } finally {
    hunt.close();
  }
  options.say(`${caught} of ${plants.length} caught`);
  return caught === plants.length && caught > 0 ? 0 : 1;
}
