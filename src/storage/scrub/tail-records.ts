/** Reads the records of a closed data directory that only its write-ahead tail has. */
import type { StateRecord } from '../log/state-record.js';
import { readWriteAheadTail } from '../tail/write-ahead-tail.js';
import { logDirectory } from './paths.js';

/** An index, and its record as it is stored. */
export type StoredRecord = readonly [number, Uint8Array];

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
