/** A million operations on the collections leave nothing for the garbage collector. */

import t from 'tap';
import { runProbe } from '../run-probe.js';

t.test('an operation allocates nothing on the heap', async (t) => {
  const { planted, ...measured } = runProbe('test/unit/collections/allocation-probe.ts');
  t.ok(planted! > 10, 'the probe sees one object an operation', { planted });
  t.equal(Object.keys(measured).length, 10);
  for (const [name, bytes] of Object.entries(measured)) {
    t.ok(bytes < 0.5, `${name}: ${bytes.toFixed(3)} bytes an operation`);
  }
});
