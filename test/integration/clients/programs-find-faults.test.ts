/** The seeded programs find the lost updates of the TypeScript client of 0.6.0. */
import path from 'node:path';
import { pathToFileURL } from 'node:url';
import t from 'tap';
import { buildOldCommit, testWithOldBuild, VERSION_0_6_COMMIT } from '../../model/older-build.js';
import { judge, SEEDS } from '../../unit/client/lease/users-programs.js';

t.setTimeout(0);

testWithOldBuild(t, 'a close, lazy work and reentrant branches lose deposits', async (t) => {
  const file = path.join(buildOldCommit('whole', VERSION_0_6_COMMIT), 'src/client/connect.js');
  const { connectWith } = await import(pathToFileURL(file).href);
  const failing = new Set<string>();
  for (const seed of SEEDS) {
    const { program, lost } = await judge(seed, 'close', connectWith);
    if (lost.length > 0) failing.add(program.branches.length > 0 ? 'branches' : program.outer);
  }
  const plain = ['finally', 'using', 'dropped', 'elect', 'in order', 'resume'];
  t.strictSame(failing, new Set([...plain, 'generator', 'returned generator', 'branches']));
});
