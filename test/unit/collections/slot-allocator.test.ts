/** Slots are given out once, in rising order round and round. */

import t from 'tap';
import { capacityFor, SlotAllocator } from '../../../src/collections/slot-allocator.js';
import { fc } from '../../repo/fast-check.js';

t.test('gives out only free slots, and no more rows than twice the live ones', async (t) => {
  const step = fc.record({ isRelease: fc.boolean(), pick: fc.nat() });
  const steps = fc.array(step, { maxLength: 400, size: 'max' });
  fc.assert(
    fc.property(steps, fc.integer({ min: 1, max: 9 }), (list, capacity) => {
      const slots = new SlotAllocator(capacity);
      const live: number[] = [];
      let used = 0;
      for (const { isRelease, pick } of list) {
        if (isRelease && live.length > 0) {
          const [slot] = live.splice(pick % live.length, 1);
          slots.release(slot!);
        } else {
          const slot = slots.allocate();
          if (live.includes(slot) || slot > used || slot > 2 * live.length) return false;
          if (slot === used) used += 1;
          live.push(slot);
        }
        if (slots.count !== live.length || slots.highest !== used - 1) return false;
        if (slots.capacity < used || slots.capacity < capacity) return false;
      }
      for (let slot = -1; slot < used + 20; slot += 1) {
        if (slots.isLive(slot) !== live.includes(slot)) return false;
      }
      return true;
    }),
    { numRuns: 300 },
  );
  t.pass('on random steps');
});

t.test('slots allocated after frees in any order are adjacent', async (t) => {
  const slots = new SlotAllocator();
  const take = (count: number): number[] => Array.from({ length: count }, () => slots.allocate());
  take(10);
  for (const slot of [7, 1, 4, 9, 0, 3]) slots.release(slot);
  t.strictSame(take(7), [0, 1, 3, 4, 7, 9, 10]);
});

t.test('a large table that churns takes a bounded number of spare rows', async (t) => {
  const live = 200_000;
  const slots = new SlotAllocator();
  const held = Array.from({ length: live }, () => slots.allocate());
  for (let turn = 0; turn < 2 * live; turn += 1) {
    slots.release(held[turn % live]!);
    held[turn % live] = slots.allocate();
  }
  t.equal(new Set(held).size, live);
  t.equal(slots.highest + 1, live + 2 ** 16);
});

t.test('capacity doubles, and covers each slot before it is given out', async (t) => {
  const slots = new SlotAllocator(4);
  const capacities = Array.from({ length: 17 }, () => {
    const slot = slots.allocate();
    if (slot >= slots.capacity) t.fail(`no row for slot ${slot}`);
    return slots.capacity;
  });
  t.strictSame(capacities, [4, 4, 4, 4, 8, 8, 8, 8, ...Array(8).fill(16), 32]);
  t.equal(new SlotAllocator().highest, -1);
});

t.test('misuse fails an assertion', async (t) => {
  const slots = new SlotAllocator();
  const slot = slots.allocate();
  slots.release(slot);
  t.throws(() => slots.release(slot), { name: 'AssertionError' }, 'double release');
  t.throws(() => slots.release(slot + 1), { name: 'AssertionError' }, 'never given out');
  t.throws(() => slots.release(-1), { name: 'AssertionError' });
  t.throws(() => slots.release(1_000_000), { name: 'AssertionError' });
  t.throws(() => new SlotAllocator(0), { name: 'AssertionError' });
  t.throws(() => new SlotAllocator(2 ** 27), { name: 'AssertionError' });
  t.equal(slots.count, 0);
});

t.test('small columns double, large ones are preallocated and then double again', async (t) => {
  t.equal(capacityFor(1_024, 1_024), 2_048);
  t.equal(capacityFor(30_000, 64), 1 << 15);
  t.equal(capacityFor(1 << 15, 1 << 15), 1 << 22);
  t.equal(capacityFor(1 << 22, 1 << 22), 1 << 23);
});
