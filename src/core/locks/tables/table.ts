/**
 * The base class of the tables: slot allocation, column growth and the digest contribution. Columns
 * are typed arrays, so records cost the garbage collector nothing. Slots are reused, differ between
 * nodes and may change between two entries; they never identify a record.
 */
import type { ByteStore } from '../../../collections/byte-store.js';
import { type ColumnField, ColumnGrowth, columnsOf } from '../../../collections/column-growth.js';
import { DeadlineWheel } from '../../../collections/deadline-wheel.js';
import type { RecordHash } from '../../../collections/digest.js';
import { HashIndex } from '../../../collections/hash-index.js';
import { SlotAllocator } from '../../../collections/slot-allocator.js';
import type { Job } from '../jobs.js';
import { DigestColumn, type DigestSource } from './digest-column.js';

/** Slots that a table starts with. */
export const CAPACITY_INITIAL = 1_024;

/** No record: the value of an empty link. */
export const NONE = -1;

export abstract class Table implements DigestSource {
  readonly slots = new SlotAllocator();
  readonly digest: DigestColumn;
  /** False at the early feature levels, whose hashes omit some fields. */
  isHashedWhole = false;
  /** How often a record has changed its slot on this node. */
  moves = 0;
  /** Every typed array of a table is a column, and grows with it. */
  private readonly growth = new ColumnGrowth(CAPACITY_INITIAL);

  constructor(
    readonly store: ByteStore,
    hash: RecordHash,
  ) {
    this.digest = new DigestColumn(this, hash, CAPACITY_INITIAL);
  }

  get count(): number {
    return this.slots.count;
  }

  isLive(slot: number): boolean {
    return this.slots.isLive(slot);
  }

  abstract hashRecord(slot: number, hash: RecordHash): void;

  /** Columns that writing a snapshot would not read now, so that a copy can leave them out. */
  columnsNotInSnapshot(): unknown[] {
    return [];
  }

  /** Makes hashes cover every field, including those of existing records. */
  *hashWhole(): Job {
    if (this.isHashedWhole) return;
    this.isHashedWhole = true;
    for (let slot = 0; slot <= this.slots.highest; slot += 1) {
      if (this.isLive(slot)) this.digest.touch(slot);
      yield;
    }
  }

  /** A free slot whose columns hold whatever the last record left: set all of them. */
  protected take(): number {
    const slot = this.slots.allocate();
    if (slot >= this.growth.growAt) this.grow(slot);
    this.digest.touch(slot);
    return slot;
  }

  private grow(slot: number): void {
    this.growth.grow(slot, this.columns());
    for (const wheel of this.wheels()) wheel.reserve(slot);
  }

  private columns(): ColumnField[] {
    return [...columnsOf(this), ...columnsOf(this.digest)];
  }

  private wheels(): DeadlineWheel[] {
    return Object.values(this).filter((field) => field instanceof DeadlineWheel);
  }

  /**
   * Returns a function that moves a record to a new slot, which it returns. It corrects the links
   * that this table knows; row-moves.ts corrects the others.
   */
  mover(): (from: number) => number {
    const [columns, own, wheels] = [this.columns(), columnsOf(this).length, this.wheels()];
    return (from) => {
      const to = this.slots.allocate();
      this.growth.moveRow(columns, from, to, own);
      this.digest.move(from, to);
      for (const wheel of wheels) wheel.moveSlot(from, to);
      this.relink(from, to);
      this.slots.release(from);
      this.moves += 1;
      return to;
    };
  }

  /** Corrects the indexes and lists of a record whose columns have moved to the slot `to`. */
  protected abstract relink(from: number, to: number): void;

  /** Frees the memory of the rows above the highest slot. Each step yields its work in bytes. */
  *shrink(): Generator<number, void, void> {
    const rowsInUse = (): number => this.slots.highest + 1;
    yield* this.growth.shrink(this.columns(), rowsInUse);
    for (const wheel of this.wheels()) yield* wheel.shrink(rowsInUse);
    for (const field of Object.values(this)) if (field instanceof HashIndex) yield* field.shrink();
    yield* this.digest.shrink();
  }

  protected give(slot: number): void {
    this.slots.release(slot);
    this.digest.drop(slot);
  }

  /** Writes the bytes behind a handle into a hash; none is distinct from empty. */
  protected hashBytes(handle: number, hash: RecordHash): void {
    if (handle === 0) {
      hash.number(-1);
      return;
    }
    const store = this.store;
    hash.bytes(store.pageOf(handle), store.offsetOf(handle), store.lengthOf(handle));
  }
}
