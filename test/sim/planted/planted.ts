/**
 * `npm run sim -- --planted [WORD…]`: plants each bug and runs seeds until a checker catches it. A
 * bug that survives SEEDS_MAX seeds shows a gap in the simulator. One that fails to compile,
 * crashes or times out is reported as BROKEN.
 */

import { type ExecFileException, execFile } from 'node:child_process';
import { rmSync } from 'node:fs';
import { promisify } from 'node:util';
import { compiledFile } from '../../repo/paths.js';
import { buildImage, TIGHT_LIMITS } from './image.js';
import { PLANTS, type Plant, patchesOf } from './plants.js';
import { TypeCheck } from './type-check.js';

const SEEDS_MAX = 2_000;
const TIME_MS_MAX = Number(process.env['HOLDFAST_PLANT_MS'] ?? 900_000);
const WORDS_MAX = 110;

export interface Catch {
  readonly seeds: number;
  readonly checker: string;
  readonly said: string;
}

/** The first word of a problem names who found it; I5 and I10 are the ledger's. */
function checkerOf(problem: string): string {
  const name = problem.split(':')[0] ?? '';
  return /^I\d+$/.test(name) ? `ledger ${name}` : name;
}

/** Plants one bug in the image `name` and runs seeds against it; answers as `compare` does. */
export async function hunt(plant: Plant, name: string): Promise<Catch | null> {
  const image = buildImage(name, [...TIGHT_LIMITS, ...patchesOf(plant)]);
  const untouched = buildImage(`${name}-untouched`, TIGHT_LIMITS);
  try {
    return await compare(image, untouched, TIME_MS_MAX, plant.every, plant.scenario);
  } finally {
    for (const folder of [image, untouched]) rmSync(folder, { recursive: true, force: true });
  }
}

/**
 * The first seed that fails on `image` and passes on `untouched`. Null: not caught. Rejects when a
 * process crashes, or does not end within `msMax`.
 */
export async function compare(
  image: string,
  untouched: string,
  msMax = TIME_MS_MAX,
  every = 1,
  scenario = '',
): Promise<Catch | null> {
  for (let first = 1; first <= SEEDS_MAX; ) {
    const found = await search(image, first, SEEDS_MAX, msMax, every, scenario);
    if (found === 'late') throw new Error(`no end of its seeds in ${msMax} ms (HOLDFAST_PLANT_MS)`);
    if (found === null) return null;
    // What a seed says without the bug as well says nothing of the bug.
    const control = await search(untouched, found.seeds, found.seeds, msMax, 1, scenario);
    if (control === 'late') throw new Error(`seed ${found.seeds} did not end without the bug`);
    if (control === null) return found;
    first = found.seeds + 1;
  }
  return null;
}

/** The first seed of `first` to `last` that fails on an image. */
async function search(
  image: string,
  first: number,
  last: number,
  msMax: number,
  every: number,
  scenario: string,
): Promise<Catch | null | 'late'> {
  const worker = compiledFile('test/sim/planted/plant-worker.ts');
  const words = [worker, image, String(first), String(last - first + 1), String(every), scenario];
  let printed: string;
  const running = promisify(execFile)(process.execPath, words);
  // Not the timeout option of execFile, whose timer a test cannot replace.
  const timer = setTimeout(() => running.child.kill(), msMax);
  try {
    printed = (await running).stdout;
  } catch (error) {
    const { killed, signal, code, stderr } = error as ExecFileException & { stderr?: string };
    if (killed === true) return 'late';
    throw new Error(`its process ended with ${signal ?? code}\n${stderr?.trim() ?? ''}`);
  } finally {
    clearTimeout(timer);
  }
  const { seed, problem } = JSON.parse(printed) as { seed: number; problem: string };
  if (seed === 0) return null;
  return { seeds: seed, checker: checkerOf(problem), said: problem.split('\n')[0] ?? '' };
}

/** Prints the row of one bug. True: caught. */
async function runPlant(plant: Plant, name: string, types: TypeCheck): Promise<boolean> {
  const say = (words: string) => process.stdout.write(`${plant.name.padEnd(76)} ${words}\n`);
  try {
    const [fault] = types.faultsOf(patchesOf(plant));
    if (fault !== undefined) throw new Error(fault);
    const found = await hunt(plant, name);
    const seeds = found === null ? 'none' : `seed ${found.seeds}`;
    say(`${seeds.padEnd(12)} ${found?.checker ?? 'NOT CAUGHT'}`);
    if (found !== null) process.stdout.write(`    ${found.said.slice(0, WORDS_MAX)}\n`);
    return found !== null;
  } catch (error) {
    say(`BROKEN: ${error instanceof Error ? error.message : String(error)}`);
    return false;
  }
}

/**
 * Runs the plants whose names contain one of `words`, or all, `jobs` at once, each in an image of
 * its own. Resolves with the exit status.
 */
export async function runPlanted(words: readonly string[], jobs: number): Promise<number> {
  const plants = PLANTS.filter(
    ({ name }) => words.length === 0 || words.some((word) => name.includes(word)),
  );
  const types = new TypeCheck();
  const waiting = plants.entries();
  let caught = 0;
  const work = async (): Promise<void> => {
    for (const [at, plant] of waiting) {
      if (await runPlant(plant, `plant-${process.pid}-${at}`, types)) caught += 1;
    }
  };
  await Promise.all(Array.from({ length: jobs }, work));
  process.stdout.write(`${caught} of ${plants.length} caught\n`);
  return caught === plants.length && caught > 0 ? 0 : 1;
}
