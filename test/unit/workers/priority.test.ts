/** Work that somebody waits for is not done on a thread that a busy machine starves. */
import assert from 'node:assert';
import { readdirSync } from 'node:fs';
import { access } from 'node:fs/promises';
import { getPriority } from 'node:os';
import t from 'tap';
import { createLogger } from '../../../src/observe/logger.js';
import { NodeScrub } from '../../../src/server/disk/scrub.js';
import type { CompactionTask } from '../../../src/workers/compaction.js';
import { WorkerPool } from '../../../src/workers/pool.js';
import { waitFor } from '../../cluster/harness/wait-for.js';
import { makeFixture } from '../storage/scrub/scrub-fixture.js';
import { useVirtualTime } from '../virtual-time.js';

const skip = (process.platform !== 'linux' || getPriority() > 9) && 'needs thread priorities';

function lowThreads(): number {
  return readdirSync('/proc/self/task').filter((id) => {
    try {
      return getPriority(Number(id)) > getPriority();
    } catch {
      return false; // It has just ended.
    }
  }).length;
}

t.test('an urgent compaction replaces the thread of low priority', { skip }, async (t) => {
  // The idle thread is then never ended.
  useVirtualTime(t);
  // As in a node, libuv's own threads exist already, and do not inherit the low priority.
  await access('.');
  const pool = new WorkerPool();
  t.teardown(() => pool.close());
  // The job fails, since there is no log, but it has run on the thread.
  const task = { dataDirectory: t.testdir({}), index: 2, baseIndex: 1 } as CompactionTask;
  await t.rejects(pool.compact(task), /snapshot/);
  t.equal(lowThreads(), 1);
  await t.rejects(pool.compact({ ...task, isUrgent: true }), /snapshot/);
  assert(pool['ended'] !== undefined, 'the thread was kept');
  await waitFor('the thread of low priority to end', () => lowThreads() === 0);
  await t.rejects(pool.compact(task), /snapshot/);
  t.equal(lowThreads(), 1, 'routine work yields again');
});

t.test(
  'a thread that is started ahead has low priority, and ends if unused',
  { skip },
  async (t) => {
    const time = useVirtualTime(t);
    const pool = new WorkerPool();
    t.teardown(() => pool.close());
    pool.startAhead();
    await pool['loading'];
    t.equal(lowThreads(), 1);
    time.advance(30_000);
    await waitFor('the thread to end', () => lowThreads() === 0);
  },
);

t.test('an urgent compaction also replaces a thread that is still loading', { skip }, async (t) => {
  useVirtualTime(t);
  const pool = new WorkerPool();
  t.teardown(() => pool.close());
  pool.startAhead();
  const task = { dataDirectory: t.testdir({}), index: 2, baseIndex: 1, isUrgent: true };
  await t.rejects(pool.compact(task as CompactionTask), /snapshot/);
  await waitFor('the thread of low priority to end', () => lowThreads() === 0);
});

t.test('a requested scrub replaces a routine one, at the node’s priority', { skip }, async (t) => {
  const scrub = new NodeScrub({
    dataDirectory: await makeFixture(t, { last: 3_000 }),
    // At this rate, each pass stays asleep after its first report.
    bytesPerSecond: 1,
    pauseMs: 0,
    startMs: 0,
    spacingMs: 0,
    seal: async () => undefined,
    repairHistory: async () => undefined,
    isBehind: () => false,
    hasSnapshotJob: () => true,
    logger: createLogger('error', {}, { write: (line) => t.fail(line) }),
  });
  t.teardown(() => scrub.close());
  scrub.start();
  await waitFor('the routine pass to read', () => scrub.status.bytes > 0);
  const { bytes, isPaused } = scrub.status;
  t.strictSame([lowThreads(), isPaused], [1, true]);
  assert.equal(scrub.begin(), 1, 'the request waits for the routine pass');
  await waitFor('the requested pass to read', () => scrub.status.bytes > bytes);
  t.equal(scrub.status.isPaused, false, 'a snapshot does not pause it');
  await waitFor('the thread of low priority to end', () => lowThreads() === 0);
  t.equal(scrub.begin(), 2, 'a requested pass is never replaced');
});
