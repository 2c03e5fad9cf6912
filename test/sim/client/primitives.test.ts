/** A few seeds of the client simulation with all primitives. */
import { execFile } from 'node:child_process';
import { promisify } from 'node:util';
import t from 'tap';
import { compiledFile } from '../../repo/paths.js';
import type { QuickResults } from './quick-worker.js';

const SEEDS = Array.from({ length: 24 }, (_, at) => String(at + 1));
const PRIMITIVES = [
  ...['co-readers', 'co-permits', 'sets', 'upgrades', 'downgrades', 'deadlocks', 'delays'],
  ...['maximum holds', 'yield requests', 'take-overs'],
];

// The runner bounds the time of a file.
t.setTimeout(0);

t.test('no rule is broken, and every primitive occurs', async (t) => {
  const words = [compiledFile('test/sim/client/quick-worker.ts'), 'primitives', ...SEEDS];
  const { stdout } = await promisify(execFile)(process.execPath, words);
  const { runs } = JSON.parse(stdout) as QuickResults;
  t.strictSame(
    runs.flatMap(({ problems }) => problems),
    [],
  );
  for (const name of [...PRIMITIVES, 'model']) {
    const count = runs.reduce((sum, { seen }) => sum + (seen[name] ?? 0), 0);
    t.ok(count > 0, `${name}: ${count}`);
  }
});
