/** One seed of each theme of the simulation with shards. `npm run sim -- --shards` runs more. */
import t from 'tap';
import { SHARD_THEMES } from './plan.js';
import { runShardsSeed } from './run.js';

const EXPECTED = [
  ...['shard add', 'shard move', 'shard sync', 'shard rejoin', 'shard remove'],
  ...['one owner', 'claims at the owner', 'tokens', 'one effect', 'safe deadline', 'reads'],
  ...['streams', 'isolation', 'grants after a move', 'replays after a move'],
];

t.setTimeout(0);

t.test('a seed of each theme passes, and gives the checkers work', async (t) => {
  const unseen = new Set(EXPECTED);
  for (const [seed, theme] of SHARD_THEMES.entries()) {
    const { problems, seen } = await runShardsSeed(seed);
    t.strictSame(problems, [], theme);
    for (const [what, count] of seen) if (count > 0) unseen.delete(what);
  }
  t.strictSame([...unseen], []);
});

t.test('a watch ends when a restore takes back slots that were on their way', async (t) => {
  const { problems, trace } = await runShardsSeed(1000);
  t.strictSame(problems, []);
  t.match(
    trace().join('\n'),
    /move killed at shard_copy.*restore: main.*p3 watches ''.*rejoin: done.*p3 watches ''/s,
  );
});

t.test('a seed determines its run', async (t) => {
  const seed = SHARD_THEMES.indexOf('restores');
  const [first, second] = [await runShardsSeed(seed), await runShardsSeed(seed)];
  t.equal(second.digest, first.digest);
  t.strictSame(second.trace(), first.trace());
});
