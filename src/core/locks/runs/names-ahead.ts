/**
 * The lock names of the next operations of an entry. The index of names is larger than the CPU
 * cache, so a lookup mostly waits for memory. Reading the places of many names at once lets the
 * processor wait for all of them together.
 *
 * These are only hints: a wrong or missing one costs time, and changes no result.
 */

/** A power of two. */
export const NAMES_AHEAD = 64;

/** The operation at position p of its entry has the element p % NAMES_AHEAD. */
export class NamesAhead {
  readonly offsets = new Int32Array(NAMES_AHEAD);
  /** 0 for an operation without a name. */
  readonly lengths = new Int32Array(NAMES_AHEAD);
  readonly hashes = new Int32Array(NAMES_AHEAD);
  count = 0;

  hashAt(position: number): number {
    return this.hashes[position & (NAMES_AHEAD - 1)] as number;
  }
}
