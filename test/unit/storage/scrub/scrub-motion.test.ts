/** The scrub finds no damage in a sound directory, wherever it or the node is kept waiting. */
import fs from 'node:fs';
import path from 'node:path';
import t from 'tap';
import {
  cutHistory,
  historyDirectory,
  keepSegments,
  keepSnapshots,
  readHistory,
  recordGap,
  trimHistory,
  wipeHistory,
} from '../../../../src/storage/history/history-directory.js';
import { Environment } from '../../../../src/storage/log/environment.js';
import { segmentDirectory } from '../../../../src/storage/log/segment-files.js';
import type { SegmentedLog } from '../../../../src/storage/log/segmented-log.js';
import { openSegmentedLog } from '../../../../src/storage/log/verify.js';
import { SCRUB_REST, scrubPass } from '../../../../src/storage/scrub/scrub-pass.js';
import { removeOlder, snapshotPath } from '../../../../src/storage/snapshots/snapshot-directory.js';
import { logOf, openFixture, SEGMENT_BYTES } from './scrub-fixture.js';

const root = t.testdir({});
const original = path.join(root, 'original');

// The history has the segments 1 and 11, and the log 21, 31, 41 and 51. The snapshot 40 is new.
const fixture = await openFixture(t, { directory: original, tail: 15 });
for (const index of [10, 20, 30, 40]) {
  await fixture.append(index);
  await fixture.snapshot(index);
}
await fixture.append(50);
await fixture.log.seal();
await fixture.log.close();
fs.renameSync(snapshotPath(historyDirectory(original), 30), snapshotPath(original, 30));

function newCopy(): string {
  const directory = path.join(root, 'copy');
  fs.rmSync(directory, { recursive: true, force: true });
  fs.cpSync(original, directory, { recursive: true });
  return directory;
}

function withLog(directory: string, change: (log: SegmentedLog) => void): void {
  const events = { onProgress: () => undefined };
  const { log } = openSegmentedLog(logOf(directory), SEGMENT_BYTES, null, events);
  change(log);
  log.close();
}

function faultsOf(directory: string, onRest?: () => void): string[] {
  const faults: string[] = [];
  for (const step of scrubPass(directory, ({ found }) => faults.push(found))) {
    if (step === SCRUB_REST) onRest?.();
  }
  return faults;
}

/** Runs `work`, and `between` after each of its calls of these functions of `fs`. */
async function interleave(names: readonly string[], work: () => unknown, between: () => void) {
  const real = Object.fromEntries(names.map((name) => [name, Reflect.get(fs, name)]));
  let isBetween = false;
  for (const name of names) {
    Reflect.set(fs, name, (...given: unknown[]) => {
      const result = real[name](...given);
      if (isBetween) return result;
      isBetween = true;
      between();
      isBetween = false;
      return result;
    });
  }
  try {
    await work();
  } finally {
    Object.assign(fs, real);
  }
}

function retire(directory: string): void {
  keepSegments(directory, 31);
  Environment.delete(segmentDirectory(logOf(directory), 21));
  keepSnapshots(directory, 40);
}

const CHANGES: Record<string, (directory: string) => unknown> = {
  'a retirement': retire,
  'a trim of the history': (directory) => trimHistory(directory, readHistory(directory).bytes - 1),
  'a repair': (directory) =>
    cutHistory(directory, [{ file: segmentDirectory(historyDirectory(directory), 11), index: 11 }]),
  'the deletion of a snapshot': (directory) => removeOlder(directory, 40),
  'a truncation': (directory) => withLog(directory, (log) => log.truncate(45)),
  'an install': (directory) => {
    recordGap(directory, 41);
    withLog(directory, (log) => log.reset(40));
  },
};

for (const [name, change] of Object.entries(CHANGES)) {
  t.test(`a whole pass after any step of ${name} finds nothing`, async (t) => {
    const directory = newCopy();
    const passes: string[][] = [];
    await interleave(
      ['renameSync', 'rmSync', 'linkSync', 'mkdirSync'],
      () => change(directory),
      () => passes.push(faultsOf(directory)),
    );
    t.ok(passes.length > 1);
    t.strictSame(passes.flat(), []);
  });
}

for (const change of [retire, wipeHistory]) {
  t.test(`${change.name} after any listing of a pass is not damage`, async (t) => {
    const faults: string[] = [];
    for (let moment = 1, calls = 1; moment <= calls; moment += 1) {
      const directory = newCopy();
      calls = 0;
      await interleave(
        ['readdirSync', 'existsSync'],
        () => faults.push(...faultsOf(directory)),
        () => ++calls === moment && change(directory),
      );
    }
    t.strictSame(faults, []);
  });
}

t.test('a gap is confirmed only by a new listing', async (t) => {
  const directory = newCopy();
  const [segment, aside] = [segmentDirectory(logOf(directory), 31), path.join(directory, 'aside')];
  fs.renameSync(segment, aside);
  t.equal(faultsOf(directory).length, 1);
  t.strictSame(
    faultsOf(directory, () => fs.renameSync(aside, segment)),
    [],
  );
});

t.test('a missing manifest is damage in the newest snapshot and in the history', async (t) => {
  const directory = newCopy();
  fs.rmSync(path.join(snapshotPath(directory, 40), 'MANIFEST'));
  fs.rmSync(path.join(snapshotPath(historyDirectory(directory), 10), 'MANIFEST'));
  t.strictSame(faultsOf(directory), Array(2).fill('the manifest is missing'));
});

t.test('an empty segment is damage unless an install explains it', async (t) => {
  const directory = newCopy();
  const segment = segmentDirectory(logOf(directory), 21);
  Environment.delete(segment);
  Environment.create(segment, SEGMENT_BYTES).close();
  t.equal(faultsOf(directory)[0], 'the segment is empty');
});
