/**
 * Enlarges the columns of a table one at a time, while its last eighth fills. Enlarging all at once
 * would block a node for 100 ms and more, because V8 collects the heap for every 64 MiB of arrays.
 */
import { assert } from './assert.js';
import { capacityFor } from './slot-allocator.js';

type Column = Uint8Array | Int32Array | Uint32Array | Float64Array;

/** A field that holds a typed array with a fixed number of elements for each row. */
export type ColumnField = readonly [owner: object, name: string];

const GROWING_SHARE = 1 / 8;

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
      const Kind = old.constructor as new (length: number) => Column;
      const column = new Kind((old.length / capacity) * enlarged);
      column.set(old);
      Reflect.set(owner, name, column);
      this.grown = (this.grown + 1) % fields.length;
      if (this.grown === 0) this.capacity = enlarged;
    }
    this.growAt = this.dueAt((this.grown + 0.5) / fields.length);
  }

  /** The row at which `share` of the growing part is full. */
  private dueAt(share: number): number {
    return Math.floor(this.capacity * (1 - GROWING_SHARE * (1 - share))) | 0;
  }
}
