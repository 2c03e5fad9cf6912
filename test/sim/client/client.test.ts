/** A few seeds of the client simulation, their replay, and a catch of each bug planted there. */
import { execFile } from 'node:child_process';
import { promisify } from 'node:util';
import t from 'tap';
import { compiledFile } from '../../repo/paths.js';
import { sized } from '../../repo/size.js';
import { changedSources } from '../planted/image.js';
import { patchesOf } from '../planted/plants.js';
import { CLIENT_PLANTS } from './plants.js';
import type { QuickResults } from './quick-worker.js';

/** With faults (1, 2, 3), with only a killed crowd (4), and with a burst of 1,100 locks (300). */
const SEEDS = [1, 2, 3, 4, 300];

const PLANTS = CLIENT_PLANTS.filter(({ theme }) => theme === undefined);

// The runner bounds the time of a file.
t.setTimeout(0);

async function inWorker(words: readonly (number | string)[]): Promise<QuickResults> {
  const worker = compiledFile('test/sim/client/quick-worker.ts');
  const { stdout } = await promisify(execFile)(process.execPath, [worker, ...words.map(String)]);
  return JSON.parse(stdout) as QuickResults;
}

/** The hunt takes longer than the seeds. */
const HUNT = sized([], ['planted']);
const { runs, catches } = await inWorker([...SEEDS, ...HUNT]);

t.test('the shipped client breaks no rule, and every checker has work', async (t) => {
  t.strictSame(
    runs.map(({ seed, problems }) => [seed, problems]),
    SEEDS.map((seed) => [seed, []]),
  );
  t.ok(runs.reduce((sum, { faults }) => sum + faults, 0) > SEEDS.length, 'faults were injected');
  for (const checker of new Set(PLANTS.map((plant) => plant.checker))) {
    const count = runs.reduce((sum, { seen }) => sum + (seen[checker] ?? 0), 0);
    t.ok(count > SEEDS.length, `${checker} looked at ${count} things`);
  }
  const inRuns = runs.reduce((sum, { seen }) => sum + (seen['fast path'] ?? 0), 0);
  // The callers tag their acquires with metadata, so only their releases are ordinary.
  t.ok(inRuns > 1_100, `${inRuns} of its operations took the fast path`);
});

t.test('a seed gives the same trace in another process and after other seeds', async (t) => {
  const again = await inWorker([3, 1]);
  t.strictSame(again.runs, [runs[2], runs[0]]);
  t.equal(new Set(runs.map(({ digest }) => digest)).size, SEEDS.length, 'other seeds differ');
});

t.test('every planted bug fits the source, and at full size is caught', async (t) => {
  for (const plant of PLANTS) {
    const { name, checker } = plant;
    t.doesNotThrow(() => changedSources(patchesOf(plant)), name);
    if (HUNT.length > 0) t.type(catches[name], 'number', `${checker}, seed ${catches[name]}`);
  }
});
