/**
 * The callers that await the final results of waits, by queue place. They are rows of columns,
 * because collecting a million objects would block the leader for tenths of a second.
 */
import { ColumnGrowth, columnsOf } from '../../collections/column-growth.js';
import { HashIndex } from '../../collections/hash-index.js';
import { SlotAllocator } from '../../collections/slot-allocator.js';
import { isSparse, type ShrinkPass, shrinkSparse } from '../../collections/sparse-slots.js';
import type { Connection } from './connection.js';

/** A caller that awaits the final result of a wait. */
export interface Listener {
  readonly connection: Connection;
  readonly correlation: number;
  /** The wait has no session but the one that this node keeps alive. */
  readonly isImplicit: boolean;
}

const ROWS_INITIAL = 1_024;
const NONE = -1;

export class ListenerTable {
  private readonly slots = new SlotAllocator();
  private readonly growth = new ColumnGrowth(ROWS_INITIAL);
  /** Has the first row of each place, which keeps the place while it has listeners. */
  private readonly byPlace = new HashIndex();
  private readonly connections: (Connection | null)[] = [];
  private correlations = new Uint32Array(ROWS_INITIAL);
  private isImplicit = new Uint8Array(ROWS_INITIAL);
  /** The place in its first row, negated in its further rows, and 0 in a free row. */
  private places = new Float64Array(ROWS_INITIAL);
  /** The further rows of the same place, the newest first; NONE at the end. */
  private next = new Int32Array(ROWS_INITIAL);

  /** Rows from this one on are free. */
  get rowsEnd(): number {
    return this.slots.highest + 1;
  }

  /** A walk over all rows meets each place that has listeners, and 0 in the other rows. */
  placeAt(row: number): number {
    return Math.max(0, this.places[row] as number);
  }

  /** True if the place whose first row this is has a listener with an open connection. */
  isOpenAt(row: number): boolean {
    let at = row;
    while (at !== NONE && this.connections[at]?.closed !== false) at = this.next[at] as number;
    return at !== NONE;
  }

  isImplicitAt(row: number): boolean {
    return this.isImplicit[row] === 1;
  }

  /** `place`: 1 or more. */
  add(place: number, connection: Connection, correlation: number, isImplicit: boolean): void {
    const first = this.find(place);
    const row = this.slots.allocate();
    if (row >= this.growth.growAt) this.growth.grow(row, columnsOf(this));
    this.connections[row] = connection;
    this.correlations[row] = correlation;
    this.isImplicit[row] = isImplicit ? 1 : 0;
    if (first === NONE) {
      this.places[row] = place;
      this.next[row] = NONE;
      this.byPlace.insert(place | 0, row);
    } else {
      this.places[row] = -place;
      this.next[row] = this.next[first] as number;
      this.next[first] = row;
    }
  }

  /** Removes and returns the listeners of a place, the oldest first. */
  take(place: number): Listener[] | undefined {
    let row = this.find(place);
    if (row === NONE) return undefined;
    this.byPlace.remove(place | 0, row);
    const listeners: Listener[] = [];
    for (; row !== NONE; row = this.next[row] as number) {
      const connection = this.connections[row] as Connection;
      const correlation = this.correlations[row] as number;
      listeners.push({ connection, correlation, isImplicit: this.isImplicitAt(row) });
      this.connections[row] = null;
      this.places[row] = 0;
      this.slots.release(row);
    }
    if (listeners.length <= 2) return listeners;
    return [listeners[0] as Listener, ...listeners.slice(1).reverse()];
  }

  /** Frees the memory of a sparse table. `onMoved` gets the new row of each listener. */
  *shrink(spareRows: number, onMoved: (from: number, to: number) => void): ShrinkPass {
    if (!isSparse(this.slots, spareRows)) return 0;
    const { growth, byPlace } = this;
    const columns = columnsOf(this);
    const rowsInUse = (): number => this.rowsEnd;
    return yield* shrinkSparse(this.slots, {
      move: (from) => {
        const to = this.slots.allocate();
        growth.moveRow(columns, from, to);
        const rows = this.relink(from, to);
        this.slots.release(from);
        onMoved(from, to);
        return rows;
      },
      onDropped: () => this.connections.pop(),
      *shrink() {
        yield* growth.shrink(columns, rowsInUse);
        yield* byPlace.shrink();
      },
    });
  }

  /** Returns the rows that it visited. */
  private relink(from: number, to: number): number {
    this.connections[to] = this.connections[from] as Connection;
    const place = this.places[to] as number;
    let rows = 1;
    if (place > 0) this.byPlace.move(place | 0, from, to);
    else {
      let before = this.find(-place);
      for (; this.next[before] !== from; rows += 1) before = this.next[before] as number;
      this.next[before] = to;
    }
    return rows;
  }

  private find(place: number): number {
    let row = this.byPlace.find(place | 0);
    while (row !== NONE && this.places[row] !== place) row = this.byPlace.findNext();
    return row;
  }
}
