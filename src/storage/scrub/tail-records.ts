/** Reads the records of a closed data directory that only its write-ahead tail has. */

import { PageDamage } from '../log/pages.js';
import type { StateRecord } from '../log/state-record.js';
import { findConflict } from '../tail/conflict.js';
import { readWriteAheadTail } from '../tail/write-ahead-tail.js';
import { PageFile } from './page-file.js';
import { listLog, logDirectory } from './paths.js';

/** An index, and its record as it is stored. */
export type StoredRecord = readonly [number, Uint8Array];

/** Null if the log has no readable record at `index`. The check of the segments reports damage. */
function storedAt(dataDirectory: string, index: number): Uint8Array | null {
  const segment = listLog(dataDirectory).findLast(({ first }) => first <= index);
  if (segment === undefined) return null;
  let file: PageFile | null = null;
  try {
    file = PageFile.open(segment.directory);
    const [item] = file.walk(index);
    return item?.kind === 'record' && item.key === index ? item.value : null;
  } catch (error) {
    if (error instanceof PageDamage) return null;
    throw error;
  } finally {
    file?.close();
  }
}

/** Describes how a readable tail contradicts segments that end at `last`, or returns null. */
export function tailConflict(
  dataDirectory: string,
  state: StateRecord | null,
  last: number,
): string | null {
  const found = state && readWriteAheadTail(logDirectory(dataDirectory), state);
  if (found === null || typeof found === 'string') return null;
  return findConflict(found, last, (index) => storedAt(dataDirectory, index));
}

/** The tail's records after the index `last`, or a description of the damage. */
export function tailRecordsAfter(
  dataDirectory: string,
  state: StateRecord | null,
  last: number,
): StoredRecord[] | string {
  const found = state && readWriteAheadTail(logDirectory(dataDirectory), state);
  if (found === null) return [];
  if (typeof found === 'string') return found;
  const records = found.values.map((stored, at): StoredRecord => [found.first + at, stored]);
  return records.filter(([index]) => index > last);
}
