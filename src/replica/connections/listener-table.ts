/**
 * The callers that await the final results of waits, by queue place. They are rows of columns,
 * because collecting a million objects would block the leader for tenths of a second.
 */
import { ColumnGrowth, columnsOf } from '../../collections/column-growth.js';
import { HashIndex } from '../../collections/hash-index.js';
import { SlotAllocator } from '../../collections/slot-allocator.js';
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
  /** The place in its first row; 0 in every other row. */
  private places = new Float64Array(ROWS_INITIAL);
  /** The further rows of the same place, the newest first; NONE at the end. */
  private next = new Int32Array(ROWS_INITIAL);

  /** Rows from this one on have never been used. */
  get rowsEnd(): number {
    return this.slots.highest + 1;
  }

  /** A walk over all rows meets each place that has listeners, and 0 in the other rows. */
  placeAt(row: number): number {
    return this.places[row] as number;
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
      this.byPlace.insert(place >>> 0, row);
    } else {
      this.next[row] = this.next[first] as number;
      this.next[first] = row;
    }
  }

  /** Removes and returns the listeners of a place, the oldest first. */
  take(place: number): Listener[] | undefined {
    let row = this.find(place);
    if (row === NONE) return undefined;
    this.byPlace.remove(place >>> 0, row);
    this.places[row] = 0;
    const listeners: Listener[] = [];
    for (; row !== NONE; row = this.next[row] as number) {
      const connection = this.connections[row] as Connection;
      const correlation = this.correlations[row] as number;
      listeners.push({ connection, correlation, isImplicit: this.isImplicitAt(row) });
      this.connections[row] = null;
      this.slots.release(row);
    }
    if (listeners.length <= 2) return listeners;
    return [listeners[0] as Listener, ...listeners.slice(1).reverse()];
  }

  private find(place: number): number {
    let row = this.byPlace.find(place >>> 0);
    while (row !== NONE && this.places[row] !== place) row = this.byPlace.findNext();
    return row;
  }
}
