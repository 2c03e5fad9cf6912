/** A few seeds of the client simulation with all primitives, and the bugs planted there. */
import { execFile } from 'node:child_process';
import { promisify } from 'node:util';
import t from 'tap';
import { compiledFile } from '../../repo/paths.js';
import { sized } from '../../repo/size.js';
import { changedSources } from '../planted/image.js';
import { patchesOf } from '../planted/plants.js';
import { HOLDER_PLANTS } from './holder-plants.js';
import type { QuickResults } from './quick-worker.js';

/** Three of each theme. */
const SEEDS = Array.from({ length: 21 }, (_, at) => String(at + 1));
const PRIMITIVES = [
  ...['co-readers', 'co-permits', 'sets', 'upgrades', 'downgrades', 'deadlocks', 'delays'],
  ...['maximum holds', 'yield requests', 'take-overs', 'unfinished ends'],
];
const CHECKERS = ['model', ...new Set(HOLDER_PLANTS.map(({ checker }) => checker))];
/** The hunt takes twice as long as the seeds. */
const HUNT = sized([], ['planted']);

// The runner bounds the time of a file.
t.setTimeout(0);

const words = [compiledFile('test/sim/client/quick-worker.ts'), 'primitives', ...SEEDS, ...HUNT];
const { stdout } = await promisify(execFile)(process.execPath, words);
const { runs, catches } = JSON.parse(stdout) as QuickResults;

t.test('no rule is broken, every primitive occurs, and every checker has work', async (t) => {
  t.strictSame(
    runs.flatMap(({ problems }) => problems),
    [],
  );
  for (const name of [...PRIMITIVES, ...CHECKERS, 'fast path']) {
    const count = runs.reduce((sum, { seen }) => sum + (seen[name] ?? 0), 0);
    t.ok(count > 0, `${name}: ${count}`);
  }
});

t.test('every planted bug fits the source, and at full size is caught', async (t) => {
  for (const plant of HOLDER_PLANTS) {
    const { name, checker } = plant;
    t.doesNotThrow(() => changedSources(patchesOf(plant)), name);
    if (HUNT.length > 0) t.type(catches[name], 'number', `${checker}, seed ${catches[name]}`);
  }
});
