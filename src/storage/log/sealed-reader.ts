/**
 * Reads sealed segments from a worker thread, verifying checksums and their chain. The caller must
 * have sealed the log after the last index that it wants.
 */

import type { OptionalKeys } from '../encryption/cipher.js';
import { Environment, findDamage } from './environment.js';
import { corruptLog } from './log-error.js';
import { RECORD_HEADER_BYTES, RecordHeader } from './record.js';
import { listSegments, segmentDirectory } from './segment-files.js';

/** A segment is mapped again after this many bytes, because every page read stays resident. */
const MAPPED_BYTES_MAX = 4 << 20;

/** `data` is valid only during the call. */
export type EntryVisitor = (index: number, term: number, data: Uint8Array) => void;

/** Visits the entries `from` … `to`. Throws LogError LOG_CORRUPT if one is missing or damaged. */
export function readSealed(
  logDirectory: string,
  from: number,
  to: number,
  visit: EntryVisitor,
  keys?: OptionalKeys,
): void {
  const header = new RecordHeader();
  const firsts = listSegments(logDirectory);
  let index = from;
  let lastCrc = -1;
  for (const [position, first] of firsts.entries()) {
    const next = firsts[position + 1] ?? Number.POSITIVE_INFINITY;
    if (next <= index || first > to) continue;
    const segmentPath = segmentDirectory(logDirectory, first);
    const damage = findDamage(segmentPath);
    if (damage !== null) throw corruptLog(segmentPath, damage);
    while (index <= to && index < next) {
      const environment = Environment.open(segmentPath);
      try {
        for (let bytes = 0; bytes < MAPPED_BYTES_MAX && index <= to && index < next; index += 1) {
          const stored = environment.get(index);
          if (stored === null)
            throw corruptLog(segmentPath, `the record of index ${index} is missing`);
          const record = header.open(keys, index, stored);
          if (typeof record === 'string' || (lastCrc >= 0 && header.predecessorCrc !== lastCrc)) {
            throw corruptLog(segmentPath, `the record of index ${index} is damaged`);
          }
          lastCrc = header.crc;
          bytes += record.length;
          visit(index, header.term, record.subarray(RECORD_HEADER_BYTES));
        }
      } finally {
        environment.endReads();
        environment.close();
      }
    }
  }
  if (index <= to) throw corruptLog(logDirectory, `the record of index ${index} is missing`);
}
