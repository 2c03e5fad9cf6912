/** A damaged log is refused wherever the damage is, and nothing passes unnoticed. */

import fs from 'node:fs';
import path from 'node:path';
import t, { type Test } from 'tap';
import { openLog } from '../../../../src/storage/log/log.js';
import { LogDriver, makeEntry } from '../../../conformance/log-driver.js';
import { sized } from '../../../repo/size.js';
import { Child } from '../../child.js';

/** A record of this size has pages of its own, with its data in one piece. */
const ENTRY_BYTES = 3_000;
/** Three records a segment. */
const SEGMENT_BYTES = 12_000;
const READER = 'test/unit/storage/log/log-reader.ts';

async function open(directory: string) {
  const notes: string[] = [];
  const { log, state } = await openLog({
    directory,
    nodeId: 1,
    segmentBytesMax: SEGMENT_BYTES,
    onFatal: (reason) => t.fail(reason),
    onNote: (text) => notes.push(text),
  });
  const driver = new LogDriver({ log, state, setEvents: log.setEvents.bind(log) });
  return { log, state, driver, notes };
}

/** A closed log of eight entries in three segments; each is appended separately. */
const template = t.testdir({});
t.before(async () => {
  const { log, driver } = await open(template);
  for (let index = 1; index <= 8; index++) {
    await driver.append({ entries: [makeEntry(index, 1, ENTRY_BYTES)], commitIndex: 0 });
  }
  await log.close();
});

function copyLog(directory: string): void {
  fs.cpSync(template, directory, { recursive: true });
}

function dataFile(directory: string, first: number): string {
  return path.join(directory, 'log', `segment-${String(first).padStart(16, '0')}`, 'data.mdb');
}

function flip(file: string, offset: number, mask = 1): void {
  const bytes = fs.readFileSync(file);
  bytes[offset] = bytes[offset]! ^ mask;
  fs.writeFileSync(file, bytes);
}

/** Flips a bit in the data of one entry. */
function damage(directory: string, first: number, index: number): void {
  const file = dataFile(directory, first);
  const at = fs.readFileSync(file).indexOf(Buffer.alloc(ENTRY_BYTES, index + 1));
  t.ok(at > 0, `entry ${index} is found in its segment`);
  flip(file, at + 1_000);
}

t.test('a bad last record is refused, not cut: it may have been acknowledged', async (t) => {
  const directory = t.testdir({});
  copyLog(directory);
  damage(directory, 7, 8);
  await t.rejects(open(directory), { code: 'LOG_CORRUPT', message: /record of index 8/ });
  await t.rejects(open(directory), { code: 'LOG_CORRUPT' }, 'and again: nothing was cut');
});

t.test('a bad record with a good one behind it is refused, by segment and index', async (t) => {
  for (const [first, index] of [
    [1, 2],
    [4, 6],
    [7, 7],
  ] as const) {
    const directory = t.testdir({});
    copyLog(directory);
    damage(directory, first, index);
    await t.rejects(open(directory), {
      code: 'LOG_CORRUPT',
      message: new RegExp(`segment-000000000000000${first}: the record of index ${index} has`),
    });
    await t.rejects(
      open(directory),
      { message: /holdfast repair .* member replace/ },
      'and again, with the way back',
    );
  }
});

t.test('a record of another log does not follow, though its checksum is right', async (t) => {
  const directories = t.testdir({ one: {}, two: {} });
  const [one, two] = [path.join(directories, 'one'), path.join(directories, 'two')];
  copyLog(one);
  const { log, driver } = await open(two);
  for (let index = 1; index <= 8; index++) {
    await driver.append({ entries: [makeEntry(index, 2, ENTRY_BYTES)] });
  }
  await log.close();
  fs.cpSync(dataFile(two, 4), dataFile(one, 4));
  await t.rejects(open(one), { code: 'LOG_CORRUPT', message: /index 4 does not follow/ });
});

t.test('a missing segment and an emptied one are refused', async (t) => {
  const directory = t.testdir({});
  copyLog(directory);
  const middle = path.dirname(dataFile(directory, 4));
  fs.renameSync(middle, path.join(directory, 'aside'));
  await t.rejects(open(directory), { code: 'LOG_CORRUPT', message: /index 4 is missing before/ });
  fs.mkdirSync(middle);
  await t.rejects(open(directory), { code: 'LOG_CORRUPT', message: /data.mdb is missing/ });
});

t.test('a file that was cut short is refused before it is mapped', async (t) => {
  const directory = t.testdir({});
  copyLog(directory);
  const file = dataFile(directory, 4);
  for (const size of [20_000, 6_000, 100, 0]) {
    fs.truncateSync(file, size);
    await t.rejects(open(directory), { code: 'LOG_CORRUPT', message: /data.mdb/ }, `${size} bytes`);
  }
});

t.test('a damaged or missing term, vote or identity prevents the start', async (t) => {
  const directory = t.testdir({});
  const { log, driver } = await open(directory);
  await driver.append({ entries: [makeEntry(1, 7)], hardState: { term: 7, votedFor: 1 } });
  await log.close();
  const state = path.join(directory, 'state');
  const file = path.join(state, 'data.mdb');
  const saved = fs.readFileSync(file);
  // Every stored version of the record: format 1, then the term.
  for (let at = saved.indexOf('\0\0\0\0\0\0\x07'); at >= 0; ) {
    flip(file, at + 6);
    at = saved.indexOf('\0\0\0\0\0\0\x07', at + 1);
  }
  await t.rejects(open(directory), { code: 'STATE_CORRUPT', message: /wrong checksum/ });
  fs.truncateSync(file, 5_000);
  await t.rejects(open(directory), { code: 'STATE_CORRUPT', message: /data.mdb has 5000 bytes/ });
  fs.rmSync(state, { recursive: true });
  await t.rejects(open(directory), { code: 'STATE_CORRUPT', message: /missing beside a log/ });
  fs.mkdirSync(state);
  fs.writeFileSync(file, saved);
  const again = await open(directory);
  t.strictSame(again.state.hardState, { term: 7, votedFor: 1 });
  await again.log.close();
});

async function readApart(t: Test, directory: string): Promise<string> {
  const child = new Child(t, READER, [directory, String(SEGMENT_BYTES)]);
  const { signal } = await child.ended;
  return child.lines[0] ?? `ended by ${signal}`;
}

t.test('no flipped bit anywhere in a segment goes unnoticed and changes an entry', async (t) => {
  const directory = t.testdir({});
  copyLog(directory);
  const intact = await readApart(t, directory);
  const file = dataFile(directory, 4);
  const saved = fs.readFileSync(file);
  const verdicts = new Set<string>();
  for (let flips = sized(1, 0); flips < 14; flips += sized(3, 1)) {
    // Across the whole file, another place in the page and another bit each time.
    const offset = Math.floor((saved.length * flips) / 14) + ((flips * 577) % 1_000);
    flip(file, offset, 1 << (flips % 8));
    const verdict = await readApart(t, directory);
    const isNoticed = /^refused LOG_CORRUPT|^ended by|^refused/.test(verdict);
    t.ok(isNoticed || verdict === intact, `bit at ${offset}: ${verdict}`);
    verdicts.add(verdict);
    fs.writeFileSync(file, saved);
  }
  t.ok(verdicts.has('refused LOG_CORRUPT'), 'some of them hit an entry');
});
