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
import { allowedHoldOf, FEATURE_LEVEL_RESTART_GRACE } from './grace-length.js';
import type { MachineState } from './machine-state.js';

/** A restarted grace period is at least the original one, as the old nodes' settings may differ. */
export function fullGraceMs(state: MachineState): number {
  return Math.max(restoreOf(state)?.graceMs ?? 0, allowedHoldOf(state));
}

/** Starts the grace period of a shard that has rejoined. It may exceed that of its restore. */
export function beginGrace(state: MachineState, graceMs: number): void {
  state.grantsFrom = Math.max(state.grantsFrom, state.now + graceMs);
  const record = restoreOf(state);
  if (record === undefined || state.featureLevel < FEATURE_LEVEL_RESTART_GRACE) return;
  if (graceMs > record.graceMs) state.access.put('switch', Switch.Restored, { ...record, graceMs });
}

/** Restarts the grace period at `stampMs`. Call it before `state.now` advances to that stamp. */
export function restartGrace(state: MachineState, stampMs: number): void {
  const isInGrace = state.grantsFrom > state.now;
  if (!isInGrace && state.leases.count + state.waits.count > 0) return;
  state.grantsFrom = Math.max(state.grantsFrom, stampMs + fullGraceMs(state));
  const record = restoreOf(state);
  if (record !== undefined) state.access.put('switch', Switch.Restored, { ...record, at: stampMs });
}
