/** Single steps of the storage layer, cut after each of their calls. Needs cc for the recorder. */
import { execFileSync } from 'node:child_process';
import fs from 'node:fs';
import path from 'node:path';
import { crc32 } from 'node:zlib';
import t, { type Test } from 'tap';
import { Prng } from '../../../src/collections/prng.js';
import { unpackEntries } from '../../../src/storage/log/protocol.js';
import { checkDirectory } from '../../../src/storage/scrub/directory-check.js';
import { listLog } from '../../../src/storage/scrub/paths.js';
import { DiskModel, type Tree } from '../../power-cut/disk-model.js';
import { survivalOf } from '../../power-cut/replay.js';
import { appendNote, readTrace } from '../../power-cut/trace.js';
import { compiledFile } from '../../repo/paths.js';
import { buildShim } from '../../shim/fsync-shim.js';
import { isShort, openLocal } from '../../unit/storage/log/local-log.js';
import {
  KEPT,
  NEW_ENTRIES,
  OLD_ENTRIES,
  SEGMENT_BYTES,
} from '../../unit/storage/log/outgrown-segment.js';

const STEPS = compiledFile('test/integration/storage/power-cut-steps.ts');
const DATA = 'a/b/data';
const SEEDS = 60;

/**
 * What cuts leave during the last of `steps`, and after it. Each step is a process. The contents of
 * a file are valid only while `inspect` runs.
 */
function inspectCuts<T>(
  t: Test,
  steps: readonly string[],
  inspect: (tree: Tree) => T,
): { during: T[]; after: T[] } {
  const root = fs.realpathSync(t.testdir({ disk: {} }));
  const [disk, trace] = [path.join(root, 'disk'), path.join(root, 'trace')];
  appendNote(trace, 'disk', { is: 'present', path: 'disk', inode: fs.statSync(disk).ino });
  const recorder = { HOLDFAST_RECORD_ROOT: root, HOLDFAST_RECORD_TRACE: trace };
  const env = { ...process.env, ...recorder, LD_PRELOAD: buildShim('write-recorder') };
  let from = 0;
  for (const step of steps) {
    from = readTrace(trace).length;
    execFileSync(process.execPath, [STEPS, step, disk], { env });
  }
  const model = new DiskModel();
  const during = readTrace(trace).flatMap((record, at) => {
    model.apply(record);
    const length = at + 1 < from ? 0 : SEEDS;
    return Array.from({ length }, (_, seed) =>
      inspect(model.cut('disk', survivalOf(new Prng(seed)))),
    );
  });
  return { during, after: during.slice(-SEEDS) };
}

function cutsOf(t: Test, ...steps: string[]): { during: Tree[]; after: Tree[] } {
  return inspectCuts(t, steps, (tree) => tree);
}

/** The indexes in the names of the directories that match `pattern`, ascending. */
function indexesIn(tree: Tree, pattern: string): number[] {
  const whole = new RegExp(`^${DATA}/${pattern.replace('*', '(\\d+)')}$`);
  const found = [...tree.keys()].flatMap((name) => whole.exec(name)?.[1] ?? []).map(Number);
  return [...new Set(found)].sort((left, right) => left - right);
}

function shapes(trees: readonly Tree[], pattern: string): string[] {
  return [...new Set(trees.map((tree) => indexesIn(tree, pattern).join(' ')))].sort();
}

function hasOnlyWholeParts(tree: Tree): boolean {
  const parts = { 'segment-*': ['data.mdb'], 'snapshots/snapshot-*': ['MANIFEST', 'chunk-000000'] };
  return Object.entries(parts).every(([part, files]) => {
    const all = indexesIn(tree, `history/${part}`).join();
    return files.every((file) => indexesIn(tree, `history/${part}/${file}`).join() === all);
  });
}

for (const step of ['start', 'publish']) {
  t.test(`${step}: the directories that were created on the way are durable`, async (t) => {
    t.ok(cutsOf(t, step).after.every((tree) => tree.has(DATA)));
  });
}

t.test('a start flushes the name of a segment that a killed process left', async (t) => {
  const { after } = cutsOf(t, 'fill', 'leave a segment unflushed', 'start');
  t.strictSame(shapes(after, 'log/segment-*'), ['1 11 21 31 41']);
});

t.test('the redaction key is whole or absent', async (t) => {
  const { during } = cutsOf(t, 'fill', 'make a key');
  const texts = during.map((tree) => tree.get(`${DATA}/redaction.key`)?.content.head.toString());
  t.strictSame([...new Set(texts.map((text) => text?.length))], [undefined, 65]);
});

t.test('what moves into the history is never lost, and appears whole', async (t) => {
  const { during, after } = cutsOf(t, 'fill', 'retire');
  t.strictSame(shapes(during, '(?:history/)?snapshots/snapshot-*/MANIFEST'), ['10 20 30']);
  t.strictSame(shapes(after, 'history/segment-*/data.mdb'), ['1 11 21']);
  t.ok(during.every(hasOnlyWholeParts));
});

const DELETIONS = {
  trim: ['1 11 21', '11 21', '21'],
  cut: ['1 11 21', '1 21'],
  wipe: ['', '1 11 21'],
};
for (const [step, left] of Object.entries(DELETIONS)) {
  t.test(
    `${step}: an interrupted deletion leaves no unrecorded gap and no partial file`,
    async (t) => {
      const { during } = cutsOf(t, 'fill the history', step);
      t.strictSame(shapes(during, 'history/segment-*'), left);
      const holed = during.filter((tree) => shapes([tree], 'history/segment-*')[0] === '1 21');
      t.ok(holed.every((tree) => indexesIn(tree, 'history/gap-*').includes(21)));
      t.ok(during.every(hasOnlyWholeParts));
    },
  );
}

/** What verify and a start make of a tree: its faults, or the number of entries of each term. */
function startFrom(tree: Tree, scratch: string): { log: string; wasShort: boolean } {
  fs.rmSync(scratch, { recursive: true, force: true });
  for (const [name, file] of tree) {
    const location = path.join(scratch, name);
    if (file === null) fs.mkdirSync(location, { recursive: true });
    else {
      fs.writeFileSync(location, file.content.head);
      fs.truncateSync(location, file.content.size);
    }
  }
  const directory = path.join(scratch, DATA);
  const wasShort = isShort(listLog(directory)[0]!.directory);
  const [fault] = checkDirectory(directory).faults;
  if (fault !== undefined) return { log: fault.found, wasShort };
  const { found, abandon } = openLocal(directory);
  abandon();
  const old = unpackEntries(found.tail).filter(({ term }) => term === 1).length;
  return { log: `${old} old, ${found.lastIndex - old} new`, wasShort };
}

for (const kind of Object.keys(SEGMENT_BYTES)) {
  t.test(`a truncation in a file beyond its sparse size leaves no damage: ${kind}`, async (t) => {
    // Most cuts leave the same bytes as another.
    const known = new Map<string, ReturnType<typeof startFrom>>();
    const { during, after } = inspectCuts(
      t,
      ['start', `outgrow ${kind}`, `truncate ${kind}`],
      (tree) => {
        const key = [...tree]
          .map(([name, file]) => [name, file?.content.size, file && crc32(file.content.head)])
          .join();
        if (!known.has(key)) known.set(key, startFrom(tree, path.join(t.testdirName, 'state')));
        return known.get(key)!;
      },
    );
    const replaced = Array.from(
      { length: NEW_ENTRIES.length + 1 },
      (_, count) => `${KEPT} old, ${count} new`,
    );
    t.strictSame(
      [...new Set(during.map(({ log }) => log))],
      [`${OLD_ENTRIES.length} old, 0 new`, ...replaced],
      `${known.size} states`,
    );
    t.ok(after.every(({ log, wasShort }) => wasShort && log === replaced.at(-1)));
  });
}
