/**
 * The node's HistoryPort: reads old events from disk on a thread that is started on demand, and
 * retains old segments and snapshots for that purpose. Commits never wait for it. A damaged history
 * is logged, discarded and started again.
 */

import { Worker } from 'node:worker_threads';
import { messageOf } from '../../collections/error-message.js';
import type { Logger } from '../../observe/logger.js';
import type { HistoryEvents, HistoryPort, HistoryRequest } from '../../replica/ports.js';
import type { Settings } from '../../schema/settings.js';
import type { OptionalKeys } from '../../storage/encryption/cipher.js';
import {
  cutHistory,
  type HistoryShape,
  readHistory,
  wipeHistory,
} from '../../storage/history/history-directory.js';
import type { RepairRequest } from '../../storage/scrub/scrub-status.js';
import type { HistoryReaderOptions } from '../../workers/history-reader.js';
import type { HistoryQuestion, HistoryReport } from '../../workers/history-thread.js';
import { HISTORY_REST_MS } from '../../workers/limits.js';
import type { WorkerPool } from '../../workers/pool.js';
import { HISTORY_IDLE_MS } from '../limits.js';

const START_SHORTAGES: readonly unknown[] = ['ERR_WORKER_INIT_FAILED', 'EMFILE', 'ENFILE'];

export interface NodeHistoryOptions {
  readonly dataDirectory: string;
  readonly keys?: OptionalKeys;
  readonly clusterId: Uint8Array;
  /** Settings of the bootstrap record. */
  readonly settings: Settings;
  readonly log: { seal(): Promise<void> };
  readonly pool: Pick<WorkerPool, 'keepSegments' | 'keepSnapshots' | 'run'>;
  /** Bytes to retain from before the newest snapshot; 0 disables the history. */
  readonly bytesMax: number;
  /** The history shrinks to keep this many bytes of the disk free. */
  readonly freeBytesMin?: () => number;
  readonly logger: Logger;
  /** HISTORY_IDLE_MS by default. */
  readonly idleMs?: number;
}

export class NodeHistory implements HistoryPort {
  oldestRevision: number;
  /** Bytes retained now. */
  bytes: number;
  /** The history was unreadable and was discarded; nothing has been retained since. */
  isGivenUp = false;
  private worker: Worker | null = null;
  private idle: NodeJS.Timeout | null = null;
  /** The first revision of each unanswered read, by its id. */
  private readonly asked = new Map<number, number>();
  private sealedIndex = 0;
  private sealedRevision = 0;
  private sealing: Promise<void> = Promise.resolve();
  /** The most recently queued change of the directory. */
  private changing: Promise<unknown> = Promise.resolve();
  private isClosed = false;
  /** The resource error of the last read, '' for none. */
  private shortage = '';

  constructor(
    private readonly options: NodeHistoryOptions,
    private readonly events: HistoryEvents,
  ) {
    const shape = readHistory(options.dataDirectory);
    this.oldestRevision = oldestOf(shape);
    this.bytes = shape.bytes;
  }

  read(request: HistoryRequest): void {
    const { readId } = request;
    this.asked.set(readId, request.from);
    this.ask(request).catch((error: unknown) => {
      if (!this.isClosed) throw error;
    });
  }

  /** Retains the segments before `index`, which the log is about to drop. */
  async beforeDrop(index: number): Promise<void> {
    const { pool, dataDirectory, bytesMax } = this.options;
    if (bytesMax === 0) {
      // The history of an earlier run goes first, or there would be a gap between it and the log.
      if (this.bytes > 0) await this.afterDrop(0);
      return;
    }
    const kept = this.change(() => pool.keepSegments({ dataDirectory, index }));
    await kept.catch((error: unknown) => this.lose(error));
  }

  /** Moves the snapshots before `index` into the history, or deletes them. */
  async afterDrop(index: number): Promise<void> {
    const { pool, dataDirectory, bytesMax } = this.options;
    try {
      const freeBytesMin = this.options.freeBytesMin?.() ?? 0;
      const task = { dataDirectory, index, bytesMax, freeBytesMin };
      this.take(await this.change(() => pool.keepSnapshots(task)));
    } catch (error) {
      this.lose(error);
      await pool.run('removeBefore', { dataDirectory, index });
      this.take(readHistory(dataDirectory));
    }
  }

  /**
   * Wipes the history before a fetched snapshot is published. In the other order, a crash in
   * between would leave a gap, and the node would offer revisions that it cannot serve.
   */
  beforeInstall(): Promise<void> {
    const { dataDirectory } = this.options;
    return this.change(async () => {
      this.endWorker();
      wipeHistory(dataDirectory);
      this.take(readHistory(dataDirectory));
    });
  }

  /** Removes the `damaged` files, and logs the requester and the revisions lost. */
  async repair(damaged: readonly string[], request: RepairRequest): Promise<void> {
    const { dataDirectory, logger } = this.options;
    const oldestBefore = this.oldestRevision;
    try {
      await this.change(() => cutHistory(dataDirectory, damaged));
      this.take(readHistory(dataDirectory));
    } catch (error) {
      this.lose(error);
    }
    const oldest = this.oldestRevision;
    logger.warn({ ...request, damaged, oldestBefore, oldest }, 'the history was repaired');
  }

  /** After an install, events before the snapshot are unavailable. */
  onInstalled(): void {
    const { dataDirectory } = this.options;
    this.endWorker();
    this.sealedIndex = 0;
    this.sealedRevision = 0;
    // The log is reset only after this, so its remaining entries must be ignored.
    const newest = readHistory(dataDirectory).bases.at(-1);
    this.oldestRevision = (newest?.revision ?? 0) + 1;
    this.bytes = 0;
    this.isGivenUp = false;
  }

  close(): void {
    this.isClosed = true;
    this.endWorker();
  }

  /** Serialises changes, because a repair must not delete what a compaction is moving. */
  private change<T>(work: () => Promise<T>): Promise<T> {
    const done = this.changing.then(work, work);
    this.changing = done;
    return done;
  }

  private take(shape: HistoryShape): void {
    this.oldestRevision = oldestOf(shape);
    this.bytes = shape.bytes;
    this.isGivenUp = false;
  }

  private async ask(request: HistoryRequest): Promise<void> {
    const { readId, from, prefix, within, limit, appliedIndex, revision } = request;
    if (from > this.sealedRevision) await this.sealUpTo(appliedIndex, revision);
    if (this.isClosed || !this.asked.has(readId)) return;
    const { sealedIndex } = this;
    const question: HistoryQuestion = { readId, ask: { from, prefix, within, limit, sealedIndex } };
    try {
      this.thread().postMessage(question);
    } catch (error) {
      this.onThreadError(error);
    }
  }

  /** Applied entries were handed to the log earlier, so after a seal they are all readable. */
  private async sealUpTo(index: number, revision: number): Promise<void> {
    this.sealing = this.sealing.then(() => this.options.log.seal());
    await this.sealing;
    this.sealedIndex = Math.max(this.sealedIndex, index);
    this.sealedRevision = Math.max(this.sealedRevision, revision);
  }

  private thread(): Worker {
    if (this.idle !== null) clearTimeout(this.idle);
    this.idle = null;
    if (this.worker !== null) return this.worker;
    const { dataDirectory, clusterId, settings, keys } = this.options;
    const workerData: HistoryReaderOptions = { dataDirectory, clusterId, settings, keys };
    const worker = new Worker(new URL('../../workers/history-thread.js', import.meta.url), {
      workerData,
    });
    worker.on('message', (report: HistoryReport) => {
      if (worker === this.worker) this.onReport(report);
    });
    worker.on('error', (error) => {
      if (worker === this.worker) this.onThreadError(error);
    });
    this.worker = worker;
    return worker;
  }

  /** A thread that cannot start says nothing about the history, so its reads are asked again. */
  private onThreadError(error: unknown): void {
    const shortage = messageOf(error);
    if (!START_SHORTAGES.includes((error as NodeJS.ErrnoException).code)) {
      this.giveUp(shortage);
      return;
    }
    this.worker = null;
    for (const [readId, next] of this.asked) {
      const answer = (): void => {
        if (this.asked.has(readId))
          this.onReport({ readId, answer: { rows: [], next, shortage }, fault: '' });
      };
      setTimeout(answer, HISTORY_REST_MS).unref();
    }
  }

  private onReport({ readId, answer, fault }: HistoryReport): void {
    if (fault !== '') {
      wipeHistory(this.options.dataDirectory);
      this.bytes = 0;
      this.giveUp(fault);
      return;
    }
    this.noteShortage(answer?.shortage ?? '');
    this.asked.delete(readId);
    if (this.asked.size === 0) {
      const idleMs = this.options.idleMs ?? HISTORY_IDLE_MS;
      this.idle = setTimeout(() => this.endWorker(), idleMs);
      this.idle.unref();
    }
    this.events.onHistory(readId, answer);
  }

  /** Logs a shortage only when it begins. */
  private noteShortage(shortage: string): void {
    const isNew = shortage !== '' && this.shortage === '';
    this.shortage = shortage;
    if (!isNew) return;
    this.options.logger.warn(
      { reason: shortage },
      'the history cannot be read now: the read will be retried',
    );
  }

  /** Restarts the history at the newest snapshot after a read failure. */
  private giveUp(reason: string): void {
    const { dataDirectory, logger } = this.options;
    logger.error(
      { reason },
      'the history cannot be read: older events are discarded, locks are not affected',
    );
    this.isGivenUp = true;
    const newest = readHistory(dataDirectory).bases.at(-1);
    this.oldestRevision = (newest?.revision ?? 0) + 1;
    this.endWorker();
  }

  /** Discards a history that cannot be retained, for example without hard links. */
  private lose(error: unknown): void {
    const reason = messageOf(error);
    if (this.isClosed) return;
    try {
      wipeHistory(this.options.dataDirectory);
    } catch (fault) {
      this.options.logger.warn(
        { reason: String(fault) },
        'the rest of the history could not be deleted',
      );
    }
    this.giveUp(reason);
  }

  /** Stops the thread, and answers pending reads with null. */
  private endWorker(): void {
    if (this.idle !== null) clearTimeout(this.idle);
    this.idle = null;
    const { worker } = this;
    this.worker = null;
    worker?.postMessage(null); // asks it to exit: terminate() can abort the process
    const unanswered = [...this.asked.keys()];
    this.asked.clear();
    if (this.isClosed) return;
    for (const readId of unanswered) this.events.onHistory(readId, null);
  }
}

/** The first revision that can be replayed. */
function oldestOf({ bases }: HistoryShape): number {
  return (bases[0]?.revision ?? Number.MAX_SAFE_INTEGER - 1) + 1;
}
