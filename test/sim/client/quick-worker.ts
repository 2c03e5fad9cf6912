/**
 * Runs the seeds of client.test.ts and prints their results as JSON. It is a process of its own,
 * because a run forbids the wall clock and takes over unhandled rejections, and tap needs both.
 * Arguments: the seeds to run with the shipped client, `primitives` for that workload, and
 * `planted` to hunt the planted bugs of that workload.
 */
import { runClientSeed, runPrimitivesSeed } from './run.js';

export interface QuickResults {
  readonly runs: {
    readonly seed: number;
    readonly problems: readonly string[];
    readonly digest: string;
    readonly faults: number;
    readonly seen: Record<string, number>;
  }[];
  /** By the name of a planted bug: the seed that caught it, or null. */
  readonly catches: Record<string, number | null>;
}

const FALLBACK_SEEDS = { first: 1, count: 1_000 };
const words = process.argv.slice(2);
const results: QuickResults = { runs: [], catches: {} };
const hasPrimitives = words.includes('primitives');
const runSeed = hasPrimitives ? runPrimitivesSeed : runClientSeed;
for (const word of words.filter((each) => /^\d+$/.test(each))) {
  const { seed, problems, digest, faults, seen } = await runSeed(Number(word));
  results.runs.push({ seed, problems, digest, faults, seen: Object.fromEntries(seen) });
}
if (words.includes('planted')) {
  // Loaded only now, because it brings the TypeScript compiler.
  const { ClientHunt } = await import('./planted.js');
  const { CLIENT_PLANTS } = await import('./plants.js');
  const hunt = new ClientHunt();
  for (const { seed, problems } of results.runs)
    hunt.know(hasPrimitives, seed, problems.length === 0);
  for (const plant of CLIENT_PLANTS.filter(
    ({ theme }) => (theme !== undefined) === hasPrimitives,
  )) {
    results.catches[plant.name] = (await hunt.firstCatch(plant, FALLBACK_SEEDS)) ?? null;
  }
}
process.stdout.write(JSON.stringify(results));
