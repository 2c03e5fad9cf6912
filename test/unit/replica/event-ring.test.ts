/** What the ring of events says it keeps, it keeps whole, through growth and many rounds. */
import assert from 'node:assert/strict';
import t from 'tap';
import { Prng } from '../../../src/collections/prng.js';
import { NAME_BYTES_MAX } from '../../../src/limits.js';
import { EventRing } from '../../../src/replica/events/event-ring.js';
import { WATCH_EVENTS_LEAST } from '../../../src/replica/limits.js';
import { acquire, LockDriver } from '../core/locks/lock-driver.js';

const EVENTS_MAX = 2 * WATCH_EVENTS_LEAST;
const text = new TextDecoder();

/** Grants of locks with names of up to `bytesMax`; returns how many events are kept at the end. */
function keptOf(bytesMax: number): number {
  const [locks, ring, prng] = [new LockDriver(), new EventRing(EVENTS_MAX), new Prng(bytesMax)];
  const names = [''];
  while (names.length < 3 * EVENTS_MAX) {
    const grants = Array.from({ length: 1 + prng.below(400) }, () => {
      const name = names.length.toString(36).padEnd(1 + prng.below(bytesMax), '/');
      names.push(name);
      return acquire(name, `id-${names.length}`);
    });
    locks.after(0, ...grants);
    ring.record(Reflect.get(locks.machine, 'machine'));
    assert.equal(ring.next, names.length);
    for (let revision = ring.oldest; revision < ring.next; revision += 1) {
      assert.equal(text.decode(ring.nameOf(revision)), names[revision]);
      assert.equal(ring.tokenOf(revision), revision);
    }
  }
  return ring.next - ring.oldest;
}

t.test('with short names, the ring is bounded by its count of events', async (t) => {
  t.equal(keptOf(20), EVENTS_MAX);
});

t.test('with long names, the ring is bounded by their bytes', async (t) => {
  const kept = keptOf(NAME_BYTES_MAX);
  t.ok(kept > EVENTS_MAX / 8 && kept < EVENTS_MAX / 2, `${kept} kept`);
});
