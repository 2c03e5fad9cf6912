/** Random histories that are too long for the exhaustive search. */
import assert from 'node:assert/strict';
import t from 'tap';
import { covers, type SharedChange } from '../../../src/core/locks/sync/journal.js';
import { merge } from '../../../src/core/locks/sync/merge.js';
import { FEATURE_LEVEL_MAX } from '../../../src/schema/commands.js';
import { sized } from '../../repo/size.js';
import { naiveMerge } from './naive-merge.js';
import { randomHistory, START } from './random-history.js';
import { orphanIn, type Shard } from './world.js';

const SEEDS = sized(100, 2_500);
const STEPS = 150;

function configOf(changes: SharedChange[]): object {
  const facts = new Map([...Object.entries(START), ...merge(changes, FEATURE_LEVEL_MAX).facts]);
  return Object.fromEntries([...facts].filter(([, value]) => value !== null));
}

t.test('a shard that forgets changes has the facts of one that forgets nothing', async (t) => {
  let [raggedCuts, discards] = [0, 0];
  for (let seed = 1; seed <= SEEDS; seed += 1) {
    let [shard, changes] = [] as unknown as [Shard, SharedChange[]];
    for ([shard, changes] of randomHistory(seed, STEPS)) {
      assert.deepEqual(shard.config, configOf(changes), `seed ${seed}`);
      assert.equal(orphanIn(shard.config), undefined, `seed ${seed}`);
      raggedCuts += Number(shard.journal.some(({ seen }) => !covers(seen, shard.settled)));
    }
    assert.deepEqual(shard.journal, [], `seed ${seed} forgets everything in the end`);
    const merged = merge(changes, FEATURE_LEVEL_MAX);
    assert.deepEqual(merged.facts, naiveMerge(changes), `seed ${seed} follows the plain rules`);
    discards += merged.discarded.size;
  }
  t.ok(raggedCuts > SEEDS, `${raggedCuts} journals had a change beside a forgotten one`);
  t.ok(discards > SEEDS, `${discards} changes were discarded`);
});
