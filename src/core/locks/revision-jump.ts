/** The jump of the revision counter at the start of an entry that has a floor (I2). */
import { assert } from '../../collections/assert.js';
import { EventKind } from '../../schema/events.js';
import { PRINCIPAL_CLUSTER } from './command.js';
import { adminEvent } from './commands/admin.js';
import type { MachineState } from './machine-state.js';
import { ELECTION_FLOOR_MAX } from './revision-floors.js';

const CLUSTER = { principal: PRINCIPAL_CLUSTER };

/** Raises the counter above `floor` and emits an event for the gap. A lower floor does nothing. */
export function jumpTo(state: MachineState, floor: number): void {
  const before = state.revision;
  if (floor <= before) return;
  assert(floor <= ELECTION_FLOOR_MAX, 'I2: no clock can use the tokens up');
  assert(state.events.count === 0, 'I2: no grant of the entry precedes its jump');
  state.revision = floor;
  adminEvent(state, CLUSTER, EventKind.Jumped, 0).place = before;
}
