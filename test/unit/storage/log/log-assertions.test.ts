/** The log writer asserts its invariants before anything reaches the disk. */
import t, { type Test } from 'tap';
import { EntryKind } from '../../../../src/core/raft/message.js';
import { RECORD_HEADER_BYTES, viewOf, writeHeader } from '../../../../src/storage/log/record.js';
import { makeRing, RingReader, RingWriter } from '../../../../src/storage/log/request-ring.js';
import type { SegmentedLog } from '../../../../src/storage/log/segmented-log.js';
import { StateStore } from '../../../../src/storage/log/state-store.js';
import { openSegmentedLog } from '../../../../src/storage/log/verify.js';

function recordOf(term: number): Uint8Array {
  const record = new Uint8Array(RECORD_HEADER_BYTES + 8);
  writeHeader(viewOf(record), 0, term, 0, EntryKind.Batch);
  return record;
}

function open(directory: string): SegmentedLog {
  return openSegmentedLog(directory, 1 << 20, null, { onProgress: () => undefined }).log;
}

/** A reopened log whose entries 1 and 2 have the terms 2 and 5. */
function twoEntries(t: Test): SegmentedLog {
  const directory = t.testdir({});
  const log = open(directory);
  log.append(1, recordOf(2));
  log.append(2, recordOf(5));
  log.commit();
  log.close();
  return open(directory);
}

t.test('indexes are contiguous, and terms fall only by truncation or reset', async (t) => {
  const log = twoEntries(t);
  t.throws(() => log.append(4, recordOf(5)), /indexes are contiguous/);
  t.throws(() => log.append(3, recordOf(4)), /terms never fall/);
  log.truncate(2);
  t.throws(() => log.append(2, recordOf(1)), /terms never fall/);
  t.doesNotThrow(() => log.append(2, recordOf(3)));
  log.reset(10);
  t.doesNotThrow(() => log.append(11, recordOf(2)));
  t.throws(() => log.truncate(10), /no truncation below the first index/);
  log.close();
});

t.test('a record whose memory was reused is not committed', async (t) => {
  const log = twoEntries(t);
  const record = recordOf(5);
  log.append(3, record);
  t.throws(() => log.read(3, 3, () => true), /only committed records are read/);
  record.fill(0);
  t.throws(() => log.commit(), /checksum chain/);
  log.close();
});

t.test('the stored term never falls, and a term has one vote', async (t) => {
  const store = StateStore.open(t.testdir({}), 1, false);
  store.saveHardState(3, 0);
  store.saveHardState(3, 2);
  t.throws(() => store.saveHardState(2, 2), /the term never falls/);
  t.throws(() => store.saveHardState(3, 1), /one vote per term/);
  t.throws(() => store.saveHardState(3, 0), /one vote per term/);
  t.doesNotThrow(() => store.saveHardState(4, 1));
  store.close();
});

t.test('a ring frame is not empty, and is taken whole', async (t) => {
  const ring = makeRing();
  const writer = new RingWriter(ring);
  t.throws(() => writer.tryBegin(0), /reserved for placeholders/);
  writer.tryBegin(16);
  writer.end();
  t.throws(() => new RingReader(ring).take(new Uint8Array(8)), /taken whole/);
});
