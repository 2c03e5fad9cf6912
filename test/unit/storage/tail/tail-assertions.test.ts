/** The write-ahead tail refuses a caller that would break one of its invariants. */
import fs from 'node:fs';
import t, { type Test } from 'tap';
import { EMPTY_RUN, type TailRecords } from '../../../../src/storage/tail/frames.js';
import { createTail, WriteAheadTail } from '../../../../src/storage/tail/write-ahead-tail.js';

const DISK = new Uint8Array(16);
const runAt = (first: number): TailRecords => ({ first, values: [new Uint8Array(30)] });

/** A tail whose lap has the record 5. */
function tailOf(t: Test): WriteAheadTail {
  const directory = t.testdir({});
  const tail = new WriteAheadTail(directory, DISK, createTail(directory, DISK, 4));
  t.teardown(() => tail.close());
  tail.tryWrite(runAt(5), true);
  return tail;
}

t.test('a frame continues the indexes of its lap', async (t) => {
  const tail = tailOf(t);
  for (const first of [5, 7])
    t.throws(() => tail.tryWrite(runAt(first), true), /continues its lap/);
  t.throws(() => tail.tryWrite(EMPTY_RUN, true), /only the end of a lap/);
  t.ok(tail.tryWrite(runAt(6), true));
});

t.test('a lap is given up only when LMDB has its records', async (t) => {
  const tail = tailOf(t);
  t.throws(() => tail.endLap(), /only after LMDB has its records/);
  t.throws(() => tail.rewind(4), /LMDB has the whole lap/);
  tail.rewind(5);
  t.doesNotThrow(() => tail.endLap());
});

t.test('nothing is written after a failed write', async (t) => {
  const tail = tailOf(t);
  const writes = t.capture(fs, 'writeSync', () => 512);
  t.throws(() => tail.tryWrite(runAt(6), true), /took 512 of 4096 bytes/);
  writes.restore();
  t.throws(() => tail.tryWrite(runAt(6), true), /after a failed write/);
});
