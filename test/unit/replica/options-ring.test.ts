/** The packed options of events read back as they were written. */
import t from 'tap';
import { OWNER_BYTES_MAX } from '../../../src/limits.js';
import { OptionsRing } from '../../../src/replica/events/options-ring.js';
import type { EventOptions } from '../../../src/schema/rows/lease-options.js';
import { DEFAULT_OPTIONS } from '../../../src/schema/rows/lease-options.js';

const CAPACITY = 2_048;
const FIRST = 2 ** 40;

function optionsAt(at: number): EventOptions | null {
  if (at % 5 === 0) return null;
  return {
    ...{ mode: at % 3, permits: at, capacity: at + 1, setSize: 1 + (at % 64) },
    ...{ lockDelayMs: at + 2, holdMsMax: at + 3, holdMsMin: at + 4 },
    ...{ asksYield: at % 2 === 0, isBestEffort: at % 4 < 2 },
    owner: at % 7 === 0 ? null : new Uint8Array(1 + (at % OWNER_BYTES_MAX)).fill(at),
    ...(at % 3 === 0 && { previousToken: FIRST + at }),
    ...(at % 11 === 0 && { unavailableUntil: at * 1_000 }),
  };
}

t.test('the newest options are kept, and a plain event has none of an older one', async (t) => {
  const ring = new OptionsRing(CAPACITY);
  const written = Array.from({ length: 2.5 * CAPACITY }, (_, at) => optionsAt(at));
  for (const [at, options] of written.entries())
    if (options !== null) ring.set(FIRST + at, options);
  const read = written.map((_, at) => ring.get(FIRST + at));
  t.strictSame(read.slice(-CAPACITY), written.slice(-CAPACITY));
});

t.test('a cleared ring has no options', async (t) => {
  const ring = new OptionsRing(CAPACITY);
  ring.set(1, DEFAULT_OPTIONS);
  t.strictSame(ring.get(1), DEFAULT_OPTIONS);
  ring.clear();
  t.equal(ring.get(1), null);
});

t.test('the first event after a start has no options of an empty row', async (t) => {
  const ring = new OptionsRing(CAPACITY);
  ring.set(1, DEFAULT_OPTIONS);
  t.equal(ring.get(0), null);
  ring.set(0, DEFAULT_OPTIONS);
  t.strictSame(ring.get(0), DEFAULT_OPTIONS);
});
