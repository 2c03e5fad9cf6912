/**
 * Begins the grace period of a restored cluster again, because its old nodes have been seen to run.
 * They may have granted the longest lease just now (I2).
 *
 * Invariants:
 * - The period never becomes shorter.
 * - In a grace period, nothing is held and every lock with a waiter is reserved.
 */

import { Switch } from './access/records.js';
import { restoreOf } from './access/restore-mark.js';
import type { MachineState } from './machine-state.js';
import { allowedHoldMs } from './snapshot/restored-state.js';

/** Call it before the state's time becomes `stampMs`, which is that of the new entry. */
export function restartGrace(state: MachineState, stampMs: number): void {
  const isInGrace = state.grantsFrom > state.now;
  if (!isInGrace && state.leases.count + state.waits.count > 0) return;
  state.grantsFrom = Math.max(state.grantsFrom, stampMs + allowedHoldMs(state.settings));
  const record = restoreOf(state);
  if (record !== undefined) state.access.put('switch', Switch.Restored, { ...record, at: stampMs });
}
