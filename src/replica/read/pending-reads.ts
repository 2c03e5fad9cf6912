/**
 * Linearizable reads in progress: gathered, in a ReadIndex round, or waiting for an index to be
 * applied. All reads that arrive in one turn share a round.
 */
import { US_PER_MS } from '../../collections/units.js';
import type { PendingRead } from '../connections/connection.js';
import { PENDING_READS_MAX, READ_ROUND_MS_MAX, READ_ROUNDS_MAX } from '../limits.js';
import { ReadShares } from '../quotas/read-shares.js';

const ROUND_US_LEAST = READ_ROUND_MS_MAX * US_PER_MS;
const ROUND_US_GREATEST = 16 * ROUND_US_LEAST;

interface ReadBatch {
  reads: PendingRead[];
  /** When its round was asked for, µs. */
  readonly startedUs: number;
  /** The index that must be applied first, once it is known. */
  index: number;
}

export class PendingReads {
  /** Reads that have not been given a round. */
  gathered: PendingRead[] = [];
  private readonly rounds = new Map<number, ReadBatch>();
  private confirmed: ReadBatch[] = [];
  /** Reads that wait for a revision which is not there yet. */
  private early: PendingRead[] = [];
  /** Reads that may be answered now, from readyHead on. */
  private ready: PendingRead[] = [];
  private readyHead = 0;
  private lastContext = 0;
  /** A round is repeated after this long. It follows the round trip, if that is long. */
  private roundUs = ROUND_US_LEAST;
  /** The rows that the read being answered has scanned. Its caller is charged for them. */
  rowsScanned = 0;
  readonly shares = new ReadShares(PENDING_READS_MAX, () => this.all());

  get count(): number {
    let count = this.gathered.length + this.early.length + this.readyCount;
    for (const batch of this.rounds.values()) count += batch.reads.length;
    for (const batch of this.confirmed) count += batch.reads.length;
    return count;
  }

  private all(): PendingRead[] {
    const batches = [...this.rounds.values(), ...this.confirmed].map(({ reads }) => reads);
    return this.gathered.concat(this.early, this.ready.slice(this.readyHead), ...batches);
  }

  /** True at READ_ROUNDS_MAX rounds in flight; further reads keep gathering. */
  get isFull(): boolean {
    return this.rounds.size >= READ_ROUNDS_MAX;
  }

  /** Puts the gathered reads into a new round and returns its context. */
  begin(nowUs: number): number {
    this.lastContext += 1;
    this.rounds.set(this.lastContext, { reads: this.gathered, startedUs: nowUs, index: 0 });
    this.gathered = [];
    return this.lastContext;
  }

  confirm(context: number, index: number, nowUs: number): void {
    const batch = this.rounds.get(context);
    if (batch === undefined) return;
    this.setRoundUs(2 * (nowUs - batch.startedUs));
    this.rounds.delete(context);
    batch.index = index;
    this.confirmed.push(batch);
  }

  /** The round will not be confirmed: its reads are gathered again. */
  abort(context: number): void {
    const batch = this.rounds.get(context);
    if (batch === undefined) return;
    this.rounds.delete(context);
    this.gathered.push(...batch.reads);
  }

  /** Aborts the rounds that have had no answer in time, and gives the next ones twice as long. */
  abortOverdue(nowUs: number): void {
    const { size } = this.rounds;
    for (const [context, batch] of this.rounds) {
      if (nowUs - batch.startedUs > this.roundUs) this.abort(context);
    }
    if (this.rounds.size < size) this.setRoundUs(2 * this.roundUs);
  }

  private setRoundUs(us: number): void {
    this.roundUs = Math.min(Math.max(us, ROUND_US_LEAST), ROUND_US_GREATEST);
  }

  get readyCount(): number {
    return this.ready.length - this.readyHead;
  }

  /** Queues a read that needs no read point. */
  addReady(read: PendingRead): void {
    this.ready.push(read);
  }

  /** True once a linearizable read has reached its read point. */
  wasEverCurrent = false;

  /** Makes ready what waited for an index or a revision that is there now. */
  promote(appliedIndex: number, revision: number): void {
    if (this.confirmed.length > 0) {
      const later: ReadBatch[] = [];
      for (const batch of this.confirmed) {
        if (batch.index <= appliedIndex) this.ready.push(...batch.reads);
        else later.push(batch);
      }
      this.wasEverCurrent ||= later.length < this.confirmed.length;
      this.confirmed = later;
    }
    if (this.early.length === 0) return;
    const early = this.early;
    this.early = [];
    for (const read of early) {
      if (read.query.atLeastRevision <= revision) this.ready.push(read);
      else this.early.push(read);
    }
  }

  /** Removes and returns the next ready read. */
  shiftReady(): PendingRead | undefined {
    const read = this.ready[this.readyHead];
    if (read === undefined) return undefined;
    this.readyHead += 1;
    if (this.readyHead === this.ready.length) {
      this.ready = [];
      this.readyHead = 0;
    }
    return read;
  }

  /** The read waits for the next turn in which the revision that it wants has come. */
  postpone(read: PendingRead): void {
    this.early.push(read);
  }

  /** Removes and returns the reads that got no read point by their deadline. */
  takeUnconfirmed(nowUs: number): PendingRead[] {
    const overdue: PendingRead[] = [];
    this.gathered = sift(this.gathered, nowUs, overdue);
    for (const batch of this.rounds.values()) batch.reads = sift(batch.reads, nowUs, overdue);
    return overdue;
  }

  /** Removes and returns the reads that had a read point and were not answered in time. */
  takeLate(nowUs: number): PendingRead[] {
    const overdue: PendingRead[] = [];
    this.early = sift(this.early, nowUs, overdue);
    this.ready = sift(this.ready.slice(this.readyHead), nowUs, overdue);
    this.readyHead = 0;
    for (const batch of this.confirmed) batch.reads = sift(batch.reads, nowUs, overdue);
    return overdue;
  }
}

/** Returns the live reads, and adds those past their deadline or disconnected to `overdue`. */
function sift(reads: readonly PendingRead[], nowUs: number, overdue: PendingRead[]): PendingRead[] {
  return reads.filter((read) => {
    if (read.deadlineUs > nowUs && !read.connection.closed) return true;
    overdue.push(read);
    return false;
  });
}
