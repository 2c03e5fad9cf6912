/** One seed of each theme of the simulation with shards. `npm run sim -- --shards` runs more. */
import t from 'tap';
import { SHARD_THEMES } from './plan.js';
import { runShardsSeed } from './run.js';

const EXPECTED = [
  ...['shard add', 'shard move', 'shard sync', 'shard rejoin', 'shard remove'],
  ...['one owner', 'claims at the owner', 'tokens', 'one effect', 'safe deadline', 'reads'],
  ...['streams', 'isolation', 'grants after a move', 'replays after a move'],
  ...['made once', 'caller knows', 'nothing comes back', 'spreads nothing', 'fast path'],
];
const ROUNDS_MAX = 100;

t.setTimeout(0);

t.test('a seed of each theme passes, and gives the checkers work', async (t) => {
  const unseen = new Set(EXPECTED);
  const run = async (seed: number, name: string): Promise<void> => {
    const { problems, seen } = await runShardsSeed(seed);
    t.strictSame(problems, [], name);
    for (const [what, count] of seen) if (count > 0) unseen.delete(what);
  };
  for (const [seed, theme] of SHARD_THEMES.entries()) await run(seed, theme);
  // Not every seed restores a backup that has a grant of its own.
  for (let round = 1; round < ROUNDS_MAX && unseen.has('spreads nothing'); round += 1) {
    const seed = round * SHARD_THEMES.length + SHARD_THEMES.indexOf('restored access');
    await run(seed, `seed ${seed}`);
  }
  t.strictSame([...unseen], []);
});

t.test('a watch ends when a restore takes back slots that were on their way', async (t) => {
  const course =
    /move killed at shard_copy.*restore: main.*(p\d+) watches ''.*rejoin: done.*\1 watches ''/s;
  let isReached = false;
  // Any change of the client alters what a seed does, so the test looks for one with this course.
  for (let round = 0; round < ROUNDS_MAX && !isReached; round += 1) {
    const seed = round * SHARD_THEMES.length + SHARD_THEMES.indexOf('lost gives');
    const { problems, trace } = await runShardsSeed(seed);
    t.strictSame(problems, [], `seed ${seed}`);
    isReached = course.test(trace().join('\n'));
  }
  t.ok(isReached);
});

t.test('a seed determines its run', async (t) => {
  const seed = SHARD_THEMES.indexOf('restores');
  const [first, second] = [await runShardsSeed(seed), await runShardsSeed(seed)];
  t.equal(second.digest, first.digest);
  t.strictSame(second.trace(), first.trace());
});
