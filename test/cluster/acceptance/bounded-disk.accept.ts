/**
 * The bound of docs/operations/deploying.md, Disk: the same live data, and ever more log behind it.
 */

import fs from 'node:fs';
import path from 'node:path';
import t from 'tap';
import { ifThere } from '../../../src/storage/if-exists.js';
import { listSegments } from '../../../src/storage/log/segment-files.js';
import { listSnapshots, snapshotPath } from '../../../src/storage/snapshots/snapshot-directory.js';
import { Cluster } from '../harness/cluster.js';
import { EntryDriver } from '../harness/entry-driver.js';
import { LeaderCaller } from '../harness/leader-caller.js';
import { waitFor } from '../harness/wait-for.js';
import { noteMeasurement } from './measurements.js';
import { acquireOperation } from './operations.js';

const LEASES = 2_000;
const ROUNDS = 20;
const ENTRIES = 200;
const TAIL = 50;
/** Entries that come between the index of a snapshot and the end of its making, at most. */
const LATE = 50;
/** Since the snapshot, the tail, and the rest of the tail's segment. */
const ENTRIES_MAX = ENTRIES + LATE + TAIL + ENTRIES;
/** One renewal in pages that are half full; what LMDB takes for the state and three segments. */
const ENTRY_BYTES_MAX = 256;
const FIXED_BYTES = 4 * 48 * 1_024;
const WRITE_AHEAD_BYTES = 1 << 20;
const WORDS = `--snapshot-entries ${ENTRIES} --log-tail-entries ${TAIL} --history-mib 0`.split(' ');

const cluster = await Cluster.start({ test: t, nodes: 1, nodeArguments: () => WORDS });
const directory = cluster.dataDirectory(1);

/** What the files below a directory take on disk, without the ballast. */
function bytesBelow(parent: string): number {
  let bytes = 0;
  for (const entry of ifThere(() => fs.readdirSync(parent, { withFileTypes: true }), [])) {
    const place = path.join(parent, entry.name);
    if (entry.isDirectory()) bytes += bytesBelow(place);
    else if (entry.name !== 'ballast') bytes += ifThere(() => fs.statSync(place).blocks, 0) * 512;
  }
  return bytes;
}

/** Gives entries until the next snapshot stands alone. Returns the most that was seen. */
async function round(driver: EntryDriver): Promise<{ bytes: number; entries: number }> {
  const begun = async () => (await cluster.status(1)).counters['snapshots_begun'];
  const [older = 0] = listSnapshots(directory);
  const [first = 0] = listSegments(path.join(directory, 'log'));
  for (const before = await begun(); (await begun()) === before; ) await driver.give(10);
  let bytes = 0;
  const sampler = setInterval(() => {
    bytes = Math.max(bytes, bytesBelow(directory));
  }, 1).unref();
  await waitFor('the older snapshot to go', () => (listSnapshots(directory).at(-1) ?? 0) > older);
  const { appliedIndex } = await cluster.status(1);
  clearInterval(sampler);
  return { bytes: Math.max(bytes, bytesBelow(directory)), entries: appliedIndex - first + 1 };
}

t.test('a directory stays within twice the live data and the log that is configured', async (t) => {
  const caller = new LeaderCaller(cluster);
  const names = Array.from({ length: LEASES }, (_, at) => `held/${at}`);
  await caller.callAll(names.map((name) => acquireOperation(name, name, 3_600_000)));
  caller.close();
  const driver = await EntryDriver.open(cluster, 'entries');
  t.teardown(() => driver.close());
  // Until the large entries of the grants have left the log.
  for (let at = 0; at < 3; at += 1) await round(driver);
  const liveBytes = bytesBelow(snapshotPath(directory, listSnapshots(directory)[0] ?? 0));
  const bytesMax = 2 * liveBytes + ENTRIES_MAX * ENTRY_BYTES_MAX + FIXED_BYTES + WRITE_AHEAD_BYTES;
  let most = 0;
  for (let at = 0; at < ROUNDS; at += 1) {
    const { bytes, entries } = await round(driver);
    t.ok(entries <= ENTRIES_MAX, `${entries} entries of ${ENTRIES_MAX}`);
    t.ok(bytes <= bytesMax, `${bytes} bytes of ${bytesMax}`);
    most = Math.max(most, bytes);
  }
  noteMeasurement(t, 'bytes: live, most on disk, bound', `${liveBytes}, ${most}, ${bytesMax}`);
});
