/**
 * The list of planted bugs fits the current sources, and the simulator catches a sample of them.
 * The whole list is a command of its own: npm run sim -- --planted.
 */
import t from 'tap';
import { matchExactly } from '../../repo/match-exactly.js';
import { sized } from '../../repo/size.js';
import { Hunt } from './hunt.js';
import { changedSources, TIGHT_LIMITS } from './image.js';
import { PLANTS, type Plant, patchesOf } from './plants.js';
import { readSeeds } from './recorded-seeds.js';
import { TypeCheck } from './type-check.js';

const LEAST = 30;
const CAUGHT_BY_SEED_1 = 'raft: two of five are a majority';
const HUNTED = sized(
  [CAUGHT_BY_SEED_1],
  [
    CAUGHT_BY_SEED_1,
    'storage: the checksum of a record is not looked at',
    'locks: the last waiter is granted first',
    'access: a connection outlives the revocation of its token',
  ],
);

// The runner bounds the time of a file, and the search for a bug takes minutes at full size.
t.setTimeout(0);

t.test('every bug of the list can be planted', (t) => {
  t.ok(PLANTS.length >= LEAST, `${PLANTS.length} bugs`);
  t.equal(new Set(PLANTS.map(({ name }) => name)).size, PLANTS.length, 'each has its name');
  for (const plant of PLANTS) {
    t.doesNotThrow(() => changedSources([...TIGHT_LIMITS, ...patchesOf(plant)]), plant.name);
  }
  t.end();
});

t.test('every bug has a recorded seed, and every recorded seed a bug', (t) => {
  const names = PLANTS.map(({ name }) => name);
  t.strictSame([...readSeeds().keys()], names, 'npm run sim -- --planted --record writes them');
  t.end();
});

t.test('a patch that does not compile is not mistaken for a caught bug', (t) => {
  const types = new TypeCheck();
  const [first] = PLANTS as [Plant];
  const patches = patchesOf(first);
  t.same(types.faultsOf(patches), []);
  const broken = patches.map((patch) => ({ ...patch, replace: `${patch.replace} nowhere.at();` }));
  matchExactly(t, types.faultsOf(broken), [/./]);
  t.same(types.faultsOf(patches), [], 'the one before leaves nothing');
  const unfit = [{ ...first, find: 'nowhere.at();' }];
  const counts = types.faultsOfEach([patches, broken, unfit]).map(({ length }) => length > 0);
  t.strictSame(counts, [false, true, true], 'also when they are checked together');
  t.end();
});

t.test('a sample of the bugs is caught', async (t) => {
  const hunt = new Hunt(readSeeds());
  t.teardown(() => hunt.close());
  for (const name of HUNTED) {
    const found = await hunt.firstCatch(PLANTS.find((each) => each.name === name) as Plant);
    t.ok(found, `${name}: ${found?.checker} at seed ${found?.seed}: ${found?.said}`);
  }
});
