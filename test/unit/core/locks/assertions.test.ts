/** The lock machine stops on a corrupted state instead of acting on it. */

import t from 'tap';
import { endOverdueLease } from '../../../../src/core/locks/grants/hand-over.js';
import { createLease, grantOrdinary } from '../../../../src/core/locks/grants/lease-rules.js';
import type { MachineState } from '../../../../src/core/locks/machine-state.js';
import { NONE } from '../../../../src/core/locks/tables/table.js';
import { machineWith } from '../../storage/snapshots/snapshot-maker.js';

/** A state in which lease 0 holds lock 0. */
function heldState(): MachineState {
  return (machineWith(1) as unknown as { state: MachineState }).state;
}

function grant(state: MachineState): void {
  grantOrdinary(state, createLease(state, 0, NONE, 1, 1_000, 0), 0);
}

t.test('a held lock is not granted', async (t) => {
  t.throws(() => grant(heldState()), /I1/);
});

t.test('a token is not issued twice', async (t) => {
  const state = heldState();
  state.locks.holder[0] = NONE;
  state.revision = 0;
  t.throws(() => grant(state), /I2/);
});

t.test('a lease does not expire before its deadline', async (t) => {
  t.throws(() => endOverdueLease(heldState(), 0), /I8/);
});

t.test("a principal's lease count does not go negative", async (t) => {
  const state = heldState();
  state.now += 2 ** 30;
  state.countsOf(state.leases.principal[0] as number).leases = 0;
  t.throws(() => endOverdueLease(state, 0), /counted for its principal/);
});
