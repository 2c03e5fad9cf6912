/** The packed terms of events read back as they were written. */
import t from 'tap';
import { OWNER_BYTES_MAX } from '../../../src/limits.js';
import { TermsRing } from '../../../src/replica/events/terms-ring.js';
import { type EventTerms, PLAIN_TERMS } from '../../../src/schema/terms.js';

const CAPACITY = 2_048;
const FIRST = 2 ** 40;

function termsAt(at: number): EventTerms | null {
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

t.test('the newest terms are kept, and a plain event has none of an older one', async (t) => {
  const ring = new TermsRing(CAPACITY);
  const written = Array.from({ length: 2.5 * CAPACITY }, (_, at) => termsAt(at));
  for (const [at, terms] of written.entries()) if (terms !== null) ring.set(FIRST + at, terms);
  const read = written.map((_, at) => ring.get(FIRST + at));
  t.strictSame(read.slice(-CAPACITY), written.slice(-CAPACITY));
});

t.test('a cleared ring has no terms', async (t) => {
  const ring = new TermsRing(CAPACITY);
  ring.set(1, PLAIN_TERMS);
  t.strictSame(ring.get(1), PLAIN_TERMS);
  ring.clear();
  t.equal(ring.get(1), null);
});
