/**
 * A node that ended while its log became history: the states between two steps of that, made by
 * hand in the directory of a node that does not run. It starts, and no event is missing.
 */

import fs from 'node:fs';
import path from 'node:path';
import t, { type Test } from 'tap';
import { historyDirectory } from '../../../src/storage/history/history-directory.js';
import { listSegments, segmentDirectory } from '../../../src/storage/log/segment-files.js';
import { listSnapshots, snapshotPath } from '../../../src/storage/snapshots/snapshot-directory.js';
import { acquireOperation, grantIn } from '../acceptance/operations.js';
import { RawConnection } from '../acceptance/raw-connection.js';
import { readEvents } from '../harness/audit-pages.js';
import { Cluster } from '../harness/cluster.js';
import { replaceSnapshot } from '../harness/compact.js';
import { LeaderCaller } from '../harness/leader-caller.js';

const TTL_MS = 3_600_000;
/** With a tail, the segment before the newest snapshot stays in the log. */
const WORDS = ['--log-tail-entries', '5'];
const EVENTS_PER_SNAPSHOT = 10;

/** The directories of a node, and the segment of its log that becomes history next. */
interface Directories {
  readonly dataDirectory: string;
  readonly history: string;
  readonly log: string;
  readonly oldest: number;
}

const STATES: readonly [string, (directories: Directories) => void][] = [
  [
    'a segment has two names, in the log and in the history',
    ({ history, log, oldest }) => {
      const directory = segmentDirectory(history, oldest);
      fs.mkdirSync(directory, { recursive: true });
      const data = path.join(segmentDirectory(log, oldest), 'data.mdb');
      fs.linkSync(data, path.join(directory, 'data.mdb'));
    },
  ],
  [
    'the folder of a segment is there, and its second name is not',
    ({ history, oldest }) => {
      fs.mkdirSync(segmentDirectory(history, oldest), { recursive: true });
    },
  ],
  [
    'the log was cut, and the older snapshot has not moved',
    ({ history, dataDirectory }) => {
      const index = listSnapshots(history)[0] ?? 0;
      fs.renameSync(snapshotPath(history, index), snapshotPath(dataDirectory, index));
    },
  ],
];

const cluster = await Cluster.start({ test: t, nodes: 1, nodeArguments: () => WORDS });
const names: string[] = [];
const tokens: number[] = [];

/** Acquires locks, each in an entry of its own, and makes two snapshots meanwhile. */
async function acquireAndSnapshot(): Promise<void> {
  const caller = new LeaderCaller(cluster);
  for (let snapshot = 0; snapshot < 2; snapshot += 1) {
    for (let at = 0; at < EVENTS_PER_SNAPSHOT; at += 1) {
      const name = `event/${names.length + 1}`;
      tokens.push(grantIn(await caller.call(acquireOperation(name, name, TTL_MS))).token);
      names.push(name);
    }
    await replaceSnapshot(cluster, 1);
  }
  caller.close();
}

async function demandEvents(t: Test): Promise<void> {
  const connection = await RawConnection.open(cluster.endpoint(await cluster.leader()));
  const rows = await readEvents(connection, 1);
  connection.close();
  t.strictSame(
    rows.map(({ revision, name, requestId }) => [revision, name, requestId]),
    names.map((name, at) => [tokens[at], name, name]),
    `${names.length} events, each once, in order`,
  );
}

await acquireAndSnapshot();

for (const [state, makeState] of STATES) {
  t.test(state, async (t) => {
    await cluster.kill(1);
    const dataDirectory = cluster.dataDirectory(1);
    const log = path.join(dataDirectory, 'log');
    const [oldest = 0] = listSegments(log);
    t.ok(listSegments(log).length > 1, 'the oldest segment is sealed');
    makeState({ dataDirectory, history: historyDirectory(dataDirectory), log, oldest });

    await cluster.restart(1);
    await cluster.leader();
    await demandEvents(t);
    await acquireAndSnapshot();
    t.ok((listSegments(log)[0] ?? 0) > oldest, 'the segment is history by now');
    t.equal(listSnapshots(dataDirectory).length, 1, 'one snapshot, the others are history');
    await cluster.restart(1);
    await demandEvents(t);
    t.notMatch(cluster.output(1), /history cannot be read/);
  });
}
