/** A log with a write-ahead tail on real files. A copy of an open directory stands for a kill. */
import fs from 'node:fs';
import path from 'node:path';
import t from 'tap';
import { adoptSnapshot } from '../../../../src/ops/recovery/repair.js';
import { unlockDirectory } from '../../../../src/storage/encryption/directory-keys.js';
import { generateKeyFile, type MasterKeys } from '../../../../src/storage/encryption/master-key.js';
import { findPlainFiles } from '../../../../src/storage/encryption/plain-files.js';
import { dataFile } from '../../../../src/storage/log/environment.js';
import { META } from '../../../../src/storage/log/meta-page.js';
import { unpackEntries } from '../../../../src/storage/log/protocol.js';
import { checkDirectory } from '../../../../src/storage/scrub/directory-check.js';
import { PageFile } from '../../../../src/storage/scrub/page-file.js';
import { listLog } from '../../../../src/storage/scrub/paths.js';
import {
  incomingPath,
  snapshotPath,
} from '../../../../src/storage/snapshots/snapshot-directory.js';
import { readManifest } from '../../../../src/storage/snapshots/snapshot-files.js';
import { BLOCK_BYTES } from '../../../../src/storage/tail/frames.js';
import type { SnapshotManifest } from '../../../../src/wire/disk/snapshot-manifest.js';
import { makeEntries, plain } from '../../../conformance/log-driver.js';
import { filesContaining, storedIn } from '../encryption/disk-contents.js';
import { EVENTS, openLocal } from '../log/local-log.js';
import { flipAt, makeFixture } from '../scrub/scrub-fixture.js';
import { lockEntry, machineWith } from '../snapshots/snapshot-maker.js';

const BLOCKS = 32;
const root = t.testdir({});
const keysOf = (name: string, previous?: MasterKeys): MasterKeys => {
  const current = generateKeyFile(path.join(root, name));
  return { current, previous: previous ? [previous.current] : [], problems: [] };
};
const TEMPLATE = await makeFixture(t, { directory: path.join(root, 'template'), last: 10 });

function copyOf(directory: string): string {
  const copy = fs.mkdtempSync(path.join(root, 'copy-'));
  fs.cpSync(directory, copy, { recursive: true });
  return copy;
}

function open(directory: string, masterKeys: MasterKeys | null = null) {
  const { found, ask, append } = openLocal(directory, masterKeys);
  const kill = (): string => {
    const copy = copyOf(directory);
    ask({ kind: 'close' });
    return copy;
  };
  return { found, ask, append, kill };
}

function withTail(masterKeys: MasterKeys | null = null) {
  const opened = open(copyOf(TEMPLATE), masterKeys);
  opened.ask({ kind: 'tail', callId: 1, blocks: BLOCKS });
  return opened;
}

/** Entries 1 to 10 are in LMDB, and each of 11 to 13 is in a frame. */
function killed(masterKeys: MasterKeys | null = null): string {
  const { append, kill } = withTail(masterKeys);
  for (const index of [11, 12, 13]) append({ entries: [lockEntry(index)], commitIndex: index - 1 });
  return kill();
}

function recordsInLmdb(directory: string): number {
  return listLog(directory).flatMap((segment) => storedIn(segment.directory)).length;
}

/** The entries that a start finds. */
function entriesOf(directory: string, masterKeys: MasterKeys | null = null): string[] {
  const { found, ask } = open(directory, masterKeys);
  ask({ kind: 'close' });
  return plain(unpackEntries(found.tail));
}

const ALL = plain(Array.from({ length: 13 }, (_, at) => lockEntry(at + 1)));
const KILLED = killed();
const tailOf = (directory: string): string => path.join(directory, 'log/tail');

t.test('a start moves into LMDB what only the tail has', async (t) => {
  const directory = copyOf(KILLED);
  t.equal(recordsInLmdb(directory), 10);
  t.strictSame(entriesOf(directory), ALL);
  t.equal(recordsInLmdb(directory), 13);
  t.strictSame(entriesOf(directory), ALL, 'and the next start adds nothing');
});

t.test('verify and unsafe-recover see those entries without a start', async (t) => {
  const { faults, log, committedIndex, replay } = checkDirectory(KILLED);
  t.strictSame([faults, log.last, committedIndex], [[], 13, 12]);
  t.equal(replay?.end.digest, machineWith(13).digest());
});

t.test('a start that does not use the tail replays it, and then writes only LMDB', async (t) => {
  const { append, kill } = open(copyOf(KILLED));
  append({ entries: [lockEntry(14)] });
  t.equal(recordsInLmdb(kill()), 14);
});

t.test('LMDB gets everything with a large group, a full tail, a read or a seal', async (t) => {
  const small = (index: number) => ({ entries: makeEntries(index, index, 1) });
  const causes: Record<string, (log: ReturnType<typeof open>) => unknown> = {
    large: ({ append }) => append({ entries: makeEntries(12, 43, 1, 2_000) }),
    full: ({ append }) => Array.from({ length: BLOCKS }, (_, at) => append(small(12 + at))),
    read: ({ ask }) => ask({ kind: 'read', readId: 1, from: 1, to: 1, bytesMax: 1 }),
    seal: ({ ask }) => ask({ kind: 'seal', callId: 2 }),
  };
  for (const [name, cause] of Object.entries(causes)) {
    const log = withTail();
    log.append(small(11));
    cause(log);
    const last = ['read', 'seal'].includes(name) ? 11 : 43;
    log.append(small(last + 1));
    const directory = log.kill();
    t.strictSame([recordsInLmdb(directory), entriesOf(directory).length], [last, last + 1], name);
  }
});

t.test('entries that were removed do not come back from the tail', async (t) => {
  for (const usesTail of [true, false]) {
    for (const removal of [{ truncateFrom: 12 }, { resetTo: 11 }]) {
      const { ask, append, kill } = open(copyOf(KILLED));
      if (usesTail) ask({ kind: 'tail', callId: 1, blocks: BLOCKS });
      append(removal);
      t.strictSame(entriesOf(kill()), 'resetTo' in removal ? [] : ALL.slice(0, 11));
    }
  }
});

t.test('a damaged or missing tail is LOG_CORRUPT, and verify names it', async (t) => {
  const harms: Record<string, (file: string) => void> = {
    'sector 0 has a wrong checksum': (file) => flipAt(file, 60),
    'sector 23 has a wrong checksum': (file) => flipAt(file, 3 * BLOCK_BYTES - 1),
    'it has 0 bytes': (file) => fs.truncateSync(file),
    'the file is missing': (file) => fs.rmSync(file),
    'every sector has a wrong checksum': (file) => fs.truncateSync(file, 8 * BLOCK_BYTES),
    'it cannot be read': (file) => [fs.rmSync(file), fs.mkdirSync(file)],
  };
  for (const [found, harm] of Object.entries(harms)) {
    const directory = copyOf(KILLED);
    harm(tailOf(directory));
    const { faults } = checkDirectory(directory);
    t.match(
      faults.map((f) => `${f.kind} ${f.file} ${f.found}`).join(),
      `log ${tailOf(directory)} ${found}`,
    );
    t.throws(() => open(directory), { code: 'LOG_CORRUPT', message: found });
    t.equal(recordsInLmdb(directory), 10, 'nothing was replayed');
  }
});

t.test('a log that was closed does not depend on its frames', async (t) => {
  const directory = copyOf(KILLED);
  const { ask } = open(directory);
  flipAt(tailOf(directory), 60);
  ask({ kind: 'close' });
  flipAt(tailOf(directory), 2 * BLOCK_BYTES);
  t.strictSame(entriesOf(directory), ALL);
});

t.test('after a close, either meta page of LMDB has every record', async (t) => {
  for (const page of [0, 1]) {
    const directory = copyOf(KILLED);
    const { ask, append } = open(directory);
    ask({ kind: 'tail', callId: 1, blocks: BLOCKS });
    append({ entries: [lockEntry(14)] });
    ask({ kind: 'close' });
    // LMDB now takes the other page for the newer one.
    const file = dataFile(listLog(directory).at(-1)!.directory);
    const at = page * 4_096 + META.transaction;
    fs.writeFileSync(file, fs.readFileSync(file).fill(0, at, at + 8));
    t.equal(recordsInLmdb(directory), 14);
    t.equal(entriesOf(directory).length, 14);
  }
});

t.test('an unreadable tail is damage', async (t) => {
  const { readFileSync } = fs;
  t.capture(fs, 'readFileSync', (...words: Parameters<typeof readFileSync>) => {
    if (words[0] !== tailOf(KILLED)) return readFileSync(...words);
    throw Object.assign(new Error('i/o error'), { code: 'EIO' });
  });
  const faults = checkDirectory(KILLED).faults.map(({ file, found }) => [file, found]);
  t.strictSame(faults, [[tailOf(KILLED), 'it cannot be read (EIO)']]);
});

t.test('a damaged segment is not blamed on the tail', async (t) => {
  const directory = copyOf(KILLED);
  const segment = listLog(directory)[0]!.directory;
  fs.truncateSync(path.join(segment, 'data.mdb'), 8_192);
  t.strictSame([...new Set(checkDirectory(directory).faults.map(({ file }) => file))], [segment]);
});

t.test('a start commits to LMDB before the tail relies on what LMDB shows', async (t) => {
  const transactionOf = (directory: string): number => {
    const file = PageFile.open(listLog(directory).at(-1)!.directory);
    file.close();
    return file.transaction;
  };
  const replayed = open(copyOf(KILLED)).kill();
  t.ok(transactionOf(open(copyOf(replayed)).kill()) > transactionOf(replayed), 'an old tail');
  t.ok(transactionOf(withTail().kill()) > transactionOf(TEMPLATE), 'a new one');
});

t.test('the free space is checked before a commit that was put off', async (t) => {
  const { ask, append } = withTail();
  append({ entries: [lockEntry(11)] });
  const checks = t.capture(EVENTS, 'beforeWrite');
  ask({ kind: 'seal', callId: 2 });
  t.equal(checks.calls.length, 1);
  ask({ kind: 'close' });
  t.equal(checks.calls.length, 2, 'and before that of a close');
});

t.test('a tail that does not continue LMDB is LOG_CORRUPT', async (t) => {
  const { ask, append, kill } = withTail();
  append({ entries: makeEntries(11, 13, 1) });
  ask({ kind: 'read', readId: 1, from: 1, to: 1, bytesMax: 1 });
  append({ entries: makeEntries(14, 14, 1) });
  const other = tailOf(kill());
  const [behind, forked] = [copyOf(KILLED), copyOf(KILLED)];
  entriesOf(forked);
  for (const [directory, message] of [
    [behind, 'index 11 is missing before the tail'],
    [forked, 'the record of index 14 does not follow'],
  ] as const) {
    fs.copyFileSync(other, tailOf(directory));
    t.equal(checkDirectory(directory).faults[0]?.file, tailOf(directory));
    t.throws(() => open(directory), { code: 'LOG_CORRUPT', message });
  }
});

t.test('repair gives the directory a new tail', async (t) => {
  const options = { directory: path.join(root, 'other'), snapshots: [20], last: 30 };
  const source = snapshotPath(await makeFixture(t, options), 20);
  const directory = copyOf(KILLED);
  flipAt(tailOf(directory), 60);
  fs.cpSync(source, incomingPath(directory, 20), { recursive: true });
  const aside = adoptSnapshot(directory, readManifest(source) as SnapshotManifest);
  t.strictSame(checkDirectory(directory).faults, []);
  t.strictSame(entriesOf(directory), []);
  t.ok(findPlainFiles(directory).includes(tailOf(aside)), 'the old one still has plain records');
});

t.test('with a key, no record is plain in the tail', async (t) => {
  const first = keysOf('first');
  const text = lockEntry(13).data;
  const directory = copyOf(KILLED);
  t.strictSame(filesContaining(directory, text), ['log/tail']);
  t.strictSame(entriesOf(directory, first), ALL, 'the first start with a key replays it');
  t.strictSame([filesContaining(directory, text), findPlainFiles(directory)], [[], []]);

  const encrypted = killed(first);
  t.strictSame([filesContaining(encrypted, text), findPlainFiles(encrypted)], [[], []]);
  t.equal(
    checkDirectory(encrypted, { keys: unlockDirectory(encrypted, first)?.keys }).log.last,
    13,
  );
  t.strictSame(entriesOf(encrypted, keysOf('second', first)), ALL, 'and so does a rotation');
});

t.test('an unused segment of an encrypted log is not taken for a plain one', async (t) => {
  const keys = keysOf('unused');
  const { ask, kill } = withTail(keys);
  ask({ kind: 'seal', callId: 2 });
  const directory = kill();
  entriesOf(directory, keys);
  fs.mkdirSync(path.join(directory, 'damaged-1'));
  fs.renameSync(path.join(directory, 'log'), path.join(directory, 'damaged-1/log'));
  t.strictSame(findPlainFiles(directory), []);
});

t.test('a truncation that the disk lost does not replace acknowledged entries', async (t) => {
  for (const last of [8, 10]) {
    const { append, kill } = withTail();
    const hardState = { term: 2, votedFor: 0 };
    append({ hardState, truncateFrom: 8, entries: makeEntries(8, last, 2) });
    const directory = kill();
    const fileOf = (each: string): string => dataFile(listLog(each).at(-1)!.directory);
    fs.copyFileSync(fileOf(TEMPLATE), fileOf(directory));
    const message = `the record of index ${last} differs from the one in its segment`;
    t.strictSame(
      checkDirectory(directory).faults.map(({ found }) => found),
      [message],
    );
    t.throws(() => open(directory), { code: 'LOG_CORRUPT', message });
  }
});

t.test('the tail works on a file system that refuses direct writes', async (t) => {
  const { openSync, writeSync } = fs;
  const isDirect = new Map<number, boolean>();
  t.capture(fs, 'openSync', (file: string, flags: number | string, mode?: number) => {
    const handle = openSync(file, flags, mode);
    isDirect.set(handle, typeof flags === 'number' && (flags & fs.constants.O_DIRECT) !== 0);
    return handle;
  });
  t.capture(fs, 'writeSync', (...words: Parameters<typeof writeSync>) => {
    if (!isDirect.get(words[0])) return writeSync(...words);
    throw Object.assign(new Error('invalid argument'), { code: 'EINVAL' });
  });
  t.strictSame(entriesOf(killed()), ALL);
});
