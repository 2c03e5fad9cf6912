/** The log, snapshots and the history keep indexes, terms and revisions beyond 2^31 and 2^32. */
import t from 'tap';
import { defaultSettings } from '../../../src/schema/settings.js';
import { openLog } from '../../../src/storage/log/log.js';
import { makeRing, RingReader, RingWriter } from '../../../src/storage/log/request-ring.js';
import { snapshotPath } from '../../../src/storage/snapshots/snapshot-directory.js';
import { SnapshotFiles } from '../../../src/storage/snapshots/snapshot-files.js';
import { HistoryReader } from '../../../src/workers/history-reader.js';
import { LogDriver } from '../../conformance/log-driver.js';
import { compactTo } from '../storage/scrub/scrub-fixture.js';
import { CLUSTER_ID, lockEntry } from '../storage/snapshots/snapshot-maker.js';
import { agedMachine, EDGES, numbersFrom } from './aged.js';

const COUNT = 200;
const TAIL = 10;
const HISTORY_BYTES = 2 ** 30;

for (const edge of EDGES) {
  t.test(`the ring to the log thread passes ${edge} bytes`, async (t) => {
    const [ring, position] = [makeRing(), edge - 5_000];
    new Int32Array(ring, 0, 2).fill(position | 0);
    const [writer, reader] = [new RingWriter(ring), new RingReader(ring)];
    for (const end of [writer, reader]) Object.assign(end, { position });
    const frames = numbersFrom(1, 10).map((number) => new Uint8Array(999).fill(number));
    for (const frame of frames) {
      writer.bytes.set(frame, writer.tryBegin(frame.length));
      writer.end();
    }
    const taken = frames.map(() => {
      const frame = new Uint8Array(reader.peek());
      reader.take(frame);
      return frame;
    });
    t.strictSame([taken, reader.peek()], [frames, -1]);
  });

  t.test(`a data directory passes ${edge}`, async (t) => {
    const dataDirectory = t.testdir({});
    const open = async () => {
      const options = { directory: dataDirectory, nodeId: 1, segmentBytesMax: 20_000 };
      const opened = await openLog({ ...options, onFatal: (reason) => t.fail(reason) });
      const setEvents = opened.log.setEvents.bind(opened.log);
      return { ...opened, driver: new LogDriver({ ...opened, setEvents }) };
    };
    const [index, term] = [edge - 100, edge + 1];
    const first = await open();
    await first.driver.append({ hardState: { term, votedFor: 1 } });
    await first.log.close();
    // The entry with the index n has the revision n and the stamp n + 1,000.
    const machine = agedMachine(CLUSTER_ID, { appliedIndex: index, revision: index, now: index });
    const files = new SnapshotFiles(snapshotPath(dataDirectory, index), { index, keys: null });
    machine.writeSnapshot(10_000, (chunk) => files.add(chunk));
    const about = { index, term, stampMs: index, revision: index, digest: machine.digest() };
    files.finish({ clusterId: CLUSTER_ID, ...about });

    const { log, driver } = await open();
    const indexes = numbersFrom(index + 1, COUNT);
    for (const from of [0, 70, 140]) {
      const entries = indexes.slice(from, from + 70).map((each) => lockEntry(each, term));
      await driver.append({ entries });
      await log.seal();
    }
    const stored = await driver.read(edge - 1, edge + 1);
    t.same(
      stored,
      numbersFrom(edge - 1, 3).map((each) => lockEntry(each, term)),
    );
    await compactTo(
      log,
      { dataDirectory, index: edge - 20, baseIndex: index },
      TAIL,
      HISTORY_BYTES,
    );
    const task = { dataDirectory, index: edge + 60, baseIndex: edge - 20 };
    await compactTo(log, task, TAIL, HISTORY_BYTES);
    await log.close();

    const again = await open();
    t.teardown(() => again.log.close());
    const { hardState, firstIndex, lastIndex } = again.state;
    t.strictSame([hardState.term, lastIndex], [term, index + COUNT]);
    t.ok(firstIndex > edge, 'the entries around the edge are only in the history');
    const { revision, stampMs } = again.snapshot ?? {};
    t.strictSame([revision, stampMs], [edge + 60, edge + 1_060]);
    const settings = defaultSettings();
    const reader = new HistoryReader({
      dataDirectory,
      clusterId: CLUSTER_ID,
      settings,
      sliceMs: 1e9,
    });
    const page = { from: edge - 5, prefix: new Uint8Array(0), limit: 10, sealedIndex: lastIndex };
    const rows = reader.read(page)?.rows.map((row) => [row[0], row[2], row[7], row[8]]);
    t.strictSame(
      rows,
      numbersFrom(edge - 5, 10).map((n) => [n, `name-${n}`, n + 1_000, n]),
    );
  });
}
