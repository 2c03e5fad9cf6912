/** ValueCounts against a plain list. */
import t from 'tap';
import { Prng } from '../../../src/collections/prng.js';
import { ValueCounts } from '../../../src/collections/value-counts.js';

t.test('it knows the least of the values that are present', async (t) => {
  const [random, counts, list] = [new Prng(1), new ValueCounts(), [] as number[]];
  let faults = 0;
  for (let step = 0; step < 20_000; step += 1) {
    const isRising = step % 1_000 < 500;
    if (list.length === 0 || random.below(4) < (isRising ? 3 : 1)) {
      list.push(random.below(300));
      counts.add(list.at(-1)!, 1);
    } else counts.add(list.splice(random.below(list.length), 1)[0]!, -1);
    if (counts.least !== Math.min(...list) || counts.distinct !== new Set(list).size) faults += 1;
  }
  t.equal(faults, 0);
});
