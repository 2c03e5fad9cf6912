/**
 * Random logs give the same outcomes, completions, events and digests with the fast path on and off.
 * The naive machine judges the one that has it on, as in the other tests of the model.
 */
import t from 'tap';
import { sized } from '../repo/size.js';
import { checkLogs, runsOr } from './check-logs.js';
import { Comparison, differences } from './comparison.js';
import { Coverage } from './coverage.js';
import { ProductionMachine } from './production-machine.js';
import { checkUsage } from './production-views.js';

const ENTRIES_MAX = 150;

t.setTimeout(0);

t.test('the fast path and the general path agree after every entry', async (t) => {
  const logs = runsOr(sized(200, 2_000));
  const taken = { grants: 0, releases: 0, whileOff: 0 };
  checkLogs(t, logs, ENTRIES_MAX, 'all', (log) => {
    const comparison = new Comparison(log);
    for (const entry of log.entries) comparison.applyEntry(entry, new Coverage());
    const [on, off] = [new ProductionMachine(log.settings), new ProductionMachine(log.settings)];
    off.usesRuns = false;
    for (const { stamp, commands, featureLevel } of comparison.entries) {
      const [got, wanted] = [on, off].map((each) => {
        return [each.apply(stamp, commands, featureLevel), each.digest(), each.counts];
      });
      const lines = differences(got, wanted, `entry at ${stamp}`);
      if (lines.length > 0) throw new Error(`${lines.join('\n')}\n${comparison.describe()}`);
    }
    checkUsage(on.machine);
    taken.grants += on.inRuns.grants;
    taken.releases += on.inRuns.releases;
    taken.whileOff += off.inRuns.grants + off.inRuns.releases;
  });
  t.ok(taken.grants > logs, `${taken.grants} grants took the fast path`);
  t.ok(taken.releases > logs, `${taken.releases} releases took the fast path`);
  t.equal(taken.whileOff, 0);
});
