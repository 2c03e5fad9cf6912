/**
 * Estimates the memory that the lock state takes, in all and for each principal. The leader uses
 * the estimate to refuse new state before it is logged. Applying an entry never depends on it.
 */
import { SPARE_BYTES, STORE_BYTES_MAX } from '../../../collections/byte-store.js';
import type { Command } from '../command.js';
import type { MachineState } from '../machine-state.js';
import type { ClaimTable } from './claim-table.js';
import { NONE } from './table.js';
import { type PrincipalCounts, ROW_BYTES } from './usage.js';

/** A lease or a wait needs these rows for each of its names. */
export const NAME_ROW_BYTES = ROW_BYTES.claim + ROW_BYTES.lock;

/** Only from this level on do all members pack their results. */
const FEATURE_LEVEL_PACKED_RESULTS = 13;
const UNPACKED_BYTES = 152;

/** How much more memory the result of a free-form id may take on another member than here. */
export function unpackedBytes({ featureLevel }: Pick<MachineState, 'featureLevel'>): number {
  return featureLevel < FEATURE_LEVEL_PACKED_RESULTS ? UNPACKED_BYTES : 0;
}

/** Counts a new lease or wait for its principal, whose counts it returns. */
export function chargeClaim(state: MachineState, claims: ClaimTable, row: number): PrincipalCounts {
  const { store, locks } = state;
  const metadata = claims.metadata[row] as number;
  let bytes = metadata === 0 ? 0 : store.lengthOf(metadata);
  for (let each = row; each !== NONE; each = claims.nextRowOf(each)) {
    bytes += NAME_ROW_BYTES + store.lengthOf(locks.name[claims.lock[each] as number] as number);
  }
  const owner = claims.ownerOf(row);
  if (owner !== NONE) bytes += ROW_BYTES.owner + store.lengthOf(state.owners.name[owner] as number);
  const counts = state.countsOf(claims.principal[row] as number);
  claims.charged[row] = bytes;
  counts.claimBytes += bytes;
  return counts;
}

/** Undoes chargeClaim. */
export function refundClaim(state: MachineState, claims: ClaimTable, row: number): PrincipalCounts {
  const counts = state.countsOf(claims.principal[row] as number);
  counts.claimBytes -= claims.charged[row] as number;
  return counts;
}

/** Returns the bytes that a renewal would add to its lease's metadata, or 0 without a lease. */
export function metadataGrowth({ leases, store, access }: MachineState, renewal: Command): number {
  const lease = leases.find(renewal.lease0, renewal.lease1, renewal.lease2, renewal.lease3);
  if (lease === NONE || !access.mayUse(leases.principal[lease] as number, renewal.principal)) {
    return 0;
  }
  const old = leases.metadata[lease] as number;
  return Math.max(0, renewal.metadataBytes - (old === 0 ? 0 : store.lengthOf(old)));
}

/**
 * Returns the bytes of all tables, including idle locks and ended sessions, which have no owner.
 */
export function stateBytes(state: MachineState): number {
  const { store, locks, leases, waits, sessions, results, freeResults, owners } = state;
  // The gaps in pages count only until they are packed. Copies of the state have no such gaps.
  const heldBytes = store.isNearlyFull ? 2 * STORE_BYTES_MAX : store.bytesHeld - SPARE_BYTES;
  const strings = Math.max(store.bytesUsed, heldBytes / 2);
  return (
    strings +
    locks.count * ROW_BYTES.lock +
    (leases.count + waits.count) * ROW_BYTES.claim +
    sessions.count * ROW_BYTES.session +
    results.count * ROW_BYTES.result +
    freeResults.count * (ROW_BYTES.freeResult + unpackedBytes(state)) +
    owners.count * ROW_BYTES.owner
  );
}

/** The part of stateBytes that idle locks take. */
export function idleBytes({ locks }: MachineState): number {
  return locks.idleCount * ROW_BYTES.lock + locks.idleNameBytes;
}
