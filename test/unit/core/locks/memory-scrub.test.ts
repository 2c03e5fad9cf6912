/** Records that change in memory without an entry are found within one round, and only those. */

import t from 'tap';
import type { LockMachine } from '../../../../src/core/locks/lock-machine.js';
import type { MachineState } from '../../../../src/core/locks/machine-state.js';
import { machineWith } from '../../storage/snapshots/snapshot-maker.js';

const LEASES = 100;
const SLOTS = 8;
/** Locks, leases and results; one step for each of the four empty tables. */
const ROUND_STEPS = 3 * Math.ceil(LEASES / SLOTS) + 4;

function stateOf(machine: LockMachine): MachineState {
  return (machine as unknown as { state: MachineState }).state;
}

/** What the steps of one round found, those that found nothing left out. */
function round(machine: LockMachine): number[] {
  return Array.from({ length: ROUND_STEPS }, () => machine.scrubMemory(SLOTS)).filter(Boolean);
}

t.test('a bit flip in an unchanged record is found once, and alters the digest', async (t) => {
  const machine = machineWith(LEASES);
  const { locks, leases } = stateOf(machine);
  for (const column of [locks.lastRevision, leases.token]) {
    for (const slot of [0, SLOTS, LEASES - 1]) {
      const before = machine.digest();
      column[slot]! ^= 64;
      t.equal(machine.digest(), before, 'the digest alone does not see it');
      t.strictSame(round(machine), [1]);
      t.not(machine.digest(), before);
      t.strictSame(round(machine), []);
    }
  }
});

t.test('so is one in any field of a packed result', async (t) => {
  const machine = machineWith(LEASES);
  const { store, freeResults } = stateOf(machine);
  const handle = Reflect.get(freeResults, 'packed')[SLOTS];
  const [page, offset] = [store.pageOf(handle), store.offsetOf(handle)];
  // The last bytes are those of the lease's id and of the grant's numbers.
  for (let back = 1; back <= 20; back += 1) {
    const before = machine.digest();
    page[offset + store.lengthOf(handle) - back]! ^= 2;
    t.strictSame(round(machine), [1]);
    t.not(machine.digest(), before);
  }
});

t.test('a step looks at no more slots than it is given', async (t) => {
  const machine = machineWith(LEASES);
  machine.digest();
  stateOf(machine).leases.token.fill(0);
  t.equal(Math.max(...round(machine)), SLOTS);
});

t.test('an empty table and records that are not hashed yet raise no alarm', async (t) => {
  t.strictSame(round(machineWith(0)), []);
  t.strictSame(round(machineWith(LEASES)), []);
});
