/** A worker that paces itself rests for longer than it has worked. */
import t from 'tap';
import { Pace } from '../../../src/workers/pace.js';

t.test('a stretch of work is followed by a rest of four times as long', async (t) => {
  let workedMs = 0;
  const pace = new Pace(() => workedMs);
  workedMs = 10;
  const rests = t.capture(Atomics, 'wait');
  pace.restWhenDue();
  t.strictSame(rests.args(), [[new Int32Array(1), 0, 0, 40]], 'it waits on a value that is there');
});

t.test('steps that are shorter together than a stretch bring no rest', async (t) => {
  let workedMs = 0;
  const rests = t.capture(Atomics, 'wait');
  const pace = new Pace(() => workedMs);
  for (const stepMs of [0.25, 0.5, 0.25, 0.5, 500]) {
    workedMs += stepMs;
    pace.restWhenDue();
  }
  t.same(
    rests.args().map((each) => each[3]),
    [4, 50],
  );
});
