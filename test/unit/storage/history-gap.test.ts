/** Damage and failed writes cost the history only their own part. */
import fs from 'node:fs';
import path from 'node:path';
import t, { type Test } from 'tap';
import { createLogger } from '../../../src/observe/logger.js';
import type { HistoryPage } from '../../../src/replica/ports.js';
import { defaultSettings } from '../../../src/schema/settings.js';
import { NodeHistory, type NodeHistoryOptions } from '../../../src/server/disk/history.js';
import { historyDirectory } from '../../../src/storage/history/history-directory.js';
import { segmentDirectory } from '../../../src/storage/log/segment-files.js';
import { checkDirectory } from '../../../src/storage/scrub/directory-check.js';
import { snapshotPath } from '../../../src/storage/snapshots/snapshot-directory.js';
import {
  compact,
  keepSegments,
  keepSnapshots,
  publishDraft,
  removeBefore,
} from '../../../src/workers/jobs.js';
import { matchExactly } from '../../repo/match-exactly.js';
import { damageEntry, flipAt, openFixture, segmentsOf, treeOf } from './scrub/scrub-fixture.js';
import { CLUSTER_ID } from './snapshots/snapshot-maker.js';

const LAST = 800;
const POOL = {
  keepSegments: async (task: Parameters<typeof keepSegments>[0]) => keepSegments(task),
  keepSnapshots: async (bound: Parameters<typeof keepSnapshots>[0]) => keepSnapshots(bound),
  run: async (_job: string, task: Parameters<typeof removeBefore>[0]) => removeBefore(task),
} as NodeHistoryOptions['pool'];

/** Entry n has the revision n. */
async function start(t: Test, pool = POOL) {
  const { directory, log } = await openFixture(t, { snapshots: [150, 300, 450], last: LAST });
  let onPage = (_page: HistoryPage | null, _resumesAt?: number): void => undefined;
  const node = { dataDirectory: directory, clusterId: CLUSTER_ID, settings: defaultSettings() };
  const logger = createLogger('error', {}, { write: () => undefined });
  const history = new NodeHistory(
    { ...node, log, pool, logger, bytesMax: 2 ** 40 },
    { onHistory: (_id, ...answer) => onPage(...answer), onSpans: () => undefined },
  );
  t.teardown(() => [history.close(), log.close()][1]);
  /** The revisions that cannot be read, as [first, first after them]. */
  const unreadable = async (): Promise<number[][]> => {
    const gaps: number[][] = [];
    for (let from = 1; from <= LAST; ) {
      const [page, resumesAt] = await new Promise<Parameters<typeof onPage>>((resolve) => {
        onPage = (...answer) => resolve(answer);
        const prefix = new Uint8Array(0);
        history.read({ readId: 1, from, prefix, limit: 500, appliedIndex: LAST, revision: LAST });
      });
      if (page === null) gaps.push([from, Number(resumesAt)]);
      from = page?.next ?? (resumesAt || Infinity);
    }
    return gaps;
  };
  const snapshotAt = async (index: number): Promise<void> => {
    await log.seal();
    await compact({ ...node, index, baseIndex: 450, chunkBytes: 5_000 });
    publishDraft({ dataDirectory: directory, index });
    await history.beforeDrop(index);
    await log.dropBefore(index);
    await history.afterDrop(index);
  };
  const faults = () => checkDirectory(directory).faults;
  return { directory, history, unreadable, snapshotAt, faults, kept: historyDirectory(directory) };
}

const REQUEST = { actor: 'ops', reason: 'a test' };

t.test('a damaged snapshot costs no event, and a reader deletes nothing', async (t) => {
  const { kept, unreadable, history } = await start(t);
  flipAt(path.join(snapshotPath(kept, 150), 'chunk-000000'), 20);
  const before = treeOf(kept);
  t.strictSame(await unreadable(), []);
  t.strictSame(treeOf(kept), before);
  t.equal(history.oldestRevision, 1);
});

t.test('a damaged entry costs the events up to the next snapshot', async (t) => {
  const { directory, kept, unreadable, history, faults } = await start(t);
  const segment = damageEntry(directory, 200);
  const before = treeOf(kept);
  t.strictSame(await unreadable(), [[200, 301]]);
  t.strictSame(treeOf(kept), before);
  t.equal(history.hasFailed, true);

  await history.repair(faults(), REQUEST);
  const first = Number(segment.slice(-16));
  t.strictSame(faults(), []);
  t.ok(first > 1, 'the repair keeps the older segments');
  // The segment also has the first entries after the next snapshot.
  t.strictSame(await unreadable(), [
    [first, 301],
    [301, 451],
  ]);
  t.strictSame(
    [history.earliestRevision, history.oldestRevision, history.hasFailed],
    [1, 451, false],
  );
});

t.test('a segment that is missing is damage until a repair records the gap', async (t) => {
  const { kept, history, faults } = await start(t);
  const [oldest, second = 0, ...later] = segmentsOf(kept);
  fs.rmSync(segmentDirectory(kept, second), { recursive: true });
  matchExactly(t, faults(), [{ kind: 'history', index: second }]);
  await history.repair(faults(), REQUEST);
  t.strictSame(faults(), []);
  t.strictSame(segmentsOf(kept), [oldest, ...later]);
});

const fail = () => Promise.reject(new Error('EIO'));

t.test('segments that cannot be kept leave a recorded gap, and the rest stays', async (t) => {
  const { kept, history, unreadable, snapshotAt, faults } = await start(t, {
    ...POOL,
    keepSegments: fail,
  });
  const segments = segmentsOf(kept);
  await snapshotAt(700);
  t.strictSame(segmentsOf(kept), segments);
  t.strictSame(
    [history.earliestRevision, history.oldestRevision, history.hasFailed],
    [1, 701, true],
  );
  t.strictSame(faults(), []);
  const [gap, ...more] = await unreadable();
  t.ok(Number(gap?.[0]) > 300 && gap?.[1] === 701 && more.length === 0, `${gap}`);
});

t.test('a snapshot that cannot be kept costs no event', async (t) => {
  const { unreadable, snapshotAt, faults } = await start(t, { ...POOL, keepSnapshots: fail });
  await snapshotAt(700);
  t.strictSame([await unreadable(), faults()], [[], []]);
});
