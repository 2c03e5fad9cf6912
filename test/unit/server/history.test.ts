/** The node's side of history: when the log is sealed, when the thread lives, what damage does. */

import fs from 'node:fs';
import t from 'tap';
import { createLogger } from '../../../src/observe/logger.js';
import type { HistoryPage, SnapshotEvents } from '../../../src/replica/ports.js';
import { defaultSettings } from '../../../src/schema/settings.js';
import { NodeHistory } from '../../../src/server/disk/history.js';
import { NodeSnapshots, type NodeSnapshotsOptions } from '../../../src/server/disk/snapshots.js';
import {
  historyBases,
  historyDirectory,
  keepSegments,
  readHistory,
} from '../../../src/storage/history/history-directory.js';
import { openLog } from '../../../src/storage/log/log.js';
import {
  draftPath,
  incomingPath,
  publishSnapshot,
} from '../../../src/storage/snapshots/snapshot-directory.js';
import { readManifest, SnapshotFiles } from '../../../src/storage/snapshots/snapshot-files.js';
import { keepSnapshots } from '../../../src/workers/jobs.js';
import { LogDriver } from '../../conformance/log-driver.js';
import { damageEntry, makeFixture } from '../storage/scrub/scrub-fixture.js';
import { CLUSTER_ID, lockEntry, machineWith } from '../storage/snapshots/snapshot-maker.js';

const NO_POOL = {
  keepSegments: () => Promise.reject(new Error('not asked for')),
  keepSnapshots: () => Promise.reject(new Error('not asked for')),
  run: () => Promise.reject(new Error('not asked for')),
};

const NO_EVENTS = { onHistory: () => undefined, onSpans: () => undefined };

t.test('pages come from the log, sealed if needed; damage is reported, not read', async (t) => {
  const dataDirectory = t.testdir({});
  const { log, state } = await openLog({
    directory: dataDirectory,
    nodeId: 1,
    onFatal: (reason) => t.fail(reason),
  });
  t.teardown(() => log.close());
  const driver = new LogDriver({ log, state, setEvents: log.setEvents.bind(log) });
  for (let at = 1; at < 100; at += 1) driver.give({ entries: [lockEntry(at)] });
  await driver.append({ entries: [lockEntry(100)] });
  let seals = 0;
  const seal = async () => {
    seals += 1;
    await log.seal();
  };
  const lines: string[] = [];
  const waiting = new Map<number, (page: HistoryPage | null) => void>();
  const history = new NodeHistory(
    {
      dataDirectory,
      clusterId: CLUSTER_ID,
      settings: defaultSettings(),
      log: { seal },
      pool: NO_POOL,
      bytesMax: 1,
      logger: createLogger('info', {}, { write: (line) => lines.push(line) }),
    },
    { onHistory: (readId, page) => waiting.get(readId)?.(page), onSpans: () => undefined },
  );
  t.teardown(() => history.close());
  let lastId = 0;
  const readPage = (from: number, limit: number, applied: number): Promise<HistoryPage | null> => {
    lastId += 1;
    const readId = lastId;
    const prefix = new Uint8Array(0);
    return new Promise((resolve) => {
      waiting.set(readId, resolve);
      history.read({ readId, from, prefix, limit, appliedIndex: applied, revision: applied });
    });
  };
  /** Up to 50 rows. A page also ends when its time slice does, so this may take several. */
  const read = async (from: number, applied: number) => {
    const rows: HistoryPage['rows'][number][] = [];
    let next = from;
    while (rows.length < 50 && next <= applied) {
      const page = await readPage(next, 50 - rows.length, applied);
      if (page === null) return null;
      rows.push(...page.rows);
      next = page.next;
    }
    return { rows, next };
  };
  t.equal(history.oldestRevision, 1);
  const first = await read(1, 100);
  t.same([first?.rows.length, first?.next], [50, 51]);
  const both = await Promise.all([read(51, 100), read(20, 100)]);
  t.same(
    both.map((page) => page?.rows[0]?.[0]),
    [51, 20],
  );
  t.equal(seals, 1, 'what was sealed once is enough');
  await driver.append({ entries: [lockEntry(101)] });
  t.equal((await read(101, 101))?.rows.length, 1);
  t.equal(seals, 2, 'sealed anew for what came behind it');

  damageEntry(dataDirectory, 30);
  history.onInstalled(); // forgets the places that have read it already
  t.equal(history.hasFailed, false);
  t.same((await readPage(1, 50, 101))?.next, 30, 'the events before the damage are read');
  for (const _again of [1, 2]) t.equal(await read(30, 101), null);
  t.equal(history.hasFailed, true);
  t.equal(lines.filter((line) => /history cannot be read/.test(line)).length, 1);
});

t.test('after an install, history begins at the snapshot despite the old log', async (t) => {
  const dataDirectory = t.testdir({});
  const opened = await openLog({
    directory: dataDirectory,
    nodeId: 1,
    onFatal: (why) => t.fail(why),
  });
  const { log, state } = opened;
  t.teardown(() => log.close());
  const driver = new LogDriver({ log, state, setEvents: log.setEvents.bind(log) });
  await driver.append({ entries: [lockEntry(1), lockEntry(2)] });
  const history = new NodeHistory(
    {
      dataDirectory,
      clusterId: CLUSTER_ID,
      settings: defaultSettings(),
      log,
      pool: NO_POOL,
      bytesMax: 1,
      logger: createLogger('info', {}, { write: () => undefined }),
    },
    NO_EVENTS,
  );
  t.teardown(() => history.close());
  t.equal(history.oldestRevision, 1);
  const machine = machineWith(50);
  const files = new SnapshotFiles(draftPath(dataDirectory, 50));
  machine.writeSnapshot(10_000, (chunk) => files.add(chunk));
  const { now: stampMs, revision } = machine;
  const named = { clusterId: CLUSTER_ID, index: 50, term: 1, stampMs, revision };
  files.finish({ ...named, digest: machine.digest() });
  await history.beforeInstall(50);
  publishSnapshot(dataDirectory, files.directory, 50);
  history.onInstalled();
  t.equal(historyBases(dataDirectory)[0]?.lastIndex, 0, 'no replay enters the old log');
  t.equal(history.oldestRevision, 51, 'the entries before it are about to go');
});

t.test('a crash while a snapshot is installed leaves a recorded gap in the history', async (t) => {
  const dataDirectory = t.testdir({});
  const opened = await openLog({
    directory: dataDirectory,
    nodeId: 1,
    onFatal: (why) => t.fail(why),
  });
  const { log, state } = opened;
  t.teardown(() => log.close());
  const driver = new LogDriver({ log, state, setEvents: log.setEvents.bind(log) });
  await driver.append({ entries: [lockEntry(1)] });
  await log.seal();
  await driver.append({ entries: [lockEntry(2)] });
  keepSegments(dataDirectory, 2);
  t.ok(fs.existsSync(historyDirectory(dataDirectory)));
  const machine = machineWith(50);
  const files = new SnapshotFiles(incomingPath(dataDirectory, 50));
  machine.writeSnapshot(10_000, (chunk) => files.add(chunk));
  const { now: stampMs, revision } = machine;
  const named = { clusterId: CLUSTER_ID, index: 50, term: 1, stampMs, revision };
  files.finish({ ...named, digest: machine.digest() });
  const logger = createLogger('info', {}, { write: () => undefined });
  const node = { dataDirectory, clusterId: CLUSTER_ID, settings: defaultSettings(), log, logger };
  const events = NO_EVENTS;
  const history = new NodeHistory({ ...node, pool: NO_POOL, bytesMax: 1 }, events);
  const lastJob = await new Promise((die) => {
    const pool = {
      fetch: () => Promise.resolve({ manifest: readManifest(files.directory) }),
      run: (job: string) => new Promise(() => die(job)),
    };
    const parts = { ...node, history, pool, hashSeeds: new Uint32Array(2), addressOf: () => ({}) };
    new NodeSnapshots(parts as unknown as NodeSnapshotsOptions, {} as SnapshotEvents).fetch(2, 50);
  });
  t.equal(lastJob, 'publishFetched');
  t.strictSame(fs.readdirSync(historyDirectory(dataDirectory)).sort(), [
    'gap-51',
    'segment-0000000000000001',
  ]);
  t.equal(
    readHistory(dataDirectory).bases[0]?.revision,
    0,
    'without its snapshot it has no effect',
  );
});

t.test('a history that was turned off is deleted before the log leaves a gap', async (t) => {
  const dataDirectory = await makeFixture(t, { snapshots: [100, 200] });
  const history = new NodeHistory(
    {
      dataDirectory,
      clusterId: CLUSTER_ID,
      settings: defaultSettings(),
      log: { seal: async () => undefined },
      pool: { ...NO_POOL, keepSnapshots: async (bound) => keepSnapshots(bound) },
      bytesMax: 0,
      logger: createLogger('error', {}, { write: (line) => t.fail(line) }),
    },
    NO_EVENTS,
  );
  t.ok(history.bytes > 0);
  await history.beforeDrop(200);
  t.notOk(fs.existsSync(historyDirectory(dataDirectory)));
  t.equal(history.oldestRevision, 201);
});
