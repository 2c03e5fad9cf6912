/**
 * Loaded with --import into a node or a TypeScript client, so that it follows a skipping TestClock.
 * In a node only cluster time skips. Raft's timers keep the real time, so a skip elects no leader.
 */
import os from 'node:os';
import { pathToFileURL } from 'node:url';
import { isMainThread } from 'node:worker_threads';
import type { SystemClock } from '../../../src/client/time/clock.js';
import { compiledFile, projectFile } from '../../repo/paths.js';
import { skippedMs } from './test-clock.js';

/** A client's timers notice a skip after this time. */
const POLL_MS = 20;

async function skipClusterTime(): Promise<void> {
  const { prototype } = (await import('../../../src/replica/batches/cluster-clock.js'))
    .ClusterClock;
  const { start, advance } = prototype;
  let countedMs = 0;
  prototype.start = function (stampMs, nowUs): void {
    countedMs = skippedMs();
    start.call(this, stampMs, nowUs);
  };
  prototype.advance = function (nowUs): void {
    const skipped = skippedMs();
    this['runningMs'] += skipped - countedMs;
    countedMs = skipped;
    advance.call(this, nowUs);
  };
}

async function skipClientTime(file: string): Promise<void> {
  const { prototype }: typeof SystemClock = (await import(pathToFileURL(file).href)).SystemClock;
  prototype.nowMs = () => performance.now() + skippedMs();
  prototype.read = () => {
    const skipped = skippedMs();
    return { awakeMs: performance.now() + skipped, uptimeMs: os.uptime() * 1_000 + skipped };
  };
  prototype.startTimer = (afterMs, onTime) => {
    const dueMs = prototype.nowMs() + afterMs;
    const look = (): void => {
      const leftMs = dueMs - prototype.nowMs();
      if (leftMs <= 0) onTime();
      else handle = setTimeout(look, Math.min(leftMs, POLL_MS));
    };
    let handle = setTimeout(look, Math.min(afterMs, POLL_MS));
    return { cancel: () => clearTimeout(handle) };
  };
}

if (isMainThread && process.argv[2] === 'serve') {
  await skipClusterTime();
} else if (isMainThread) {
  // An example imports the built package. Every other program imports the compiled sources.
  const isCompiled = ['src/', 'test/'].some((top) =>
    process.argv[1]?.startsWith(compiledFile(top)),
  );
  await skipClientTime(
    projectFile(`${isCompiled ? 'dist-test/src' : 'dist'}/client/time/clock.js`),
  );
}
