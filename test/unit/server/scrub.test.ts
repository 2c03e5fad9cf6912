/** The background check of a disk that is in use: damage is found by name, and nothing else is. */

import fs from 'node:fs';
import path from 'node:path';
import t, { type Test } from 'tap';
import { createLogger } from '../../../src/observe/logger.js';
import { NodeScrub, type NodeScrubOptions } from '../../../src/server/disk/scrub.js';
import { historyDirectory } from '../../../src/storage/history/history-directory.js';
import { segmentDirectory } from '../../../src/storage/log/segment-files.js';
import { snapshotPath } from '../../../src/storage/snapshots/snapshot-directory.js';
import { chunkFile } from '../../../src/storage/snapshots/snapshot-files.js';
import { waitFor } from '../../cluster/harness/wait-for.js';
import { matchExactly } from '../../repo/match-exactly.js';
import { sized } from '../../repo/size.js';
import {
  damageEntry,
  flipAt,
  logOf,
  openFixture,
  segmentsOf,
} from '../storage/scrub/scrub-fixture.js';
import { lockEntry } from '../storage/snapshots/snapshot-maker.js';
import { useVirtualTime } from '../virtual-time.js';

const FAST = 1 << 30;

interface Line {
  readonly level: string;
  readonly message: string;
  readonly [field: string]: unknown;
}

function scrubOf(t: Test, dataDirectory: string, options: Partial<NodeScrubOptions> = {}) {
  const lines: Line[] = [];
  const write = (line: string) => lines.push(JSON.parse(line) as Line);
  const scrub = new NodeScrub({
    dataDirectory,
    bytesPerSecond: FAST,
    pauseMs: 1_000_000,
    seal: async () => undefined,
    repairHistory: async () => undefined,
    isBehind: () => false,
    hasSnapshotJob: () => false,
    logger: createLogger('info', {}, { write }),
    restMs: 10,
    pollMs: 5,
    spacingMs: 0,
    ...options,
  });
  t.teardown(() => scrub.close());
  const pass = async () => {
    const wanted = scrub.begin();
    await waitFor(`pass ${wanted}`, () => scrub.status.passes >= wanted);
    return scrub.status;
  };
  return { scrub, lines, pass };
}

const USUAL = { snapshots: [150, 400], last: 620 };

t.test('everything but what is being written is read, and a sound disk has no fault', async (t) => {
  const { directory, log } = await openFixture(t, USUAL);
  t.teardown(() => log.close());
  const { pass, lines, scrub } = scrubOf(t, directory, { seal: () => log.seal() });
  matchExactly(t, scrub.status, { passes: 0, isEnabled: true, isRunning: false, faults: [] });
  const { faults, segments, snapshots, bytes } = await pass();
  t.strictSame(faults, []);
  const kept = new Set([
    ...segmentsOf(logOf(directory)),
    ...segmentsOf(historyDirectory(directory)),
  ]);
  t.equal(segments, kept.size - 1, 'the newest is being written');
  t.equal(snapshots, 2);
  t.ok(bytes > 20_000, `${bytes} bytes`);
  matchExactly(t, lines, [
    { level: 'info', message: 'checked the disk', segments, bytes, faults: 0 },
  ]);
});

t.test('damage in log, history and snapshot is reported by file, index and range', async (t) => {
  const { directory, log } = await openFixture(t, USUAL);
  t.teardown(() => log.close());
  const { pass, lines } = scrubOf(t, directory, { seal: () => log.seal() });
  await pass();
  lines.length = 0;
  const history = damageEntry(directory, 60);
  const segment = damageEntry(directory, 500);
  const chunk = chunkFile(snapshotPath(directory, 400), 1);
  flipAt(chunk, 40);
  const { faults } = await pass();
  matchExactly(t, faults, [
    { kind: 'snapshot', file: chunk, index: 400, found: /chunk-000001 has a wrong checksum/ },
    { kind: 'history', file: history, index: 60, found: /wrong checksum/ },
    { kind: 'log', file: segment, index: 500, found: /wrong checksum/ },
  ]);
  t.equal(faults.length, 3);
  const told = lines.filter(({ message }) => message === 'the disk is damaged');
  t.equal(told.length, 3);
  const wanted = { level: 'error', kind: 'log', file: segment, index: 500, remedy: /snapshot/ };
  matchExactly(t, told[2], { ...wanted, means: /lost here/ });
  matchExactly(t, lines.at(-1), { message: 'checked the disk', faults: 3 });
  flipAt(chunk, 40);
  const after = await pass();
  t.equal(after.faults.length, 2, 'what is whole again is forgotten');
});

t.test('a missing, emptied or truncated segment is reported', async (t) => {
  const { directory, log } = await openFixture(t, { last: 620 });
  t.teardown(() => log.close());
  const { pass } = scrubOf(t, directory, { seal: () => log.seal() });
  const [, second = 0, third = 0, fourth = 0] = segmentsOf(logOf(directory));
  const place = segmentDirectory(logOf(directory), third);
  const data = path.join(place, 'data.mdb');
  const saved = fs.readFileSync(data);
  fs.truncateSync(data, 5_000);
  matchExactly(t, (await pass()).faults, [
    { file: place, found: /data.mdb has 5000 bytes, wanted/ },
  ]);
  fs.rmSync(data);
  matchExactly(t, (await pass()).faults, [{ file: place, found: /data.mdb is missing/ }]);
  fs.rmSync(place, { recursive: true });
  const missing = new RegExp(`records ${third} to ${fourth - 1} are missing before`);
  const next = segmentDirectory(logOf(directory), fourth);
  matchExactly(t, (await pass()).faults, [{ file: next, index: third, found: missing }]);
  fs.mkdirSync(place);
  fs.copyFileSync(path.join(segmentDirectory(logOf(directory), second), 'data.mdb'), data);
  const { faults } = await pass();
  matchExactly(t, faults[0], { file: place, index: second, found: /out of place, wanted/ });
  fs.writeFileSync(data, saved);
  t.strictSame((await pass()).faults, []);
});

t.test('a pass stands still while the node is behind, and one can be asked for', async (t) => {
  const { directory, log } = await openFixture(t, { last: 3_000 });
  t.teardown(() => log.close());
  let isBehind = true;
  const { scrub } = scrubOf(t, directory, {
    seal: () => log.seal(),
    isBehind: () => isBehind,
    bytesPerSecond: 20 << 20,
  });
  t.equal(scrub.begin(), 1);
  await waitFor('it to stand still', () => scrub.status.isPaused);
  t.equal(scrub.begin(), 2, 'a pass that runs has read what was before: another follows');
  matchExactly(t, scrub.status, { isRunning: true, passes: 0 });
  isBehind = false;
  await waitFor('both passes', () => scrub.status.passes === 2);
  matchExactly(t, scrub.status, { isRunning: false, isPaused: false, faults: [] });
});

t.test('a pass keeps to its rate', async (t) => {
  const { directory, log } = await openFixture(t, { last: 3_000 });
  t.teardown(() => log.close());
  const bytesPerSecond = 512 << 10;
  const { pass } = scrubOf(t, directory, { seal: () => log.seal(), bytesPerSecond });
  const startedMs = performance.now();
  const { bytes } = await pass();
  const tookMs = performance.now() - startedMs;
  // The last slice, of 256 KiB at most, is not waited for.
  const leastMs = ((bytes - (256 << 10)) / bytesPerSecond) * 1_000;
  t.ok(leastMs > 300, `${bytes} bytes`);
  // The worker thread paces by the real clock. A slow machine cannot break a lower bound.
  t.ok(tookMs >= leastMs, `${tookMs} ms for ${bytes} bytes, wanted ${leastMs}`);
});

t.test('files that are cut, dropped or replaced during a pass are not damage', async (t) => {
  const fixture = await openFixture(t, { snapshots: [150], last: 400 });
  const { directory, log, driver } = fixture;
  t.teardown(() => log.close());
  const { scrub } = scrubOf(t, directory, { seal: async () => undefined, pauseMs: 1, startMs: 0 });
  scrub.start();
  let at = 400;
  let base = 150;
  const rewrite = async (): Promise<void> => {
    const cut = at - 150;
    const entries = Array.from({ length: 300 }, (_, step) => lockEntry(cut + step));
    for (let from = 0; from < entries.length; from += 100) {
      const truncateFrom = from === 0 ? cut : 0;
      const part = entries.slice(from, from + 100);
      await driver.append({ truncateFrom, entries: part, commitIndex: cut - 1 });
    }
    at = cut + entries.length - 1;
    if (at - base < 600) return;
    base = at - 200;
    await fixture.snapshot(base);
  };
  for (let passes = 0; passes < sized(4, 12); passes += 1) {
    // Bounded, or the log would grow for as long as a slow machine keeps the pass waiting.
    for (let round = 0; round < 12 && scrub.status.passes <= passes; round += 1) await rewrite();
    await waitFor(`pass ${passes + 1}`, () => scrub.status.passes > passes);
  }
  t.strictSame(scrub.status.faults, []);
  t.equal(scrub.status.passesFailed, 0, scrub.status.failure);
});

t.test('an unreadable directory is reported, and tried again', async (t) => {
  const directory = t.testdir({ log: 'no folder' });
  const { pass, lines } = scrubOf(t, directory);
  const { passesFailed, failure } = await pass();
  t.equal(passesFailed, 1);
  t.match(failure, /ENOTDIR/);
  matchExactly(t, lines, [
    { level: 'warn', message: 'the disk could not be checked', reason: /ENOTDIR/ },
  ]);
  fs.rmSync(path.join(directory, 'log'));
  matchExactly(t, await pass(), { passes: 2, passesFailed: 1, failure: '' });
});

t.test('repeated requests for a pass are spaced out', async (t) => {
  const { directory, log } = await openFixture(t, { last: 50 });
  t.teardown(() => log.close());
  let seals = 0;
  const seal = async () => {
    seals += 1;
  };
  const time = useVirtualTime(t);
  const spacingMs = 2_000;
  const { scrub, pass } = scrubOf(t, directory, { seal, spacingMs });
  await pass();
  for (let wanted = 2; wanted <= 4; wanted += 1) {
    for (let ask = 0; ask < 10; ask += 1) t.equal(scrub.begin(), wanted);
    time.advance(spacingMs - 1);
    t.equal(seals, wanted - 1, 'not before the spacing is over');
    time.advance(1);
    await waitFor(`pass ${wanted}`, () => scrub.status.passes === wanted);
  }
  t.equal(seals, 4, 'one for each pass');
});

t.test('without a rate there is no check', async (t) => {
  const { scrub } = scrubOf(t, t.testdir({}), { bytesPerSecond: 0, startMs: 0 });
  scrub.start();
  t.equal(scrub.begin(), 0);
  matchExactly(t, scrub.status, { isEnabled: false, isRunning: false, passes: 0 });
});

t.test('a pass reports progress before it waits to read a suspect file again', async (t) => {
  const { directory, log } = await openFixture(t, { last: 150 });
  t.teardown(() => log.close());
  damageEntry(directory, 60);
  const bytesAtFault: number[] = [];
  const logger = createLogger('error', {}, { write: () => bytesAtFault.push(scrub.status.bytes) });
  const { scrub, pass }: ReturnType<typeof scrubOf> = scrubOf(t, directory, { logger });
  await pass();
  t.ok(bytesAtFault[0]! > 0);
});
