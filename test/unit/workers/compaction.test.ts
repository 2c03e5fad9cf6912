/** A worker makes a snapshot from files alone, while the log thread goes on writing. */

import { once } from 'node:events';
import fs from 'node:fs';
import path from 'node:path';
import { mock } from 'node:test';
import type { Worker } from 'node:worker_threads';
import t from 'tap';
import type { MachineState } from '../../../src/core/locks/machine-state.js';
import { defaultSettings } from '../../../src/schema/settings.js';
import { openLog } from '../../../src/storage/log/log.js';
import {
  draftPath,
  openSnapshots,
  snapshotPath,
} from '../../../src/storage/snapshots/snapshot-directory.js';
import { WorkerPool } from '../../../src/workers/pool.js';
import { ImageMemory } from '../../../src/workers/state-image.js';
import { LogDriver } from '../../conformance/log-driver.js';
import { matchExactly } from '../../repo/match-exactly.js';
import { damageEntry } from '../storage/scrub/scrub-fixture.js';
import { CLUSTER_ID, lockEntry, machineWith } from '../storage/snapshots/snapshot-maker.js';

async function open(directory: string) {
  const opened = await openLog({
    directory,
    nodeId: 1,
    segmentBytesMax: 20_000,
    onFatal: (reason) => t.fail(reason),
  });
  const { log, state } = opened;
  const driver = new LogDriver({ log, state, setEvents: log.setEvents.bind(log) });
  return { ...opened, driver };
}

function task(dataDirectory: string, index: number, baseIndex: number) {
  const settings = defaultSettings();
  return { dataDirectory, index, baseIndex, clusterId: CLUSTER_ID, settings, chunkBytes: 5_000 };
}

/** A log takes so many append requests before one of them must be durable. */
const APPENDS_AT_ONCE = 100;

async function append(driver: LogDriver, from: number, to: number): Promise<void> {
  for (let index = from; index <= to; index += 1) {
    const id = driver.give({ entries: [lockEntry(index)] });
    if (index === to || index % APPENDS_AT_ONCE === 0) await driver.durable(id);
  }
}

t.test('each snapshot matches the applied state, whatever log was dropped', async (t) => {
  const directory = t.testdir({});
  const pool = new WorkerPool();
  t.teardown(() => pool.close());
  const { log, driver } = await open(directory);
  let base = 0;
  for (const index of [150, 151, 400]) {
    await append(driver, base + 1, index + 20);
    await log.seal();
    // Entries behind the index go on coming and being cut.
    await driver.append({ entries: [lockEntry(index + 21)] });
    const made = pool.compact(task(directory, index, base));
    await driver.append({ truncateFrom: index + 1 });
    const { manifest, entries } = await made;
    t.equal(entries, index - base);
    matchExactly(t, manifest, { index, term: 1, stampMs: 1_000 + index });
    t.equal(manifest.digest, machineWith(index).digest(), `at ${index}`);
    await pool.run('publishDraft', { dataDirectory: directory, index });
    await log.dropBefore(index - 10);
    await pool.run('removeBefore', { dataDirectory: directory, index });
    base = index;
  }
  await log.close();
  const again = await open(directory);
  t.equal(again.snapshot?.index, 400);
  const { firstIndex } = again.state;
  t.ok(firstIndex > 1 && firstIndex <= 390, `whole segments went: it starts at ${firstIndex}`);
  t.equal(again.state.lastIndex, 400);
  await again.log.close();
  t.strictSame(fs.readdirSync(path.join(directory, 'snapshots')), [
    path.basename(snapshotPath(directory, 400)),
  ]);
});

t.test('an image gives the snapshot that the replay gives, unless it is damaged', async (t) => {
  const directory = t.testdir({});
  const pool = new WorkerPool();
  t.teardown(() => pool.close());
  const { log, driver } = await open(directory);
  await append(driver, 1, 170);
  await log.seal();
  const replayed = await pool.compact(task(directory, 150, 0));
  await pool.run('discardDraft', { dataDirectory: directory, index: 150 });
  await log.dropBefore(150);
  const machine = machineWith(150);
  const images = new ImageMemory();
  const copy = () => pool.compact({ ...task(directory, 150, 0), image: images.tryTake(machine) });
  t.strictSame((await copy()).manifest, replayed.manifest, 'term, digest, and every checksum');
  await pool.run('discardDraft', { dataDirectory: directory, index: 150 });
  const digest = machine.digest();
  const { leases } = Reflect.get(machine, 'state') as MachineState;
  leases.token[3]! += 1;
  t.not((await copy()).manifest.digest, digest, 'a flipped token');
  leases.lock[3] = 4;
  await t.rejects(copy(), /the state in memory: a lease of a lock that is not free/);
  t.notOk(fs.existsSync(draftPath(directory, 150)), 'and nothing of it is left');
  await log.close();
});

t.test('a log that lacks promised entries gives no snapshot, and names the place', async (t) => {
  const directory = t.testdir({});
  const pool = new WorkerPool();
  t.teardown(() => pool.close());
  const { log, driver } = await open(directory);
  await append(driver, 1, 300);
  await log.seal();
  await t.rejects(pool.compact(task(directory, 301, 0)), /record of index 301 is missing/);
  await t.rejects(pool.compact(task(directory, 100, 50)), /snapshot .*manifest is missing/);
  damageEntry(directory, 17);
  await t.rejects(pool.compact(task(directory, 200, 0)), /index 17 is damaged/);
  await log.dropBefore(250);
  await t.rejects(pool.compact(task(directory, 300, 0)), /record of index 1 is missing/);
  await log.close();
  t.equal(
    openSnapshots(directory, () => t.fail('no snapshot is damaged')),
    null,
  );
});

t.test('the thread ends soon after a replay, and stays for the next copy', async (t) => {
  const directory = t.testdir({});
  const pool = new WorkerPool();
  t.teardown(() => pool.close());
  const { log, driver } = await open(directory);
  await append(driver, 1, 20);
  await log.seal();
  const threads: Worker[] = [];
  const onThread = (thread: Worker): number => threads.push(thread);
  process.on('worker', onThread);
  t.teardown(() => process.off('worker', onThread));
  mock.timers.enable({ apis: ['setTimeout'] });
  t.teardown(() => mock.timers.reset());
  await pool.compact(task(directory, 10, 0));
  const image = new ImageMemory().tryTake(machineWith(20));
  mock.timers.tick(2_000); // longer than it waits after a replay
  // The next job comes while the first thread is still ending.
  await Promise.all([
    once(threads[0]!, 'exit'),
    pool.compact({ ...task(directory, 20, 0), image }),
  ]);
  mock.timers.tick(60_000); // longer than from one copy to the next
  await pool.run('discardDraft', { dataDirectory: directory, index: 20 });
  t.equal(threads.length, 2);
  await pool.close();
  await t.rejects(pool.compact(task(directory, 10, 0)), /closed/);
  await log.close();
});
