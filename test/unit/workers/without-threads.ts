/**
 * Gives each kind of worker a job while no thread can start, and again afterwards. The shortage is
 * one of `files`, which a thread reports later, or of `threads`, for which the constructor throws.
 */
import { closeSync, mkdtempSync, openSync, rmSync } from 'node:fs';
import { syncBuiltinESMExports } from 'node:module';
import { devNull, tmpdir } from 'node:os';
import path from 'node:path';
import threads from 'node:worker_threads';
import { createLogger } from '../../../src/observe/logger.js';
import type { HistoryPage } from '../../../src/replica/ports.js';
import { defaultSettings } from '../../../src/schema/settings.js';
import { NodeHistory } from '../../../src/server/disk/history.js';
import { NodeScrub } from '../../../src/server/disk/scrub.js';
import type { CompactionTask } from '../../../src/workers/compaction.js';
import { WorkerPool } from '../../../src/workers/pool.js';
import { waitFor } from '../../cluster/harness/wait-for.js';

/** Each returns the function that ends the shortage. */
const SHORTAGES: Record<string, () => () => void> = {
  files: () => {
    const taken: number[] = [];
    try {
      for (;;) taken.push(openSync(devNull, 'r'));
    } catch {
      return () => {
        for (const descriptor of taken) closeSync(descriptor);
      };
    }
  },
  threads: () => {
    const { Worker } = threads;
    const use = (replacement: unknown): void => {
      Object.assign(threads, { Worker: replacement });
      syncBuiltinESMExports();
    };
    use(function refuse() {
      throw Object.assign(new Error('EAGAIN'), { code: 'ERR_WORKER_INIT_FAILED' });
    });
    return () => use(Worker);
  },
};

const dataDirectory = mkdtempSync(path.join(tmpdir(), 'holdfast-threads-'));
const logger = createLogger('fatal', {}, { write: () => undefined });
const nothing = async (): Promise<void> => undefined;
let isWaiting = false;
const pool = new WorkerPool(() => {
  isWaiting = true;
});
const pages: (HistoryPage | null)[] = [];
const history = new NodeHistory(
  {
    ...{ dataDirectory, logger, pool, bytesMax: 1, log: { seal: nothing } },
    ...{ clusterId: new Uint8Array(16), settings: defaultSettings() },
  },
  { onHistory: (_, answer) => void pages.push(answer), onSpans: () => undefined },
);
const scrub = new NodeScrub({
  ...{ dataDirectory, logger, bytesPerSecond: 1, pauseMs: 1_000_000, startMs: 0 },
  ...{ seal: nothing, repairHistory: nothing, isBehind: () => false, hasSnapshotJob: () => false },
});
console.log('started');

const lift = SHORTAGES[process.argv[2] ?? '']!();
pool.startAhead();
const task = { dataDirectory, index: 2, baseIndex: 1 } as CompactionTask;
await pool.compact(task).catch((error: Error) => console.log(error.message.split(':')[0]));
const job = pool.run('discardDraft', { dataDirectory, index: 1 });
await waitFor('the job to wait', () => isWaiting);
const prefix = new Uint8Array(0);
history.read({ readId: 1, from: 1, prefix, limit: 1, appliedIndex: 1, revision: 1 });
await waitFor('the page', () => pages.length > 0);
console.log(`the history goes on at ${pages[0]?.next}, failed: ${history.hasFailed}`);
scrub.start();
await waitFor('the scrub to fail', () => scrub.status.passesFailed === 1);

lift();
await job;
console.log('the job is done');
history.close();
await scrub.close();
await pool.close();
rmSync(dataDirectory, { recursive: true });
