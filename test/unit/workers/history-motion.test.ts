/** History is read while log and snapshots move, are cut and begin anew: no event is missed. */

import fs from 'node:fs';
import path from 'node:path';
import t, { type Test } from 'tap';
import { defaultSettings } from '../../../src/schema/settings.js';
import {
  historyDirectory,
  keepSegments,
  keepSnapshots,
} from '../../../src/storage/history/history-directory.js';
import { Environment } from '../../../src/storage/log/environment.js';
import { openLog } from '../../../src/storage/log/log.js';
import { listSegments, segmentDirectory } from '../../../src/storage/log/segment-files.js';
import { checkDirectory } from '../../../src/storage/scrub/directory-check.js';
import { scrubPass } from '../../../src/storage/scrub/scrub-pass.js';
import { listSnapshots } from '../../../src/storage/snapshots/snapshot-directory.js';
import { HistoryReader } from '../../../src/workers/history-reader.js';
import { WorkerPool } from '../../../src/workers/pool.js';
import { LogDriver } from '../../conformance/log-driver.js';
import { matchExactly } from '../../repo/match-exactly.js';
import { logOf, openFixture } from '../storage/scrub/scrub-fixture.js';
import { CLUSTER_ID, lockEntry } from '../storage/snapshots/snapshot-maker.js';

const EVERYTHING = new Uint8Array(0);
const PAGE_ROWS = 33;

function readerOf(dataDirectory: string): HistoryReader {
  const settings = defaultSettings();
  return new HistoryReader({
    dataDirectory,
    clusterId: CLUSTER_ID,
    settings,
    sliceMs: Number.POSITIVE_INFINITY,
  });
}

/** Revisions from `from` on, page after page; throws when one is said to be gone. */
function revisionsFrom(reader: HistoryReader, from: number, last: number): unknown[] {
  const revisions: unknown[] = [];
  for (let next = from; next <= last; ) {
    const ask = { from: next, prefix: EVERYTHING, limit: PAGE_ROWS, sealedIndex: last };
    const page = reader.read(ask);
    if (page === null) throw new Error(`revision ${next} is not kept`);
    revisions.push(...page.rows.map(([revision]) => revision));
    next = page.next;
  }
  return revisions;
}

function numbers(from: number, to: number): number[] {
  return Array.from({ length: to - from + 1 }, (_, at) => from + at);
}

t.test('a log that was empty when it was opened goes on where its history ends', async (t) => {
  const { directory, log, append, snapshot } = await openFixture(t, { tail: -1 });
  await append(50);
  await snapshot(50);
  await log.close();
  const opened = await openLog({ directory, nodeId: 1, onFatal: (reason) => t.fail(reason) });
  t.equal(opened.state.lastIndex, 50, 'the snapshot stands for all of it');
  t.equal(opened.state.firstIndex, 51);
  const setEvents = opened.log.setEvents.bind(opened.log);
  const driver = new LogDriver({ log: opened.log, state: opened.state, setEvents });
  await driver.append({ entries: [lockEntry(51), lockEntry(52)] });
  await opened.log.seal();

  const reader = readerOf(directory);
  t.strictSame(revisionsFrom(reader, 1, 52), numbers(1, 52));
  reader.forget();
  const faults: unknown[] = [];
  for (const _ of scrubPass(directory, (fault) => faults.push(fault)));
  t.strictSame(faults, [], 'nor is it damage to the check of a node that serves');
  await opened.log.close();
  t.strictSame(checkDirectory(directory).faults, [], 'or of one that does not');
});

t.test('the log is read and cut while a reader has its segment open', async (t) => {
  const { directory, log, driver, append } = await openFixture(t);
  await append(60);
  await log.seal();
  const reader = readerOf(directory);
  const ask = { from: 1, prefix: EVERYTHING, limit: PAGE_ROWS, sealedIndex: 50 };
  t.equal(reader.read(ask)?.next, PAGE_ROWS + 1);
  t.equal((await driver.read(1, 60)).length, 60, 'for a follower that is behind');
  await driver.append({ truncateFrom: 51, entries: [lockEntry(51, 2)] });
  // Each commit uses pages again that the one before it has freed.
  for (let at = 52; at <= 90; at += 1) await driver.append({ entries: [lockEntry(at, 2)] });
  t.strictSame(revisionsFrom(reader, PAGE_ROWS + 1, 90), numbers(PAGE_ROWS + 1, 90));
  reader.forget();
  await log.close();
});

t.test('the log is read and cut while a worker has its segment open with LMDB', async (t) => {
  const { directory, log, driver, append } = await openFixture(t);
  await append(60);
  await log.seal();
  const environment = Environment.open(segmentDirectory(logOf(directory), 1));
  t.ok(environment.get(1));
  t.equal((await driver.read(1, 60)).length, 60);
  await driver.append({ truncateFrom: 51, entries: [lockEntry(51, 2)] });
  t.ok(environment.get(2));
  environment.endReads();
  environment.close();
  await driver.append({ entries: [lockEntry(52, 2)] });
  t.equal((await driver.read(1, 52)).length, 52);
  await log.close();
});

/** A directory whose newest snapshot was published, and nothing has become history for it yet. */
async function beforeMoves(t: Test): Promise<string> {
  const { directory, log, append, snapshot } = await openFixture(t, { tail: 100 });
  for (const index of [10, 20]) {
    await append(index);
    await log.seal();
  }
  await append(35);
  await snapshot(30);
  await append(65);
  await log.seal();
  const pool = new WorkerPool();
  t.teardown(() => pool.close());
  const settings = defaultSettings();
  const task = {
    dataDirectory: directory,
    index: 60,
    baseIndex: 30,
    clusterId: CLUSTER_ID,
    settings,
  };
  await pool.compact({ ...task, chunkBytes: 5_000 });
  await pool.run('publishDraft', { dataDirectory: directory, index: 60 });
  await log.close();
  return directory;
}

/** A copy for whoever writes in no file: each of them gets a second name. */
function linkAll(from: string, to: string): void {
  fs.mkdirSync(to);
  for (const entry of fs.readdirSync(from, { withFileTypes: true })) {
    const [source, target] = [path.join(from, entry.name), path.join(to, entry.name)];
    if (entry.isDirectory()) linkAll(source, target);
    else fs.linkSync(source, target);
  }
}

/** What a node does then, step by step. */
function movesOf(dataDirectory: string): (() => void)[] {
  const log = logOf(dataDirectory);
  const dropped = listSegments(log).filter((first) => first < 36);
  return [
    () => keepSegments(dataDirectory, 36),
    ...dropped.map((first) => () => Environment.delete(segmentDirectory(log, first))),
    () => keepSnapshots(dataDirectory, 60),
  ];
}

const CALLS = ['existsSync', 'readdirSync', 'statSync', 'openSync', 'readSync', 'readFileSync'];

/** Runs `work`, with `before` called before each of its calls to the file system. */
function betweenCalls(work: () => void, before: (call: number) => void): number {
  const real = CALLS.map((name) => Reflect.get(fs, name) as (...words: unknown[]) => unknown);
  let calls = 0;
  let isInside = false;
  for (const [at, name] of CALLS.entries()) {
    Reflect.set(fs, name, (...words: unknown[]) => {
      if (!isInside) {
        isInside = true;
        try {
          before(calls);
        } finally {
          isInside = false;
        }
        calls += 1;
      }
      return real[at]?.(...words);
    });
  }
  try {
    work();
  } finally {
    for (const [at, name] of CALLS.entries()) Reflect.set(fs, name, real[at]);
  }
  return calls;
}

t.test('whenever log and snapshots become history, a reader misses nothing', async (t) => {
  const origin = await beforeMoves(t);
  // Hundreds of compactions, none of which has to survive the power.
  const sync = fs.fsyncSync;
  t.teardown(() => {
    fs.fsyncSync = sync;
  });
  fs.fsyncSync = () => undefined;
  /** The moves begin before call `from`, `atOnce` of them before each call. */
  const readDuring = (from: number, atOnce: number, first: number): number => {
    const directory = path.join(path.dirname(origin), `${from}-${atOnce}-${first}`);
    linkAll(origin, directory);
    const moves = movesOf(directory);
    let revisions: unknown[] = [];
    const work = (): void => {
      const reader = readerOf(directory);
      revisions = revisionsFrom(reader, first, 65);
      reader.forget();
    };
    const calls = betweenCalls(work, (call) => {
      if (call >= from) for (const move of moves.splice(0, atOnce)) move();
    });
    for (const move of moves) move();
    const isWhole = revisions.join() === numbers(first, 65).join();
    if (!isWhole) t.fail(`from ${first}, moved before call ${from}: ${revisions.join()}`);
    if (from === 0) {
      t.ok(listSegments(historyDirectory(directory)).length > 2, 'segments have moved');
      t.strictSame(listSnapshots(directory), [60], 'and a snapshot');
    }
    fs.rmSync(directory, { recursive: true });
    return calls;
  };
  for (const first of [1, 32]) {
    for (const atOnce of [1, 9]) {
      let from = 0;
      while (from < readDuring(from, atOnce, first)) from += 1;
      t.ok(from > 50, `${from} moments, ${atOnce} moves at once, from revision ${first}`);
    }
  }
});

t.test('running out of file descriptors loses no history', async (t) => {
  const { directory, log, append } = await openFixture(t);
  await append(20);
  await log.seal();
  const reader = readerOf(directory);
  const ask = { from: 1, prefix: EVERYTHING, limit: 20, sealedIndex: 20 };
  const real = fs.openSync;
  fs.openSync = () => {
    throw Object.assign(new Error('EMFILE: too many open files'), { code: 'EMFILE' });
  };
  const refused = reader.read(ask);
  fs.openSync = real;
  matchExactly(t, refused, { rows: [], next: 1, shortage: /EMFILE/ }, 'it is asked for again');
  matchExactly(t, reader.read(ask), { next: 21, shortage: '' });
  reader.forget();
  await log.close();
});
