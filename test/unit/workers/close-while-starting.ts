/** Closes worker pools at evenly spread moments of a thread start, and counts the finished jobs. */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { WorkerPool } from '../../../src/workers/pool.js';

const rounds = Number(process.argv[2]);
const snapshot = { dataDirectory: mkdtempSync(path.join(tmpdir(), 'holdfast-pool-')), index: 1 };

const first = new WorkerPool();
const before = performance.now();
await first.run('discardDraft', snapshot);
const startMs = performance.now() - before;
await first.close();

let finished = 0;
for (let round = 0; round < rounds; round += 1) {
  const pool = new WorkerPool();
  const job = pool.run('discardDraft', snapshot).then(
    () => (finished += 1),
    () => undefined,
  );
  await delay((startMs * round) / rounds);
  await pool.close();
  await job;
}
rmSync(snapshot.dataDirectory, { recursive: true });
console.log(`finished ${finished}`);
