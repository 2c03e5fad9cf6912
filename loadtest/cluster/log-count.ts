/**
 * Counts the operations in a stopped node's log by command, including segments moved to the
 * history. Checksums are verified, so a damaged record is an error and not a lower count.
 */
import { CommandKind } from '../../src/schema/commands.js';
import { LOGGED_COMMAND_MIN } from '../../src/schema/define.js';
import type { OptionalKeys } from '../../src/storage/encryption/cipher.js';
import { historySegments } from '../../src/storage/history/history-directory.js';
import { Environment } from '../../src/storage/log/environment.js';
import { RECORD_HEADER_BYTES, RecordHeader } from '../../src/storage/log/record.js';
import { readIdentity } from '../../src/storage/scrub/state-check.js';
import { tailRecordsAfter } from '../../src/storage/scrub/tail-records.js';
import { EntryReader } from '../../src/wire/disk/entry.js';
import { arrayHeaderBytes, unsignedAt } from '../../src/wire/msgpack/reader.js';

const COMMANDS_MAX = 256;

export interface LogCount {
  /** Index of the first entry that is there; above 1 when the history lacks older ones. */
  readonly firstIndex: number;
  readonly lastIndex: number;
  readonly entries: number;
  /** Operations by command number. */
  readonly operations: Float64Array;
}

/** Receives one encoded operation, `start` … `end` of `data`, which is valid only in the call. */
type Visit = (data: Uint8Array, start: number, end: number) => void;

/** @param dataDirectory of a node whose process has ended */
export function countLog(dataDirectory: string, keys?: OptionalKeys): LogCount {
  const operations = new Float64Array(COMMANDS_MAX);
  const count: Visit = (data, start, end) => countOperation(data, start, end, operations);
  return { ...visitLog(dataDirectory, count, keys), operations };
}

/** Visits every operation in the log of a node whose process has ended, in order. */
export function visitLog(
  dataDirectory: string,
  visit: Visit,
  keys?: OptionalKeys,
): Omit<LogCount, 'operations'> {
  const header = new RecordHeader();
  const reader = new EntryReader();
  const segments = historySegments(dataDirectory);
  let entries = 0;
  let lastIndex = 0;
  const take = (index: number, stored: Uint8Array | null): void => {
    const record = stored === null ? '' : header.open(keys, index, stored);
    if (typeof record === 'string') throw new Error(`the record of index ${index} is damaged`);
    const data = record.subarray(RECORD_HEADER_BYTES);
    // A no-op of a new leader has no entry header.
    if (reader.open(data)) {
      while (reader.next()) visit(data, reader.start, reader.end);
    }
    entries += 1;
    lastIndex = index;
  };
  for (const directory of segments.values()) {
    const environment = Environment.open(directory);
    for (const index of environment.keys()) take(index, environment.get(index));
    environment.close();
  }
  const tail = tailRecordsAfter(dataDirectory, readIdentity(dataDirectory).state, lastIndex);
  if (typeof tail === 'string') throw new Error(`the write-ahead tail is damaged: ${tail}`);
  for (const [index, stored] of tail) take(index, stored);
  return { firstIndex: [...segments.keys()][0] ?? 1, lastIndex, entries };
}

function countOperation(
  data: Uint8Array,
  start: number,
  end: number,
  operations: Float64Array,
): void {
  const at = start + arrayHeaderBytes(data[start] as number);
  const kind = unsignedAt(data, at, end);
  if (kind < LOGGED_COMMAND_MIN || kind >= COMMANDS_MAX)
    throw new Error(`command ${kind} in a log`);
  operations[kind] = (operations[kind] as number) + 1;
}

/** What clients ask for; the cluster's own commands are left out. */
export const CLIENT_COMMANDS: readonly number[] = [
  CommandKind.SessionOpen,
  CommandKind.SessionClose,
  CommandKind.Acquire,
  CommandKind.Release,
  CommandKind.Renew,
];
