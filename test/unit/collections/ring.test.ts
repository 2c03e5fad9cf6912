/** A ring is a bounded queue: first in, first out, and push fails at the bound. */

import t from 'tap';
import { FloatRing } from '../../../src/collections/ring.js';
import { fc } from '../../repo/fast-check.js';

/** Runs steps on a ring and on an array: a number is pushed, null shifts. */
function agrees(max: number, steps: readonly (number | null)[]): boolean {
  const ring = new FloatRing(max);
  const model: number[] = [];
  for (const step of steps) {
    if (step !== null) {
      const fits = model.length < max;
      if (fits) model.push(step);
      if (ring.push(step) !== fits) return false;
    } else if (model.length > 0 && ring.shift() !== model.shift()) return false;
    if (ring.length !== model.length) return false;
  }
  return model.every((item) => ring.shift() === item) && ring.length === 0;
}

const bound = fc.oneof(fc.integer({ min: 1, max: 20 }), fc.integer({ min: 1, max: 200 }));
const step = fc.oneof({ weight: 3, arbitrary: fc.double({ noNaN: true }) }, fc.constant(null));
const steps = fc.array(step, { maxLength: 500, size: 'max' });

t.test('agrees with an array', async (t) => {
  fc.assert(fc.property(bound, steps, agrees), { numRuns: 200 });
  t.pass('on random steps');
});

t.test('grows while its items wrap around', async (t) => {
  for (let turned = 0; turned < 16; turned += 1) {
    const ring = new FloatRing(1_000);
    for (let at = 0; at < turned; at += 1) {
      ring.push(-1);
      ring.shift();
    }
    for (let at = 0; at < 1_000; at += 1) {
      if (!ring.push(at)) t.fail(`push ${at}`);
    }
    t.equal(ring.push(1), false, 'full');
    const wanted = Array.from({ length: 1_000 }, (_, at) => at);
    t.strictSame(
      wanted.map(() => ring.shift()),
      wanted,
    );
  }
});

t.test('an empty ring of numbers asserts', async (t) => {
  const ring = new FloatRing(4);
  t.throws(() => ring.shift(), { name: 'AssertionError' });
  ring.push(1);
  t.equal(ring.shift(), 1);
  t.throws(() => ring.shift(), { name: 'AssertionError' });
});

t.test('a ring has a bound of 1 to 2^26', async (t) => {
  for (const max of [0, -1, Number.NaN, 2 ** 26 + 1]) {
    t.throws(() => new FloatRing(max), { name: 'AssertionError' });
  }
});
