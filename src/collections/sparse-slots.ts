/** Empties the high slots of a table that has few records left, so that its columns can shrink. */
import type { SlotAllocator } from './slot-allocator.js';

/** The work of a step, as the bytes that could be copied in its time. */
const SLOT_WORK = 64;
const MOVE_WORK = 4_096;
const ROW_WORK = 128;
/** New columns are worth their copying if they have at most this share of the rows. */
const ROWS_KEPT_MAX = 3 / 4;

/** Each step yields its work, as bytes to copy. The pass returns the rows that it has freed. */
export type ShrinkPass = Generator<number, number, void>;

export interface SparseTable {
  /** Takes a record to a new slot. Returns the rows that it changed; 0 if the record must stay. */
  move(slot: number): number;
  onDropped(slot: number): void;
  /** Replaces the columns and indexes by smaller ones. */
  shrink(): Generator<number, void, void>;
}

/** True if the table has half as many rows again as it needs, and `spareRows` more. */
export function isSparse(slots: SlotAllocator, spareRows: number): boolean {
  return slots.rowsWritten > 1.5 * slots.roundEnd + spareRows;
}

/**
 * Gives up the slots that an allocation would not return, the highest first, and then their memory.
 * The table may change between two steps.
 */
export function* shrinkSparse(slots: SlotAllocator, table: SparseTable): ShrinkPass {
  while (slots.highest >= slots.roundEnd) {
    const slot = slots.highest;
    let work = SLOT_WORK;
    if (slots.isLive(slot)) {
      const rows = table.move(slot);
      if (rows === 0) break;
      work += MOVE_WORK + rows * ROW_WORK;
    }
    slots.dropHighest();
    table.onDropped(slot);
    yield work;
  }
  const [written, kept] = [slots.rowsWritten, slots.highest + 1];
  if (kept > written * ROWS_KEPT_MAX) return 0;
  slots.rowsWritten = kept;
  yield* table.shrink();
  return written - kept;
}
