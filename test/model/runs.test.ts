/**
 * Random logs give the same outcomes, completions, events and digests with the fast path on and
 * off. The naive machine judges the one that has it on, as in the other tests of the model.
 */
import t from 'tap';
import { sized } from '../repo/size.js';
import { checkLogs, runsOr } from './check-logs.js';
import { Comparison, differences } from './comparison.js';
import { Coverage } from './coverage.js';
import { type Draft, NAMES } from './drafts.js';
import { ProductionMachine } from './production-machine.js';
import { checkUsage } from './production-views.js';

const ENTRIES_MAX = 150;

/**
 * Few random commands are ordinary, so this turns three in four into what a client mostly sends.
 */
function oftenOrdinary(draft: Draft): Draft {
  if (draft.freeId % 4 === 0) return draft;
  const plain = { ...draft, access: undefined, primitive: undefined };
  if (draft.freeId % 4 === 1) return { ...plain, op: 'release', style: 'none' };
  return {
    ...plain,
    ...{ op: 'acquire', style: 'sequence', sequenceAhead: 1, markBack: draft.markBack ?? 0 },
    ...{ name: draft.historyBack % NAMES.length, oddField: 0, metadata: undefined },
    ...{ expectedAhead: undefined, notAfterAhead: undefined },
    ...(draft.freeId > 3 && { singles: undefined, markBack: 0, waitMs: 0 }),
  };
}

t.setTimeout(0);

t.test('the fast path and the general path agree after every entry', async (t) => {
  const logs = runsOr(sized(100, 2_000));
  const taken = { grants: 0, releases: 0, whileOff: 0 };
  checkLogs(t, logs, ENTRIES_MAX, 'all', (log) => {
    const comparison = new Comparison(log);
    for (const { advanceMs, drafts } of log.entries) {
      comparison.applyEntry({ advanceMs, drafts: drafts.map(oftenOrdinary) }, new Coverage());
    }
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
  t.ok(taken.grants > 5 * logs, `${taken.grants} grants took the fast path`);
  t.ok(taken.releases > 5 * logs, `${taken.releases} releases took the fast path`);
  t.equal(taken.whileOff, 0);
});
