/**
 * The node's HistoryPort: retains old segments and snapshots, from which history-reads.ts reads old
 * events. Commits never wait for it.
 *
 * Invariant: only the bound on its size, a short disk and a repair delete any of it. Entries that
 * cannot be retained leave a recorded gap, and what is before that stays.
 */

import { messageOf } from '../../collections/error-message.js';
import type {
  HistoryEvents,
  HistoryPort,
  HistoryRequest,
  SpanRequest,
} from '../../replica/ports.js';
import {
  cutHistory,
  firstAfterDrop,
  type HistoryBase,
  type HistoryFault,
  type HistoryShape,
  readHistory,
  recordGap,
} from '../../storage/history/history-directory.js';
import type { RepairRequest } from '../../storage/scrub/scrub-status.js';
import type { WorkerPool } from '../../workers/pool.js';
import { type HistoryReadOptions, HistoryReads } from './history-reads.js';

export interface NodeHistoryOptions extends HistoryReadOptions {
  readonly pool: Pick<WorkerPool, 'keepSegments' | 'keepSnapshots' | 'run'>;
  /** Bytes to retain from before the newest snapshot; 0 disables the history. */
  readonly bytesMax: number;
  /** The history shrinks to keep this many bytes of the disk free. */
  readonly freeBytesMin?: () => number;
}

export class NodeHistory implements HistoryPort {
  oldestRevision = 0;
  earliestRevision = 0;
  /** Bytes retained now. */
  bytes = 0;
  private readonly reads: HistoryReads;
  /** True if the segments of the last drop could not all be retained. */
  private hasLostSegments = false;
  private hasWriteFailed = false;
  /** The most recently queued change of the directory. */
  private changing: Promise<unknown> = Promise.resolve();
  private isClosed = false;

  constructor(
    private readonly options: NodeHistoryOptions,
    events: HistoryEvents,
  ) {
    this.reads = new HistoryReads(options, events);
    this.take(readHistory(options.dataDirectory));
  }

  /** True if a read or a write has failed since the last snapshot or repair. */
  get hasFailed(): boolean {
    return this.hasWriteFailed || this.reads.hasFailed;
  }

  read(request: HistoryRequest): void {
    this.reads.read(request);
  }

  findSpans(request: SpanRequest): void {
    this.reads.findSpans(request);
  }

  /** Retains the segments before `index`, which the log is about to drop. */
  async beforeDrop(index: number): Promise<void> {
    const { pool, dataDirectory, bytesMax } = this.options;
    this.hasLostSegments = false;
    this.hasWriteFailed = false;
    this.reads.hasFailed = false;
    if (bytesMax === 0) {
      // The history of an earlier run goes first, or there would be a gap between it and the log.
      if (this.bytes > 0) await this.afterDrop(0);
      return;
    }
    await this.change(() => pool.keepSegments({ dataDirectory, index })).catch((error: unknown) => {
      this.hasLostSegments = true;
      this.noteFailure(error);
      this.attempt(() => recordGap(dataDirectory, firstAfterDrop(dataDirectory, index)));
    });
  }

  /** Moves the snapshots before `index` into the history, or deletes them. */
  async afterDrop(index: number): Promise<void> {
    const { pool, dataDirectory, bytesMax } = this.options;
    const removeOlder = () => pool.run('removeBefore', { dataDirectory, index });
    // Older snapshots cannot be replayed if the segments after them were lost, so delete them.
    if (this.hasLostSegments) await removeOlder();
    try {
      const freeBytesMin = this.options.freeBytesMin?.() ?? 0;
      const task = { dataDirectory, index, bytesMax, freeBytesMin };
      this.take(await this.change(() => pool.keepSnapshots(task)));
    } catch (error) {
      this.noteFailure(error);
      await removeOlder();
      this.attempt(() => this.take(readHistory(dataDirectory)));
    }
  }

  /**
   * Records the gap before a fetched snapshot is published. In the other order, a crash in between
   * would leave a gap that the scrub takes for damage.
   */
  beforeInstall(index: number): Promise<void> {
    const { dataDirectory } = this.options;
    return this.change(async () => this.attempt(() => recordGap(dataDirectory, index + 1)));
  }

  onInstalled(): void {
    this.reads.reset();
    this.attempt(() => this.take(readHistory(this.options.dataDirectory)));
  }

  /** Removes the damaged files, and logs the requester and where the history is whole from. */
  async repair(faults: readonly HistoryFault[], request: RepairRequest): Promise<void> {
    const { dataDirectory, logger } = this.options;
    const oldestBefore = this.oldestRevision;
    try {
      await this.change(() => cutHistory(dataDirectory, faults));
      this.take(readHistory(dataDirectory));
      this.reads.hasFailed = false;
    } catch (error) {
      this.noteFailure(error);
      return;
    }
    const damaged = [...new Set(faults.map(({ file }) => file))];
    const oldest = this.oldestRevision;
    logger.warn({ ...request, damaged, oldestBefore, oldest }, 'the history was repaired');
  }

  close(): void {
    this.isClosed = true;
    this.reads.close();
  }

  /** Serialises changes, because a repair must not delete what a compaction is moving. */
  private change<T>(work: () => Promise<T>): Promise<T> {
    const done = this.changing.then(work, work);
    this.changing = done;
    return done;
  }

  private take({ bases, earliest, bytes }: HistoryShape): void {
    this.oldestRevision = firstRevisionOf(bases[0]);
    this.earliestRevision = firstRevisionOf(earliest);
    this.bytes = bytes;
  }

  /** Nothing that was acknowledged depends on the history, so its failures do not end the node. */
  private attempt(work: () => void): void {
    try {
      work();
    } catch (error) {
      this.noteFailure(error);
    }
  }

  private noteFailure(error: unknown): void {
    if (this.isClosed) return;
    this.hasWriteFailed = true;
    this.options.logger.error(
      { reason: messageOf(error) },
      'the history cannot be written: it may get a gap; locks are not affected',
    );
  }
}

/** The first revision that can be replayed from a base. */
function firstRevisionOf(base: HistoryBase | undefined): number {
  return (base?.revision ?? Number.MAX_SAFE_INTEGER - 1) + 1;
}
