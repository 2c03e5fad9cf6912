/** A cluster may join the shards only if it merges their changes by the same rules. */
import t from 'tap';
import { levelToJoin } from '../../../src/ops/shards/levels.js';
import type { ShardSet } from '../../../src/ops/shards/shard-set.js';

function levelBeside(...levels: number[]): Promise<number> {
  const attached = levels.map((feature_level) => ({
    link: {
      readSyncStatus: async () => ({ syncing: true }),
      readStatus: async () => ({ feature_level }),
    },
  }));
  return levelToJoin({ attached } as unknown as ShardSet);
}

t.test('it needs the newest rules that every shard has', async (t) => {
  t.equal(await levelBeside(12, 10), 10);
  t.equal(await levelBeside(12, 11), 11);
  t.equal(await levelBeside(12, 12), 12);
  t.equal(await levelBeside(13, 13), 12, 'a level that changes no rule of a merge is not needed');
});
