/**
 * A pool of one thread for snapshot and history jobs, at low priority unless a snapshot is urgent.
 * An idle thread is ended, because its heap is as large as the state.
 */
import { setTimeout as delay } from 'node:timers/promises';
import { setFlagsFromString } from 'node:v8';
import { Piscina } from 'piscina';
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
    await this.carryOut('keepSegments', name);
  }

  /** Moves the snapshots before an index to the history, trims it, and returns what is left. */
  keepSnapshots(bound: HistoryBound): Promise<HistoryShape> {
    return this.carryOut('keepSnapshots', bound) as Promise<HistoryShape>;
  }

  /** Resolves when the job is done, durably; rejects with the system's error. */
  async run(job: DirectoryJob, name: SnapshotName): Promise<void> {
    await this.carryOut(job, name);
  }

  /** Ends the thread, even during a job, because an incomplete draft is never used. */
  async close(): Promise<void> {
    this.isClosed = true;
    while (this.jobs > 0 && !this.guard.requestClose()) await delay(CLOSE_POLL_MS);
    this.endThread();
    await this.ended;
  }

  private async carryOut(name: string, task: unknown): Promise<unknown> {
    if (this.isClosed) throw new Error('the pool of workers is closed');
    clearTimeout(this.idleTimer);
    // A thread cannot regain its priority without a privilege, so it is replaced.
    if (this.jobs === 0 && this.threadNice !== this.wantedNice) this.endThread();
    if (this.pool === null) {
      setFlagsFromString(YOUNG_GENERATION_FLAG);
      this.threadNice = this.wantedNice;
    }
    this.pool ??= new Piscina({
      filename: new URL('./jobs.js', import.meta.url).href,
      minThreads: 0,
      maxThreads: 1,
      maxQueue: QUEUE_MAX,
      idleTimeout: IDLE_BETWEEN_COPIES_MS,
      niceIncrement: this.threadNice,
      workerData: { terminationCells: this.guard.cells },
    });
    this.jobs += 1;
    try {
      return await this.pool.run(task, { name });
    } finally {
      this.jobs -= 1;
      if (this.jobs === 0) this.idleTimer = setTimeout(() => this.endThread(), this.idleMs).unref();
    }
  }

  private endThread(): void {
    if (this.pool !== null) this.ended = Promise.all([this.ended, this.pool.destroy()]).then();
    this.pool = null;
  }
}
