/** A round of another build is repeated only if it lost its leader, and only twice. */
import t from 'tap';
import { repeatIfLeaderLost } from '../../../loadtest/repeat.js';
import { LeaderLost } from '../../../loadtest/target.js';

async function outcomeAfter(errors: Error[]) {
  let repeats = 0;
  const round = async () => {
    if (errors.length > 0) throw errors.shift();
    return 'report';
  };
  const result = await repeatIfLeaderLost(round, () => {
    repeats += 1;
  }).catch((error) => error.message);
  return [result, repeats];
}

t.test('a round is repeated after a lost leader', async (t) => {
  const lost = (count: number) => Array.from({ length: count }, () => new LeaderLost('lost'));
  t.same(await outcomeAfter([]), ['report', 0]);
  t.same(await outcomeAfter(lost(2)), ['report', 2]);
  t.same(await outcomeAfter(lost(3)), ['lost', 2]);
  t.same(await outcomeAfter([new Error('other')]), ['other', 0]);
});
