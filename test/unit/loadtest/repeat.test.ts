/** A round of another build is repeated only if it lost its leader or was invalid. */
import t from 'tap';
import { LeaderLost } from '../../../loadtest/cluster/target.js';
import { repeatUntilValid } from '../../../loadtest/rounds/repeat.js';

function after(...outcomes: (Error | string)[]) {
  const round = async () => {
    const outcome = outcomes.shift() ?? 'good';
    if (outcome instanceof Error) throw outcome;
    return outcome;
  };
  return repeatUntilValid(round, (result) => result === 'good');
}

t.test('a failed round is repeated at most twice', async (t) => {
  const lost = new LeaderLost('lost');
  t.strictSame(await after(), { result: 'good', repeats: 0 });
  t.strictSame(await after(lost, 'bad'), { result: 'good', repeats: 2 });
  t.strictSame(await after('bad', 'bad', 'bad'), { result: 'bad', repeats: 2 });
  await t.rejects(after(lost, lost, lost), /lost/);
  await t.rejects(after(new Error('other')), /other/);
});
