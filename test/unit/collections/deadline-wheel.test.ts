/** A deadline wheel gives what is due in (deadline, order), and nothing before its time. */

import t from 'tap';
import { DeadlineWheel } from '../../../src/collections/deadline-wheel.js';
import { Prng } from '../../../src/collections/prng.js';
import { fc } from '../../repo/fast-check.js';

interface Entry {
  slot: number;
  deadline: number;
  order: number;
}

const FAR = 2 ** 52;

/** Slot of the earliest that is due, as a list would have it. */
function dueOf(model: Map<number, Entry>, now: number): number {
  let least: Entry | undefined;
  for (const entry of model.values()) {
    if (entry.deadline > now) continue;
    const isFirst =
      least === undefined ||
      entry.deadline < least.deadline ||
      (entry.deadline === least.deadline && entry.order < least.order);
    if (isFirst) least = entry;
  }
  return least?.slot ?? -1;
}

/** Takes out everything that is due. */
function drain(wheel: DeadlineWheel, now: number): number[] {
  const slots: number[] = [];
  for (let slot = wheel.due(now); slot >= 0; slot = wheel.due(now)) {
    slots.push(slot);
    wheel.remove(slot);
  }
  return slots;
}

const step = fc.record({
  kind: fc.constantFrom('push', 'push', 'remove', 'update', 'pass', 'pop'),
  slot: fc.oneof(fc.nat(30), fc.nat(3_000)),
  /** From now on; some lie in the past, some beyond many rounds. */
  after: fc.oneof(fc.integer({ min: -200, max: 200 }), fc.nat(300_000), fc.nat(2 ** 45)),
  passed: fc.oneof(fc.nat(70), fc.nat(5_000), fc.nat(10 ** 7)),
});

t.test('agrees with a list on random steps, however time jumps', async (t) => {
  fc.assert(
    fc.property(fc.array(step, { maxLength: 400, size: 'max' }), (steps) => {
      const model = new Map<number, Entry>();
      const wheel = new DeadlineWheel((slot) => model.get(slot)!.order);
      let order = 2 ** 40;
      let now = 0;
      for (const { kind, slot, after, passed } of steps) {
        const isIn = model.has(slot);
        const deadline = Math.max(0, now + after);
        if (wheel.has(slot) !== isIn) return false;
        if (kind === 'pass') now += passed;
        else if (kind === 'push' && !isIn) {
          order += 1;
          model.set(slot, { slot, deadline, order });
          wheel.push(slot, deadline);
        } else if (kind === 'remove' && wheel.remove(slot) !== model.delete(slot)) return false;
        else if (kind === 'update' && isIn) {
          wheel.update(slot, deadline);
          model.get(slot)!.deadline = deadline;
        } else if (kind === 'pop') {
          const due = wheel.due(now);
          if (due !== dueOf(model, now)) return false;
          if (due >= 0 && wheel.remove(due) !== model.delete(due)) return false;
        }
        if (wheel.due(now) !== dueOf(model, now) || wheel.count !== model.size) return false;
      }
      for (const { slot, deadline } of model.values()) {
        if (wheel.deadlineOf(slot) !== deadline) return false;
      }
      return drain(wheel, FAR).length === model.size && wheel.count === 0;
    }),
    { numRuns: 300 },
  );
  t.pass('on random steps');
});

t.test('the order that comes out does not depend on the order that went in', async (t) => {
  const prng = new Prng(3);
  const entries = Array.from({ length: 3_000 }, (_, slot) => {
    return { slot, deadline: 30_000 + prng.below(500), order: slot };
  });
  const sorted = [...entries].sort((a, b) => a.deadline - b.deadline || a.order - b.order);
  const wanted = sorted.map(({ slot }) => slot);
  for (const list of [entries, [...entries].reverse(), sorted]) {
    const wheel = new DeadlineWheel((slot) => entries[slot]!.order);
    for (const { slot, deadline } of list) wheel.push(slot, deadline);
    t.strictSame(drain(wheel, 29_999), []);
    const first = drain(wheel, 30_250);
    t.strictSame([...first, ...drain(wheel, 31_000)], wanted);
  }
});

t.test('pushing a slot twice, or reading one without a deadline, throws', async (t) => {
  const wheel = new DeadlineWheel((slot) => slot);
  wheel.push(1, 10);
  t.throws(() => wheel.push(1, 20), /a slot without a deadline/);
  t.throws(() => wheel.push(2, -1), /0 or more/);
  t.throws(() => wheel.deadlineOf(2), /a slot that has one/);
  t.throws(() => wheel.update(2, 10), /a slot that has a deadline/);
  t.equal(wheel.remove(2), false);
  t.equal(wheel.due(10), 1);
  t.throws(() => wheel.push(1, 20), /a slot without a deadline/, 'also when it is due');
});
