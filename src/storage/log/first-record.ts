/** Writes a log with a single entry, for a data directory that is built offline. */
import type { Entry } from '../../core/raft/message.js';
import { SEGMENT_BYTES_MAX } from '../../limits.js';
import type { OptionalKeys } from '../encryption/cipher.js';
import {
  CHAIN_START,
  encryptRecord,
  RECORD_HEADER_BYTES,
  sealRecord,
  viewOf,
  writeHeader,
} from './record.js';
import { createSegment } from './segmented-log.js';

/** Makes the log in `directory`, which exists and is empty; durable when it returns. */
export function writeFirstRecord(
  directory: string,
  entry: Entry,
  commitIndex: number,
  keys?: OptionalKeys,
): void {
  const { index, term, kind, data } = entry;
  const record = new Uint8Array(RECORD_HEADER_BYTES + data.length);
  writeHeader(viewOf(record), 0, term, commitIndex, kind);
  record.set(data, RECORD_HEADER_BYTES);
  sealRecord(record, CHAIN_START);
  const segment = createSegment(directory, index, SEGMENT_BYTES_MAX);
  segment.commit(() => segment.put(index, encryptRecord(keys, index, record)));
  segment.close();
}
