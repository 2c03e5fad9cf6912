/**
 * The reserves above a bound on stored results. When ordinary requests are refused, leases can
 * still be released, then sessions opened, and operators can act last.
 */
import { FEATURE_LEVEL_ACCESS } from '../../../schema/access-commands.js';
import { CommandKind, commandRow } from '../../../schema/commands.js';
import type { MachineState } from '../machine-state.js';

/** Replicated behaviour (I11): each reserve is this share of the bound, rounded up. */
const RESERVE_SHARE = 1 / 8;

/** How many reserves a command may use: 0 to 3. */
export function reservesOf(kind: number): number {
  if (kind === CommandKind.SessionOpen) return 2;
  const row = commandRow(kind);
  if (row?.priority !== 'high') return 0;
  return row.isAdmin ? 3 : 1;
}

export function withReserves(bound: number, reserves: number): number {
  return bound + reserves * Math.ceil(bound * RESERVE_SHARE);
}

/** The number of free-form results at which a command is refused, if their bound is `bound`. */
export function freeResultsBound(bound: number, featureLevel: number, kind: number): number {
  return withReserves(bound, featureLevel < FEATURE_LEVEL_ACCESS ? 0 : reservesOf(kind));
}

/** True if `freeResultsMax` leaves a command no room for a further free-form result. */
export function areFreeResultsFull(state: MachineState, kind: number): boolean {
  const { freeResults, settings, featureLevel } = state;
  return freeResults.count >= freeResultsBound(settings.freeResultsMax, featureLevel, kind);
}
