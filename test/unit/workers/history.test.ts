/** History is read back from what log and snapshots leave behind, event by event. */

import fs from 'node:fs';
import path from 'node:path';
import t, { type Test } from 'tap';
import { defaultSettings } from '../../../src/schema/settings.js';
import {
  historyDirectory,
  historySegments,
  readHistory,
  trimHistory,
  wipeHistory,
} from '../../../src/storage/history/history-directory.js';
import { openLog } from '../../../src/storage/log/log.js';
import { listSegments, segmentDirectory } from '../../../src/storage/log/segment-files.js';
import type { AuditRow } from '../../../src/wire/client/audit.js';
import { HistoryReader } from '../../../src/workers/history-reader.js';
import { LogDriver } from '../../conformance/log-driver.js';
import { compactTo, damageEntry } from '../storage/scrub/scrub-fixture.js';
import { CLUSTER_ID, lockEntry } from '../storage/snapshots/snapshot-maker.js';

const NO_BOUND = 2 ** 40;
const EVERYTHING = new Uint8Array(0);
const TAIL = 10;

/** A log with a snapshot at each of `indexes`, and `last` entries, as a node leaves it. */
async function fixture(
  t: Test,
  indexes: readonly number[],
  last: number,
  bytesMax = NO_BOUND,
  segmentBytesMax = 20_000,
) {
  const dataDirectory = t.testdir({});
  const { log, state } = await openLog({
    directory: dataDirectory,
    nodeId: 1,
    segmentBytesMax,
    onFatal: (reason) => t.fail(reason),
  });
  const driver = new LogDriver({ log, state, setEvents: log.setEvents.bind(log) });
  let at = 0;
  const append = async (to: number) => {
    // One append, one commit: the bytes of a segment depend on how its records were grouped.
    const entries = Array.from({ length: to - at }, (_, step) => lockEntry(at + 1 + step));
    await driver.append({ entries });
    at = to;
    await log.seal();
  };
  let baseIndex = 0;
  for (const index of indexes) {
    await append(index + 5);
    await compactTo(log, { dataDirectory, index, baseIndex }, TAIL, bytesMax);
    baseIndex = index;
  }
  await append(last);
  t.teardown(() => log.close());
  return { dataDirectory, log, append, sealedIndex: last };
}

function readerOf(dataDirectory: string, sliceMs = Number.POSITIVE_INFINITY): HistoryReader {
  const settings = defaultSettings();
  return new HistoryReader({ dataDirectory, clusterId: CLUSTER_ID, settings, sliceMs });
}

/** Page after page, as a consumer asks for them. */
function readAll(reader: HistoryReader, from: number, last: number, limit = 64): AuditRow[] {
  const rows: AuditRow[] = [];
  for (let next = from; next <= last; ) {
    const page = reader.read({ from: next, prefix: EVERYTHING, limit, sealedIndex: last });
    if (page === null) throw new Error(`revision ${next} is not kept`);
    if (page.rows.length > limit) throw new Error('more rows than were asked for');
    rows.push(...page.rows);
    next = page.next;
  }
  return rows;
}

/** Entry n of the log acquires `name-n`: revision n, by the request of the same name. */
function demandRows(t: Test, rows: readonly AuditRow[], from: number, to: number): void {
  t.equal(rows.length, to - from + 1);
  const wrong = rows.findIndex((row, at) => {
    const n = from + at;
    const isSame = row[0] === n && row[2] === `name-${n}` && row[8] === n;
    return !isSame || row[11] !== `name-${n}` || row[7] !== 1_000 + n || row[1] !== 1;
  });
  t.equal(wrong, -1, `row ${wrong} is ${JSON.stringify(rows[wrong])}`);
}

t.test(
  'every event since bootstrap can be read after log and snapshots were dropped',
  async (t) => {
    const { dataDirectory } = await fixture(t, [150, 400, 420, 900], 1_000);
    t.ok(
      fs.readdirSync(path.join(dataDirectory, 'log')).length < historySegments(dataDirectory).size,
    );
    t.strictSame(
      readHistory(dataDirectory).bases.map(({ index, revision }) => [index, revision]),
      [
        [0, 0],
        [150, 150],
        [400, 400],
        [420, 420],
        [900, 900],
      ],
    );
    const reader = readerOf(dataDirectory);
    demandRows(t, readAll(reader, 1, 1_000), 1, 1_000);
    for (const from of [2, 149, 150, 151, 399, 400, 401, 421, 899, 900, 901, 1_000]) {
      demandRows(t, readAll(readerOf(dataDirectory), from, 1_000, 999), from, 1_000);
    }
    // Two readers in turn, each a page behind the other, and one that goes back.
    for (const from of [300, 700, 364, 764, 300]) {
      const page = reader.read({ from, prefix: EVERYTHING, limit: 64, sealedIndex: 1_000 });
      demandRows(t, page?.rows ?? [], from, from + 63);
    }
    reader.forget();
  },
);

t.test(
  'a prefix costs its rows alone, and a page that ran out of time says how far it is',
  async (t) => {
    const { dataDirectory } = await fixture(t, [150], 300);
    const prefix = new TextEncoder().encode('name-29');
    const page = readerOf(dataDirectory).read({ from: 1, prefix, limit: 500, sealedIndex: 300 });
    t.same(
      page?.rows.map((row) => row[2]),
      ['name-29', ...Array.from({ length: 10 }, (_, at) => `name-29${at}`)],
    );
    t.equal(page?.next, 301);
    const hasty = readerOf(dataDirectory, 0);
    let pages = 0;
    let next = 1;
    const names: unknown[] = [];
    for (; next <= 300; pages += 1) {
      const part = hasty.read({ from: next, prefix, limit: 500, sealedIndex: 300 });
      if (part === null || pages > 300) throw new Error('it does not get on');
      names.push(...part.rows.map((row) => row[2]));
      next = part.next;
    }
    t.ok(pages > 5, `${pages} pages`);
    t.equal(names.length, 11, 'nothing twice');
  },
);

t.test('history over its limit loses the oldest part, and the rest is complete', async (t) => {
  const indexes = [150, 300, 450, 600, 750];
  const { dataDirectory } = await fixture(t, indexes, 800);
  const before = readHistory(dataDirectory).bytes;
  const { bavail, bsize } = fs.statfsSync(dataDirectory);
  t.equal(
    trimHistory(dataDirectory, NO_BOUND, (bavail * bsize) / 2).bytes,
    before,
    'there is room',
  );
  const { bases, bytes } = trimHistory(dataDirectory, before / 2);
  t.ok(bytes > 0 && bytes <= before / 2, `${bytes} bytes of ${before}`);
  const oldest = (bases[0]?.revision ?? 0) + 1;
  t.ok(oldest > 1 && oldest < 751, `the oldest is ${oldest}`);
  demandRows(t, readAll(readerOf(dataDirectory), oldest, 800), oldest, 800);
  const gone = { from: oldest - 1, prefix: EVERYTHING, limit: 1, sealedIndex: 800 };
  t.equal(readerOf(dataDirectory).read(gone), null);
  const late = readerOf(dataDirectory);
  readAll(late, oldest, oldest + 5, 5);
  trimHistory(dataDirectory, 0);
  t.notOk(fs.existsSync(historyDirectory(dataDirectory)), 'nothing is kept when nothing may be');
  t.equal(readHistory(dataDirectory).bases[0]?.revision, 750);
  const cut = { from: oldest + 6, prefix: EVERYTHING, limit: 500, sealedIndex: 800 };
  const rest = late.read(cut);
  if (rest !== null) demandRows(t, rest.rows, oldest + 6, oldest + 5 + rest.rows.length);
  t.equal(readerOf(dataDirectory).read(cut), null, 'who comes for it is told');
  demandRows(t, readAll(late, 751, 800), 751, 800);
});

t.test('if segments end after their snapshots, only the oldest are dropped', async (t) => {
  const segmentBytesMax = 64 << 20;
  const indexes = [150, 300, 450, 600, 750];
  const { dataDirectory } = await fixture(t, indexes, 800, NO_BOUND, segmentBytesMax);
  const before = readHistory(dataDirectory).bytes;
  const { bases, bytes } = trimHistory(dataDirectory, before * 0.9);
  t.ok(bytes > before / 2 && bytes <= before * 0.9, `${bytes} bytes of ${before}`);
  const oldest = (bases[0]?.revision ?? 0) + 1;
  t.ok(oldest > 1 && oldest <= 301, `the oldest is ${oldest}`);
  demandRows(t, readAll(readerOf(dataDirectory), oldest, 800), oldest, 800);
});

t.test('history is dropped to keep disk space free', async (t) => {
  const { dataDirectory } = await fixture(t, [150, 300], 400);
  t.ok(readHistory(dataDirectory).bytes > 0);
  trimHistory(dataDirectory, NO_BOUND, Number.MAX_SAFE_INTEGER);
  t.equal(readHistory(dataDirectory).bytes, 0);
});

t.test('an empty segment directory is ignored', async (t) => {
  const { dataDirectory } = await fixture(t, [150, 300], 400);
  const [first = 0] = listSegments(path.join(dataDirectory, 'log'));
  fs.mkdirSync(segmentDirectory(historyDirectory(dataDirectory), first));
  demandRows(t, readAll(readerOf(dataDirectory), 1, 400), 1, 400);
});

t.test('damage is reported, and never returned as a wrong event', async (t) => {
  const { dataDirectory } = await fixture(t, [300], 400);
  const place = damageEntry(dataDirectory, 17);
  const reader = readerOf(dataDirectory);
  t.throws(() => readAll(reader, 1, 400), /index 17 is damaged/);
  demandRows(t, readAll(reader, 301, 400), 301, 400);
  fs.rmSync(place, { recursive: true });
  t.equal(reader.read({ from: 5, prefix: EVERYTHING, limit: 5, sealedIndex: 400 }), null);
  wipeHistory(dataDirectory);
  demandRows(t, readAll(readerOf(dataDirectory), 301, 400), 301, 400);
});
