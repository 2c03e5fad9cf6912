/** No fault at any step of a seeded program loses a deposit, or leaves its lock taken. */
import t from 'tap';
import { type Fault, judge, SEEDS } from './users-programs.js';

const FAULTS: [Fault, number[]][] = [
  ['loss', SEEDS],
  ['close', SEEDS],
  ['close of the session', SEEDS],
  ['collection', [9]],
];

for (const [fault, seeds] of FAULTS) {
  t.test(`a ${fault} at any step loses no deposit`, async (t) => {
    for (const seed of seeds) {
      const { program, ...steps } = await judge(seed, fault);
      t.strictSame(steps, { lost: [], stuck: [] }, JSON.stringify(program));
    }
  });
}
