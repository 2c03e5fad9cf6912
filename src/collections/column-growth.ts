/**
 * Enlarges the columns of a table one at a time, while its last quarter fills. Enlarging all at
 * once would block a node for 100 ms and more, because V8 collects the heap for every 64 MiB of
 * arrays.
 */
import { assert } from './assert.js';
import { CAPACITY_PREALLOCATED, capacityFor } from './slot-allocator.js';

type Column = Uint8Array | Int32Array | Uint32Array | Float64Array;
type ColumnKind = new (memory: ArrayBuffer, offset: number, length: number) => Column;

/** A field that holds a typed array with a fixed number of elements for each row. */
export type ColumnField = readonly [owner: object, name: string];

const GROWING_SHARE = 1 / 4;
/**
 * Preallocated columns are cut from buffers of this size. glibc may serve up to 32 MiB from its
 * heap and clear them, which would make the unused rows resident.
 */
const SLAB_BYTES = 64 << 20;

/** All fields of `owner` that hold a typed array. */
export function columnsOf(owner: object): ColumnField[] {
  const names = Object.keys(owner).filter((name) => ArrayBuffer.isView(Reflect.get(owner, name)));
  return names.map((name) => [owner, name]);
}

export class ColumnGrowth {
  /** Call `grow` before a row from this one on is written. growAt <= capacity. */
  growAt: number;
  /** Columns that already have the next capacity. */
  private grown = 0;
  private slab = new ArrayBuffer(0);
  private slabUsed = 0;

  /** `capacity`: the rows that every column has. */
  constructor(private capacity: number) {
    this.growAt = this.dueAt(0);
  }

  /** Enlarges the columns that are due at `row`. `fields` must be the same in every call. */
  grow(row: number, fields: readonly ColumnField[]): void {
    while (row >= this.dueAt((this.grown + 0.5) / fields.length)) {
      const { capacity } = this;
      const enlarged = capacityFor(capacity, capacity);
      const [owner, name] = fields[this.grown]!;
      const old = Reflect.get(owner, name) as Column;
      assert(old.length % capacity === 0, 'keep only columns in a table');
      const column = this.allocate(old, (old.length / capacity) * enlarged, enlarged);
      column.set(old);
      Reflect.set(owner, name, column);
      this.grown = (this.grown + 1) % fields.length;
      if (this.grown === 0) this.capacity = enlarged;
    }
    this.growAt = this.dueAt((this.grown + 0.5) / fields.length);
  }

  /** A zeroed column of the same type as `old`, with `length` elements for `rows` rows. */
  private allocate(old: Column, length: number, rows: number): Column {
    const Kind = old.constructor as ColumnKind;
    const bytes = length * old.BYTES_PER_ELEMENT;
    if (rows < CAPACITY_PREALLOCATED) return new Kind(new ArrayBuffer(bytes), 0, length);
    if (this.slabUsed + bytes > this.slab.byteLength) {
      this.slab = new ArrayBuffer(Math.max(bytes, SLAB_BYTES));
      this.slabUsed = 0;
    }
    this.slabUsed += bytes;
    return new Kind(this.slab, this.slabUsed - bytes, length);
  }

  /** The row at which `share` of the growing part is full. */
  private dueAt(share: number): number {
    return Math.floor(this.capacity * (1 - GROWING_SHARE * (1 - share))) | 0;
  }
}
