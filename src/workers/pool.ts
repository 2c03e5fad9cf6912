/**
 * A pool of one thread for snapshot and history jobs, at low priority unless a snapshot is urgent.
 * An idle thread is ended, because its heap is as large as the state.
 */

import { setTimeout as delay } from 'node:timers/promises';
import { setFlagsFromString } from 'node:v8';
import { Piscina } from 'piscina';
import { messageOf } from '../collections/error-message.js';
import type { FetchTask } from '../net/peers/snapshot-client.js';
import type { FetchResult } from '../net/peers/snapshot-fetch.js';
import { receivedFrom, type Written } from '../storage/failed-write.js';
import type { HistoryShape } from '../storage/history/history-directory.js';
import type { CompactionResult, CompactionTask } from './compaction.js';
import type { HistoryBound, SnapshotName } from './jobs.js';
import { TerminationGuard } from './termination.js';

/** Queued jobs; more would indicate a duplicate request. */
const QUEUE_MAX = 4;
/** An idle thread ends after this long. */
const IDLE_MS = 1_000;
/** Longer after an image job: those come every half minute, and a restart is half their cost. */
const IDLE_BETWEEN_COPIES_MS = 120_000;
/** A thread that was started ahead of a snapshot waits this long for it. */
const IDLE_AHEAD_MS = 30_000;
/** The scheduler prefers the threads that serve. */
const NICE = 10;
/**
 * Applies to threads started from now on. Their garbage is short-lived, so a large young generation
 * only adds to the node's peak memory. `resourceLimits` would lose against the command line.
 */
const YOUNG_GENERATION_FLAG = '--max-semi-space-size=2';
const CLOSE_POLL_MS = 5;
/** A job on the data directory asks this often for a thread that could not start. */
const START_RETRY_MS = 1_000;

/** The thread could not start, for lack of files, threads or memory. The job has not begun. */
class NoThread extends Error {
  override readonly name = 'NoThread';

  constructor(cause: unknown) {
    super(`a worker thread could not start: ${messageOf(cause)}`, { cause });
  }
}

/** Jobs on a snapshot that return nothing. */
export type DirectoryJob =
  | 'publishDraft'
  | 'publishFetched'
  | 'discardDraft'
  | 'discardFetched'
  | 'removeBefore';

export class WorkerPool {
  /** Null while there is no thread. */
  private pool: Piscina | null = null;
  private readonly guard = new TerminationGuard();
  private jobs = 0;
  /** The priority that the newest compaction asked for, and that of the thread. */
  private wantedNice = NICE;
  private threadNice = NICE;
  private idleMs = IDLE_MS;
  private idleTimer: NodeJS.Timeout | undefined;
  private isClosed = false;
  /** Resolves when the last destroyed thread has exited. */
  private ended: Promise<void> | undefined;
  private loading: Promise<unknown> | undefined;
  /** Why the thread of a pool failed before it took a job. */
  private readonly faults = new WeakMap<Piscina, unknown>();

  /** @param onWaiting called once for each job on the data directory that waits for a thread */
  constructor(private readonly onWaiting: (reason: string) => void = () => undefined) {}

  /** Starts the thread ahead of a snapshot. If that fails, the snapshot's job will report why. */
  startAhead(): void {
    if (this.pool !== null) return;
    this.wantedNice = NICE;
    this.idleMs = IDLE_AHEAD_MS;
    this.loading = this.carryOut('load', null).catch(() => undefined);
  }

  /** Writes a draft. Rejects with FailedWrite if a write failed. */
  async compact(task: CompactionTask): Promise<CompactionResult> {
    // Only a thread without a job can be replaced by one of another priority.
    if (this.jobs > 0) await this.loading;
    this.wantedNice = task.isUrgent ? 0 : NICE;
    this.idleMs = task.image ? IDLE_BETWEEN_COPIES_MS : IDLE_MS;
    return receivedFrom((await this.carryOut('compact', task)) as Written<CompactionResult>);
  }

  /** Fetches another member's snapshot. Rejects as compact does. */
  async fetch(task: FetchTask): Promise<FetchResult> {
    this.idleMs = IDLE_MS;
    return receivedFrom((await this.carryOut('fetch', task)) as Written<FetchResult>);
  }

  /** Keeps the log before an index, which is about to be dropped, for history. */
  async keepSegments(name: SnapshotName): Promise<void> {
    await this.persist('keepSegments', name);
  }

  /** Moves the snapshots before an index to the history, trims it, and returns what is left. */
  keepSnapshots(bound: HistoryBound): Promise<HistoryShape> {
    return this.persist('keepSnapshots', bound) as Promise<HistoryShape>;
  }

  /** Resolves when the job is done, durably; rejects with the system's error. */
  async run(job: DirectoryJob, name: SnapshotName): Promise<void> {
    await this.persist(job, name);
  }

  /** Ends the thread, even during a job, because an incomplete draft is never used. */
  async close(): Promise<void> {
    this.isClosed = true;
    while (this.jobs > 0 && !this.guard.requestClose()) await delay(CLOSE_POLL_MS);
    this.endThread();
    await this.ended;
  }

  /** Waits for a thread, because a failure of such a job ends the node or loses its history. */
  private async persist(name: string, task: unknown): Promise<unknown> {
    for (let isFirst = true; ; isFirst = false) {
      try {
        return await this.carryOut(name, task);
      } catch (error) {
        if (!(error instanceof NoThread)) throw error;
        if (isFirst) this.onWaiting(error.message);
        await delay(START_RETRY_MS);
      }
    }
  }

  private async carryOut(name: string, task: unknown): Promise<unknown> {
    if (this.isClosed) throw new Error('the pool of workers is closed');
    clearTimeout(this.idleTimer);
    // A thread cannot regain its priority without a privilege, so it is replaced.
    if (this.jobs === 0 && this.threadNice !== this.wantedNice) this.endThread();
    this.pool ??= this.createPool();
    const { pool } = this;
    this.jobs += 1;
    try {
      return await this.submit(pool, name, task);
    } catch (error) {
      throw this.faults.has(pool) ? new NoThread(this.faults.get(pool)) : error;
    } finally {
      this.jobs -= 1;
      if (this.jobs === 0) this.idleTimer = setTimeout(() => this.endThread(), this.idleMs).unref();
    }
  }

  private createPool(): Piscina {
    setFlagsFromString(YOUNG_GENERATION_FLAG);
    this.threadNice = this.wantedNice;
    const pool = new Piscina({
      filename: new URL('./jobs.js', import.meta.url).href,
      minThreads: 0,
      maxThreads: 1,
      maxQueue: QUEUE_MAX,
      idleTimeout: IDLE_BETWEEN_COPIES_MS,
      niceIncrement: this.threadNice,
      workerData: { terminationCells: this.guard.cells },
    });
    // 'error' reports a thread that failed without a job. Queued jobs would wait for it for ever.
    return pool.on('error', (error) => this.abandon(pool, error));
  }

  /** The pool throws at once if the system refuses a new thread. */
  private submit(pool: Piscina, name: string, task: unknown): Promise<unknown> {
    try {
      return pool.run(task, { name });
    } catch (error) {
      // Only drop the pool: it has no thread, and destroying it would cause an unhandled rejection.
      this.pool = null;
      throw new NoThread(error);
    }
  }

  private abandon(pool: Piscina, fault: unknown): void {
    if (pool !== this.pool) return;
    this.faults.set(pool, fault);
    this.endThread();
  }

  private endThread(): void {
    if (this.pool !== null) this.ended = Promise.all([this.ended, this.pool.destroy()]).then();
    this.pool = null;
  }
}
