import t from 'tap';
import { growthOf } from './growth.js';

/** Which measures grow, in a run with one sample of the given size in each second. */
function growing(sizes: readonly number[], runMs = sizes.length * 1_000): string[] {
  const samples = sizes.map((residentMib, at) => {
    return { atMs: at * 1_000, usage: { node: { residentMib, descriptors: 40 } } };
  });
  return growthOf(samples, runMs).flatMap(({ measure, isFlat }) => (isFlat ? [] : measure));
}

t.test('the peak of the last third may be 5 % above that of the middle third', async (t) => {
  t.same(growing([10, 50, 100, 90, 105, 80]), []);
  t.same(growing([10, 50, 100, 90, 80, 106]), ['residentMib']);
  t.same(growing([10, 500, 100, 90, 80, 106]), ['residentMib'], 'the first third excuses nothing');
});

t.test('a third without samples is not flat', async (t) => {
  t.same(growing([100, 100], 3_000), ['residentMib', 'descriptors']);
});
