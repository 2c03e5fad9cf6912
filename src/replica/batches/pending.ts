/**
 * The callers of each batch, identified by (index, term) once it is proposed (I5). They stay
 * pending across a step-down, until that index is applied.
 */
import type { Connection } from '../connections/connection.js';

/** The callers of one batch: position i belongs to operation i of its entry. */
export class PendingBatch {
  index = 0;
  term = 0;
  /** ClockPort µs of the turn that saw its first operation, 0 before. */
  openedUs = 0;
  /** Null for an internal operation, or a caller that was already answered. */
  readonly connections: (Connection | null)[] = [];
  readonly correlations: number[] = [];
  /** ClockPort µs at which the caller gets UNKNOWN_OUTCOME. */
  readonly deadlinesUs: number[] = [];
  /** No caller's deadline is earlier. */
  earliestUs = Number.POSITIVE_INFINITY;
  /** The arrays keep their length for the next batch. From `count` on, all connections are null. */
  count = 0;

  add(connection: Connection | null, correlation: number, deadlineUs: number): void {
    this.connections[this.count] = connection;
    this.correlations[this.count] = correlation;
    this.deadlinesUs[this.count] = deadlineUs;
    this.count += 1;
    if (deadlineUs < this.earliestUs) this.earliestUs = deadlineUs;
  }

  /** Removes the callers whose deadline is not after `nowUs`. */
  dropOverdue(nowUs: number): void {
    let kept = 0;
    this.earliestUs = Number.POSITIVE_INFINITY;
    for (let i = 0; i < this.count; i += 1) {
      const deadlineUs = this.deadlinesUs[i] as number;
      if (deadlineUs <= nowUs) continue;
      this.connections[kept] = this.connections[i] as Connection | null;
      this.correlations[kept] = this.correlations[i] as number;
      this.deadlinesUs[kept] = deadlineUs;
      this.earliestUs = Math.min(this.earliestUs, deadlineUs);
      kept += 1;
    }
    this.truncate(kept);
  }

  private truncate(count: number): void {
    this.connections.fill(null, count, this.count);
    this.count = count;
  }

  clear(): void {
    this.index = 0;
    this.term = 0;
    this.openedUs = 0;
    this.truncate(0);
    this.earliestUs = Number.POSITIVE_INFINITY;
  }
}

/**
 * Proposed batches in proposal order, and a free list. Indexes need not rise: a re-elected leader
 * may propose below the indexes of its earlier term.
 */
export class PendingBatches {
  private readonly proposed: PendingBatch[] = [];
  private readonly free: PendingBatch[] = [];
  /** Operations in proposed batches. */
  operations = 0;

  get count(): number {
    return this.proposed.length;
  }

  /** An empty batch. */
  take(): PendingBatch {
    return this.free.pop() ?? new PendingBatch();
  }

  /** Returns a resolved batch to the free list. */
  give(batch: PendingBatch): void {
    batch.clear();
    this.free.push(batch);
  }

  push(batch: PendingBatch): void {
    this.proposed.push(batch);
    this.operations += batch.count;
  }

  /**
   * Takes back a batch whose entry is applied up to `position`; those callers have their answers.
   */
  putBack(batch: PendingBatch, position: number): void {
    batch.connections.fill(null, 0, position);
    this.proposed.unshift(batch);
    this.operations += batch.count;
  }

  /** Counts the unresolved batches of `term`; those of earlier terms do not limit proposals. */
  countOfTerm(term: number): number {
    let count = 0;
    for (let i = 0; i < this.proposed.length; i += 1) {
      if ((this.proposed[i] as PendingBatch).term === term) count += 1;
    }
    return count;
  }

  /** Removes and returns a batch that was proposed at or below `index`; null when there is none. */
  takeUpTo(index: number): PendingBatch | null {
    for (let i = 0; i < this.proposed.length; i += 1) {
      const batch = this.proposed[i] as PendingBatch;
      if (batch.index > index) continue;
      this.removeAt(i);
      return batch;
    }
    return null;
  }

  /** ClockPort µs at which the oldest batch that is not resolved was opened, 0 for none. */
  get oldestUs(): number {
    return this.proposed[0]?.openedUs ?? 0;
  }

  at(position: number): PendingBatch {
    return this.proposed[position] as PendingBatch;
  }

  removeAt(position: number): void {
    this.operations -= this.at(position).count;
    this.proposed.splice(position, 1);
  }
}
