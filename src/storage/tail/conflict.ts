/**
 * Checks the invariant that the tail and LMDB have the same record wherever both have an index.
 *
 * Only damage breaks it. For example, LMDB has the entries 1 to 9. A new leader truncates from 7,
 * and its own entry 7 is acknowledged from the tail. If the disk then loses the truncation, LMDB
 * seems to lack nothing, and a start would keep the old entry 7 instead of the acknowledged one.
 */
import type { TailRecords } from './frames.js';

/**
 * Describes how the tail contradicts segments that end at `lastIndex`, or returns null. Checksums
 * are chained, so the last record that both have stands for all before it.
 *
 * @param storedAt reads a record from the segments; null if they no longer have it
 */
export function findConflict(
  { first, values }: TailRecords,
  lastIndex: number,
  storedAt: (index: number) => Uint8Array | null,
): string | null {
  const index = Math.min(lastIndex, first + values.length - 1);
  if (index < first) return null;
  const stored = storedAt(index);
  if (stored === null || Buffer.compare(stored, values[index - first]!) === 0) return null;
  return `the record of index ${index} differs from the one in its segment`;
}
