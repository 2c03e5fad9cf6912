import t from 'tap';
import { growthOf } from './growth.js';

/** Which measures grow, in a run with one sample of the given size in each second. */
function growing(sizes: readonly number[], runMs = sizes.length * 1_000): string[] {
  const samples = sizes.map((residentMib, at) => {
    return { atMs: at * 1_000, usage: { node: { residentMib, descriptors: 40 } } };
  });
  return growthOf(samples, runMs).flatMap(({ measure, isFlat }) => (isFlat ? [] : measure));
}

/** A run of 600 samples. */
const run = (sizeAt: (second: number) => number) =>
  Array.from({ length: 600 }, (_, at) => sizeAt(at));

t.test('the last quarter may be 3.75 % above the third', async (t) => {
  t.same(growing([10, 50, 100, 103]), []);
  t.same(growing([10, 50, 100, 104]), ['residentMib']);
  t.same(growing([500, 500, 100, 104]), ['residentMib'], 'the first half excuses nothing');
});

t.test('peaks that keep rising are growth, but a single high one is not', async (t) => {
  t.same(growing(run((at) => (at % 10 === 0 ? 150 + at / 20 : 100))), ['residentMib']);
  t.same(growing(run((at) => (at === 590 ? 150 : 100))), []);
  t.same(growing(run((at) => (at === 310 ? 500 : 100 + at / 20))), ['residentMib']);
});

t.test('a quarter without samples is not flat', async (t) => {
  t.same(growing([100, 100, 100], 4_000), ['residentMib', 'descriptors']);
});
