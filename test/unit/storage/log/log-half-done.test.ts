/**
 * A process that ends in the middle of rebuilding its log, on real LMDB directories, at every step.
 */

import { createHash } from 'node:crypto';
import fs from 'node:fs';
import path from 'node:path';
import t, { type Test } from 'tap';
import { Entry, EntryKind } from '../../../../src/core/raft/message.js';
import { Environment } from '../../../../src/storage/log/environment.js';
import { openLog } from '../../../../src/storage/log/log.js';
import type { SegmentedLog } from '../../../../src/storage/log/segmented-log.js';
import { openSegmentedLog } from '../../../../src/storage/log/verify.js';
import {
  draftPath,
  publishSnapshot,
} from '../../../../src/storage/snapshots/snapshot-directory.js';
import { SnapshotFiles } from '../../../../src/storage/snapshots/snapshot-files.js';
import { LogDriver, makeEntries, makeEntry, plain } from '../../../conformance/log-driver.js';
import { sized } from '../../../repo/size.js';
import { CLUSTER_ID, machineWith } from '../snapshots/snapshot-maker.js';

/** Smaller segments make more of them, and so more steps of the same kinds. */
const SEGMENT_BYTES_MAX = sized(10_000, 5_000);
const LAST = 40;
const NO_EVENTS = { onProgress: () => undefined };

async function open(t: Test, directory: string) {
  const opened = await openLog({
    directory,
    nodeId: 1,
    segmentBytesMax: SEGMENT_BYTES_MAX,
    onFatal: (reason) => t.fail(reason),
  });
  const { log, state, snapshot } = opened;
  const driver = new LogDriver({ log, state, setEvents: log.setEvents.bind(log) });
  return { log, state, snapshot, driver };
}

/** A data directory whose log has the entries 1 … LAST of term 1, in several segments. */
async function makeDirectory(t: Test, directory: string): Promise<void> {
  const { log, driver } = await open(t, directory);
  await driver.append({
    hardState: { term: 2, votedFor: 0 },
    entries: makeEntries(1, LAST, 1, 600),
  });
  await log.close();
}

/**
 * Puts a snapshot of `index` and `term` into the directory, as an install does before the reset.
 */
function addSnapshot(directory: string, index: number, term: number): void {
  const machine = machineWith(index);
  const files = new SnapshotFiles(draftPath(directory, index));
  machine.writeSnapshot(10_000, (chunk) => files.add(chunk));
  const { now: stampMs, revision } = machine;
  const state = { clusterId: CLUSTER_ID, index, term, stampMs, revision };
  files.finish({ ...state, digest: machine.digest() });
  publishSnapshot(directory, files.directory, index);
}

class Crash extends Error {}

const STEPS = ['rmSync', 'mkdirSync', 'renameSync', 'ftruncateSync', 'fsyncSync'] as const;

/** A directory is deleted file by file: this is what is left when the first of two is gone. */
function deleteHalf(directory: string): void {
  const data = path.join(directory, 'data.mdb');
  if (fs.existsSync(data)) fs.unlinkSync(data);
}

/**
 * Runs `work` and ends it before its step `at` on the file system, or in the middle of it where
 * that is the deletion of a directory. False: it has fewer steps.
 */
function endsAt(at: number, isHalf: boolean, work: () => void): boolean {
  const calls = fs as unknown as Record<string, (...words: unknown[]) => unknown>;
  const real = STEPS.map((name) => calls[name] as (...words: unknown[]) => unknown);
  let steps = 0;
  STEPS.forEach((name, position) => {
    calls[name] = (...words) => {
      steps += 1;
      if (steps === at) {
        if (isHalf && name === 'rmSync') deleteHalf(String(words[0]));
        throw new Crash();
      }
      return real[position]?.(...words);
    };
  });
  try {
    work();
    return false;
  } catch (error) {
    if (error instanceof Crash) return true;
    throw error;
  } finally {
    STEPS.forEach((name, position) => {
      calls[name] = real[position] as (...words: unknown[]) => unknown;
    });
  }
}

/**
 * For each step of `work`: a copy of the template, on which `work` ends there; then a copy of what
 * it has left, as the next process finds it.
 */
async function* leftBehind(
  template: string,
  scratch: string,
  isHalf: boolean,
  work: (log: SegmentedLog) => void,
): AsyncGenerator<string> {
  for (let at = 1; ; at += 1) {
    const place = path.join(scratch, `at-${at}-${isHalf}`);
    fs.cpSync(template, place, { recursive: true });
    const { log } = openSegmentedLog(`${place}/log`, SEGMENT_BYTES_MAX, null, NO_EVENTS);
    if (!endsAt(at, isHalf, () => work(log))) {
      log.close();
      return;
    }
    // Whoever ended closes nothing.
    const found = path.join(scratch, `found-${at}-${isHalf}`);
    fs.cpSync(place, found, { recursive: true });
    yield found;
  }
}

/** A hash of the names and contents below a directory, without LMDB's lock files. */
function fingerprintOf(directory: string): string {
  const hash = createHash('sha256');
  for (const name of fs.readdirSync(directory, { recursive: true, encoding: 'utf8' }).sort()) {
    const file = path.join(directory, name);
    hash.update(name);
    if (fs.statSync(file).isFile() && !name.endsWith('lock.mdb'))
      hash.update(fs.readFileSync(file));
  }
  return hash.digest('hex');
}

/**
 * Ended before each step, then in the middle of each deletion. Many steps leave the same files, and
 * opening a log costs a thread, so each distinct result is given once.
 */
async function* bothWays(
  template: string,
  scratch: string,
  work: (log: SegmentedLog) => void,
): AsyncGenerator<string> {
  const seen = new Set<string>();
  for (const isHalf of [false, true]) {
    for await (const found of leftBehind(template, scratch, isHalf, work)) {
      const fingerprint = fingerprintOf(found);
      if (seen.has(fingerprint)) continue;
      seen.add(fingerprint);
      yield found;
    }
  }
}

for (const [name, index, term] of [
  ['behind the end of the log', LAST + 60, 2],
  ['within the log, of another term', LAST - 10, 2],
] as const) {
  t.test(`a reset to a snapshot ${name} is finished by the next start`, async (t) => {
    const scratch = t.testdir({});
    const template = path.join(scratch, 'template');
    await makeDirectory(t, template);
    addSnapshot(template, index, term);
    let steps = 0;
    const work = (log: SegmentedLog): void => log.reset(index);
    for await (const found of bothWays(template, scratch, work)) {
      steps += 1;
      const { log, state, snapshot, driver } = await open(t, found);
      const { firstIndex, lastIndex } = state;
      t.same([snapshot?.index, firstIndex, lastIndex], [index, index + 1, index], `step ${steps}`);
      await driver.append({ entries: [makeEntry(index + 1, 2)] });
      const read = plain(await driver.read(index + 1, index + 1));
      t.strictSame(read, plain([makeEntry(index + 1, 2)]), 'and goes on behind it');
      await log.close();
    }
    t.ok(steps > sized(8, 12), `${steps} steps`);
  });
}

t.test('a membership change in a log that is dropped at startup no longer applies', async (t) => {
  const place = path.join(t.testdir({}), 'data');
  const changed = LAST - 3;
  const entries = makeEntries(1, LAST, 1, 600).map((entry) => {
    if (entry.index !== changed) return entry;
    return new Entry(changed, entry.term, EntryKind.Membership, entry.data);
  });
  const made = await open(t, place);
  await made.driver.append({ hardState: { term: 2, votedFor: 0 }, entries });
  await made.log.close();
  const before = await open(t, place);
  t.same(
    before.state.memberships.map(({ index }) => index),
    [changed],
  );
  await before.log.close();
  addSnapshot(place, LAST - 10, 2);
  const { log, state } = await open(t, place);
  t.same([state.firstIndex, state.lastIndex], [LAST - 9, LAST - 10], 'the log is dropped');
  t.same(state.memberships, [], 'and what it said');
  await log.close();
});

t.test('a cut leaves a shorter log at each of its steps, never one with a gap', async (t) => {
  const scratch = t.testdir({});
  const template = path.join(scratch, 'template');
  await makeDirectory(t, template);
  let steps = 0;
  const work = (log: SegmentedLog): void => log.truncate(5);
  for await (const found of bothWays(template, scratch, work)) {
    steps += 1;
    const { log, state, driver } = await open(t, found);
    const { firstIndex, lastIndex } = state;
    t.ok(firstIndex === 1 && lastIndex >= 4 && lastIndex <= LAST, `step ${steps}: ${lastIndex}`);
    const all = plain(await driver.read(1, lastIndex));
    t.strictSame(all, plain(makeEntries(1, lastIndex, 1, 600)));
    await log.close();
  }
  t.ok(steps > 4, `${steps} steps`);
});

t.test('a drop of old segments leaves a log that opens at each of its steps', async (t) => {
  const scratch = t.testdir({});
  const template = path.join(scratch, 'template');
  await makeDirectory(t, template);
  addSnapshot(template, LAST - 5, 1);
  let steps = 0;
  const work = (log: SegmentedLog): void => log.dropBefore(LAST - 5);
  for await (const found of bothWays(template, scratch, work)) {
    steps += 1;
    const { log, state, driver } = await open(t, found);
    const { firstIndex, lastIndex } = state;
    t.ok(firstIndex <= LAST - 4 && lastIndex === LAST, `step ${steps}: ${firstIndex}`);
    const all = plain(await driver.read(firstIndex, LAST));
    t.strictSame(all, plain(makeEntries(firstIndex, LAST, 1, 600)));
    await log.close();
  }
  t.ok(steps > 4, `${steps} steps`);
});

t.test('a directory that crashed before its first record starts as new', async (t) => {
  const directory = t.testdir({});
  Environment.create(path.join(directory, 'state'), 1 << 20).close();
  const { log, state } = await open(t, directory);
  t.same([state.hardState, state.lastIndex], [{ term: 0, votedFor: 0 }, 0]);
  await log.close();
});
