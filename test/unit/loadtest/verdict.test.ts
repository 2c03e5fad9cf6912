/** Operations are counted in a real log, and one too few or too many is seen. */
import { mkdirSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import t from 'tap';
import { countLog } from '../../../loadtest/cluster/log-count.js';
import { logCheck } from '../../../loadtest/cluster/verdict.js';
import { Meter } from '../../../loadtest/meters/meter.js';
import { EntryKind } from '../../../src/core/raft/message.js';
import { CommandKind } from '../../../src/schema/commands.js';
import { ErrorCode, OutcomeCode } from '../../../src/schema/errors.js';
import { keepSegments } from '../../../src/storage/history/history-directory.js';
import { RECORD_HEADER_BYTES, viewOf, writeHeader } from '../../../src/storage/log/record.js';
import { listSegments, segmentDirectory } from '../../../src/storage/log/segment-files.js';
import { openSegmentedLog } from '../../../src/storage/log/verify.js';
import { EntryWriter } from '../../../src/wire/disk/entry.js';
import { OutBuffer } from '../../../src/wire/msgpack/out-buffer.js';
import { type PackValue, writeValue } from '../../../src/wire/msgpack/writer.js';

const data = mkdtempSync(path.join(tmpdir(), 'holdfast-count-'));
t.teardown(() => rmSync(data, { recursive: true, force: true }));
const ID = new Uint8Array(16);

function record(operations: readonly PackValue[][]): Uint8Array {
  const writer = new EntryWriter();
  for (const operation of operations) {
    const out = new OutBuffer();
    writeValue(out, operation);
    writer.addOperation(1, 1, out.bytes, 0, out.length);
  }
  const entry = writer.close(1, 1, ID);
  const bytes = new Uint8Array(RECORD_HEADER_BYTES + entry.length);
  bytes.set(entry, RECORD_HEADER_BYTES);
  writeHeader(viewOf(bytes), 0, 1, 0, EntryKind.Batch);
  return bytes;
}

const acquire: PackValue[] = [CommandKind.Acquire, 1, ID, null, null, 'a'];
const renew: PackValue[] = [CommandKind.Renew, null, null, null, null, ID];

// Segments so small that the entries lie in several.
const directory = path.join(data, 'log');
mkdirSync(directory);
const { log } = openSegmentedLog(directory, 1_000, null, { onProgress: () => undefined });
for (let index = 1; index <= 40; index += 1) {
  const operations = index % 4 === 0 ? [] : [acquire, acquire, renew];
  log.append(index, record(operations));
  log.commit();
}
log.close();

t.test('operations are counted by command, over all segments', async (t) => {
  const count = countLog(data);
  t.equal(count.entries, 40);
  t.equal(count.lastIndex, 40);
  t.equal(count.operations[CommandKind.Acquire], 60);
  t.equal(count.operations[CommandKind.Renew], 30);
  t.equal(count.operations[CommandKind.Release], 0);
});

function told(acquires: number, renewals: number): Meter {
  const meter = new Meter();
  for (let i = 0; i < acquires; i += 1) {
    meter.onAnswer(CommandKind.Acquire, i % 2 === 0 ? OutcomeCode.Ok : OutcomeCode.LockBusy, 1);
  }
  for (let i = 0; i < renewals; i += 1) meter.onAnswer(CommandKind.Renew, OutcomeCode.Ok, 1);
  return meter;
}

t.test('a log with every answered operation passes, whatever the answers', async (t) => {
  const check = logCheck(1, countLog(data), [told(60, 10), told(0, 20)], false);
  t.equal(check.isKept, true, check.detail);
});

t.test('one acknowledged operation that is not in the log is seen', async (t) => {
  const check = logCheck(1, countLog(data), [told(61, 30)], false);
  t.equal(check.isKept, false, check.detail);
});

t.test('a logged operation that nobody was answered for is detected', async (t) => {
  const check = logCheck(1, countLog(data), [told(60, 29)], false);
  t.equal(check.isKept, false, check.detail);
});

t.test('refusals before the log and unknown outcomes may be absent from it', async (t) => {
  const meter = told(60, 30);
  meter.onAnswer(CommandKind.Acquire, ErrorCode.Overloaded, 1);
  t.equal(logCheck(1, countLog(data), [meter], false).isKept, true);
  const doubtful = told(59, 30);
  doubtful.onAnswer(CommandKind.Acquire, ErrorCode.UnknownOutcome, 1);
  t.equal(logCheck(1, countLog(data), [doubtful], false).isKept, true);
  const lost = told(61, 30);
  lost.onAnswer(CommandKind.Acquire, ErrorCode.UnknownOutcome, 1);
  t.equal(logCheck(1, countLog(data), [lost], false).isKept, false);
});

t.test('what compaction has moved to the history is counted, and once', async (t) => {
  const whole = countLog(data);
  const [first = 0, second = 0] = listSegments(directory);
  t.ok(second > first);
  keepSegments(data, second);
  t.same(countLog(data), whole, 'under both names');
  rmSync(segmentDirectory(directory, first), { recursive: true });
  t.same(countLog(data), whole, 'dropped from the log');
});
