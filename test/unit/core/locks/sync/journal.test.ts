/** What the version vectors say about changes. */
import t from 'tap';
import { isCopy, isNext, stableVector } from '../../../../../src/core/locks/sync/journal.js';
import { change, origin, vector } from './changes.js';

t.test('a change is taken only after every change that it has seen', async (t) => {
  t.ok(isNext(vector('a1 b1'), change('b2 a1')));
  t.notOk(isNext(vector('a1 b1'), change('b3 a1')));
  t.notOk(isNext(vector('a1 b1'), change('b2 a2')));
});

t.test('copies stem from one request, and neither has seen the other', async (t) => {
  const made = (seen: string, request = 'same') => change(seen, [], { request });
  t.ok(isCopy(made('a1'), made('b1')));
  t.notOk(isCopy(made('a1'), made('b1', 'another')));
  t.notOk(isCopy(made('a1'), made('b1 a1')));
  t.notOk(isCopy(made('b1 a1'), made('a1')));
});

t.test('nothing is stable while a change of a lost cluster is on its way', async (t) => {
  const stable = (report: string) =>
    stableVector([change('a1')], vector('a1'), new Map([[origin('b'), vector(report)]]));
  t.strictSame(stable('a1'), vector('a1'));
  t.strictSame(stable('a1 c1'), {});
});
