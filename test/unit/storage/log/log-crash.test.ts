/** The log across kills, and with a second process on its directory. */

import fs from 'node:fs';
import path from 'node:path';
import t, { type Test } from 'tap';
import { openLog } from '../../../../src/storage/log/log.js';
import { LogError } from '../../../../src/storage/log/log-error.js';
import { SpaceGuard } from '../../../../src/storage/log/space-guard.js';
import { LogDriver, makeEntries, makeEntry, plain } from '../../../conformance/log-driver.js';
import { matchExactly } from '../../../repo/match-exactly.js';
import { Child } from '../../child.js';

const WRITER = 'test/unit/storage/log/log-writer.ts';

async function open(directory: string, segmentBytesMax = 64 << 20) {
  const notes: string[] = [];
  const opened = await openLog({
    directory,
    nodeId: 1,
    segmentBytesMax,
    onFatal: (reason) => t.fail(reason),
    onNote: (text) => notes.push(text),
  });
  const { log, state, identity } = opened;
  const driver = new LogDriver({ log, state, setEvents: log.setEvents.bind(log) });
  return { log, state, identity, driver, notes };
}

async function killAndReopen(t: Test, words: string[], least: number) {
  const directory = t.testdir({});
  const child = new Child(t, WRITER, [directory, ...words]);
  await child.reach('durable', least);
  await child.kill();
  const durable = child.last('durable');
  const { log, state, driver } = await open(directory, Number(words[2]));
  t.ok(state.lastIndex >= durable, `index ${durable} was reported, ${state.lastIndex} is there`);
  const bytes = Number(words[0]);
  for (let from = 1; from <= state.lastIndex; from += 100) {
    const to = Math.min(from + 99, state.lastIndex);
    const found = plain(await driver.read(from, to));
    t.strictSame(found, plain(makeEntries(from, to, 1, bytes)), `entries ${from} to ${to}`);
  }
  const votes = Math.floor(durable / 10) * 10;
  t.ok(state.hardState.term >= votes, `term ${votes} was reported`);
  await log.close();
}

t.test('kill -9 between appends loses nothing that was reported', async (t) => {
  await killAndReopen(t, ['20000', '1', String(64 << 20)], 150);
});

t.test('kill -9 with many append requests in flight, rolling segments all the time', async (t) => {
  await killAndReopen(t, ['3000', '32', '20000'], 500);
});

t.test('after a kill, the next process continues the log', async (t) => {
  const directory = t.testdir({});
  for (const from of [0, 1, 2]) {
    const child = new Child(t, WRITER, [directory, '500', '4', '50000']);
    const opened = Number((await child.line(/^open/)).split(' ')[1]);
    if (from > 0) t.ok(opened > 0, 'it found what the last one wrote');
    await child.reach('durable', opened + 20);
    await child.kill();
    t.match(child.errors, /^$/);
  }
});

t.test('a second process on the directory is refused and told who holds it', async (t) => {
  const directory = t.testdir({});
  const first = new Child(t, WRITER, [directory, '100', '1']);
  await first.reach('durable', 2);
  const second = new Child(t, WRITER, [directory, '100', '1']);
  const { code } = await second.ended;
  t.equal(code, 3);
  t.match(second.lines.join('\n'), /^refused FOLDER_LOCKED Stop process \d+ first/);
  await first.kill();
  const third = new Child(t, WRITER, [directory, '100', '1']);
  t.match(await third.line(/^open|^refused/), /^open \d+/, 'a kill gives the folder free');
});

t.test('a directory is locked against this process too, until close', async (t) => {
  const directory = t.testdir({});
  const { log } = await open(directory);
  await t.rejects(open(directory), { code: 'FOLDER_LOCKED' });
  await log.close();
  const again = await open(directory);
  await again.log.close();
});

t.test(
  'a LOCK file alone holds off another network namespace while its writer lives',
  async (t) => {
    const directory = t.testdir({});
    const own = { pid: process.pid, startedAt: startOf(process.pid), bootId: bootId() };
    const lock = path.join(directory, 'LOCK');
    fs.writeFileSync(lock, JSON.stringify(own));
    await t.rejects(open(directory), { code: 'FOLDER_LOCKED', message: `process ${process.pid}` });
    for (const stale of [{ startedAt: '1' }, { bootId: 'another' }, { pid: 2 ** 22 + 1 }]) {
      fs.writeFileSync(lock, JSON.stringify({ ...own, ...stale }));
      const { log } = await open(directory);
      await log.close();
    }
    fs.writeFileSync(lock, '{"pid":');
    const { log } = await open(directory);
    await log.close();
    t.notOk(fs.existsSync(lock), 'a closed log leaves no LOCK');
  },
);

function startOf(pid: number): string {
  const text = fs.readFileSync(`/proc/${pid}/stat`, 'utf8');
  return text.slice(text.lastIndexOf(')') + 2).split(' ')[19]!;
}

function bootId(): string {
  return fs.readFileSync('/proc/sys/kernel/random/boot_id', 'utf8').trim();
}

t.test('a directory of another node is refused, and the identity is kept', async (t) => {
  const directory = t.testdir({});
  const first = await open(directory);
  t.equal(first.identity.bootstrapRecord, null);
  t.equal(first.identity.diskId.length, 16);
  const bootstrapRecord = new Uint8Array([1, 2, 3]);
  await first.log.storeBootstrapRecord(bootstrapRecord);
  await first.driver.append({ hardState: { term: 5, votedFor: 1 } });
  await first.log.close();
  const other = openLog({ directory, nodeId: 2, onFatal: () => undefined });
  await t.rejects(other, { code: 'FOLDER_FOREIGN', message: /belongs to node 1/ });
  const again = await open(directory);
  t.strictSame(again.identity, { ...first.identity, bootstrapRecord });
  t.strictSame(again.state.hardState, { term: 5, votedFor: 1 });
  await again.log.close();
  const elsewhere = await open(t.testdir({ other: {} }));
  t.notSame(elsewhere.identity.diskId, first.identity.diskId, 'a disk id is drawn for each folder');
  await elsewhere.log.close();
});

t.test('whole old segments are dropped, and what is left opens', async (t) => {
  const directory = t.testdir({});
  const { log, driver } = await open(directory, 5_000);
  for (let index = 1; index <= 50; index++) driver.give({ entries: [makeEntry(index, 1, 1_000)] });
  await driver.durable(50);
  await log.dropBefore(23);
  t.strictSame(await driver.read(1, 5), [], 'what was dropped reads as nothing');
  t.strictSame(plain(await driver.read(23, 24)), plain(makeEntries(23, 24, 1, 1_000)));
  await log.close();
  const again = await open(directory, 5_000);
  const { firstIndex, lastIndex } = again.state;
  t.ok(firstIndex > 1 && firstIndex <= 23, `starts at ${firstIndex}`);
  t.equal(lastIndex, 50);
  t.strictSame(again.state.termStarts, [{ index: firstIndex, term: 1 }]);
  await again.log.dropBefore(1_000);
  t.strictSame(plain(await again.driver.read(50, 50)), plain([makeEntry(50, 1, 1_000)]));
  await again.driver.append({ truncateFrom: again.state.lastIndex });
  await again.log.close();
  const last = await open(directory, 5_000);
  t.equal(last.state.lastIndex, 49, 'the newest segment always stays, and goes on from its name');
  await last.log.close();
});

t.test('the log frees its ballast, and then stops before its disk is full', (t) => {
  let [free, ballast, asked] = [100 << 20, 0, 0];
  const guard = new SpaceGuard(
    '/data',
    () => {
      asked += 1;
      return free;
    },
    () => {
      free += ballast;
      const isThere = ballast > 0;
      ballast = 0;
      return isThere;
    },
  );
  guard.expect(1_000);
  for (let written = 0; written <= 1 << 20; written += 1 << 16) guard.expect(1 << 16);
  t.equal(asked, 2, 'it looks again after a MiB at the latest');
  free = 65 << 20;
  ballast = 3 << 20;
  guard.expect(1 << 20);
  guard.expect(2 << 20);
  t.equal(ballast, 0, 'given back');
  t.throws(() => guard.expect(5 << 20), /the log stops below 67108864 bytes, there are 71303168/);
  t.end();
});

t.test('errors of opening carry a code', (t) => {
  matchExactly(t, new LogError('LOG_CORRUPT', 'text'), { name: 'LogError', code: 'LOG_CORRUPT' });
  t.end();
});
