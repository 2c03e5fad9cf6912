/** Reads and writes seeds.json, which has the seed that catches each planted bug, by its name. */
import { readFileSync, writeFileSync } from 'node:fs';
import { projectFile } from '../../repo/paths.js';
import { PLANTS } from './plants.js';

const FILE = projectFile('test/sim/planted/seeds.json');

export function readSeeds(): Map<string, number> {
  return new Map(Object.entries(JSON.parse(readFileSync(FILE, 'utf8')) as Record<string, number>));
}

/** Also puts the file in the order of the plants, and drops names that no plant has. */
export function recordSeed(name: string, seed: number): void {
  const seeds = readSeeds().set(name, seed);
  const ordered = Object.fromEntries(PLANTS.map((plant) => [plant.name, seeds.get(plant.name)]));
  writeFileSync(FILE, `${JSON.stringify(ordered, null, 2)}\n`);
}
