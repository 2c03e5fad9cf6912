/** The codecs of the hot path leave nothing to the garbage collector, however large the numbers. */
import t from 'tap';
import { runProbe } from '../run-probe.js';

t.test('an operation allocates nothing on the heap', async (t) => {
  const { planted, ...measured } = runProbe('test/unit/wire/allocation-probe.ts');
  t.ok(planted! > 10, 'the probe sees one object an operation', { planted });
  t.equal(Object.keys(measured).length, 7);
  for (const [name, bytes] of Object.entries(measured)) {
    t.ok(bytes < 1, `${name}: ${bytes.toFixed(3)} bytes an operation`);
  }
});
