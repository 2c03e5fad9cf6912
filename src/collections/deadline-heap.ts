/**
 * A 4-ary min-heap of slots in typed arrays. It tracks each slot's position, so a renewal moves its
 * entry and leaves no stale one.
 *
 * The key (deadline, order) is unique, so the pop order does not depend on the insertion order: a
 * node restored from a snapshot expires leases in the same order as its peers.
 */

import { assert } from './assert.js';
import { type ColumnField, ColumnGrowth } from './column-growth.js';

const CAPACITY_MIN = 64;
/**
 * The root's position. The children of p are 4 × (p - 2) and the next three, and its parent is p /
 * 4 + 2, so siblings share a 64-byte cache line. Position 0 means "not in the heap".
 */
const ROOT = 3;

export class DeadlineHeap {
  /** By position: the pair (deadline, order), and the slot. */
  private keys: Float64Array;
  private slots: Int32Array;
  /** By slot: its position, 0 if absent. */
  private positions: Int32Array;
  private readonly byPosition: ColumnGrowth;
  private readonly bySlot: ColumnGrowth;
  /** The position after the last entry. */
  private end = ROOT;

  constructor() {
    this.keys = new Float64Array(2 * CAPACITY_MIN);
    this.slots = new Int32Array(CAPACITY_MIN);
    this.positions = new Int32Array(CAPACITY_MIN);
    this.byPosition = new ColumnGrowth(CAPACITY_MIN);
    this.bySlot = new ColumnGrowth(CAPACITY_MIN);
  }

  get count(): number {
    return this.end - ROOT;
  }

  has(slot: number): boolean {
    return slot < this.positions.length && this.positions[slot] !== 0;
  }

  /** The slot with the least (deadline, order), or -1 when the heap is empty. */
  top(): number {
    return this.end === ROOT ? -1 : this.slots[ROOT]!;
  }

  /** The least deadline, or Infinity when the heap is empty. */
  topDeadline(): number {
    return this.end === ROOT ? Number.POSITIVE_INFINITY : this.keys[2 * ROOT]!;
  }

  /** The deadline of `slot`, which must be in the heap. */
  deadlineOf(slot: number): number {
    assert(this.has(slot), 'ask the deadline of a slot in the heap');
    return this.keys[2 * this.positions[slot]!]!;
  }

  /**
   * Adds a slot, 0 or more, that is not in the heap. `deadline`: cluster time in ms, 0 or more;
   * `order`: breaks ties and is unique among equal deadlines. Constant time when no entry is later.
   */
  push(slot: number, deadline: number, order: number): void {
    assert(slot >= 0 && !this.has(slot), 'push a slot that is not in the heap');
    assert(deadline >= 0, 'push a deadline of 0 or more');
    if (slot >= this.bySlot.growAt) this.bySlot.grow(slot, [[this, 'positions']]);
    if (this.end >= this.byPosition.growAt) this.byPosition.grow(this.end, this.entryColumns());
    const position = this.end;
    this.end += 1;
    this.keys[2 * position] = deadline;
    this.keys[2 * position + 1] = order;
    this.slots[position] = slot;
    this.positions[slot] = position;
    this.rise(position);
  }

  /** Takes `slot` out. Returns false when it was not in. */
  remove(slot: number): boolean {
    if (!this.has(slot)) return false;
    const position = this.positions[slot]!;
    this.positions[slot] = 0;
    this.end -= 1;
    if (position !== this.end) {
      this.move(this.end, position);
      this.sift(position);
    }
    return true;
  }

  /** Gives `slot`, which must be in the heap, another deadline; its order stays. */
  update(slot: number, deadline: number): void {
    assert(this.has(slot), 'update a slot in the heap');
    assert(deadline >= 0, 'update to a deadline of 0 or more');
    const position = this.positions[slot]!;
    this.keys[2 * position] = deadline;
    this.sift(position);
  }

  /** Gives the entry of `from`, if it has one, to the slot `to`, which has none. */
  moveSlot(from: number, to: number): void {
    if (!this.has(from)) return;
    const at = 2 * this.positions[from]!;
    const [deadline, order] = [this.keys[at]!, this.keys[at + 1]!];
    this.remove(from);
    this.push(to, deadline, order);
  }

  /** As ColumnGrowth.shrink. All slots in the heap are below `slotsInUse()`. */
  *shrink(slotsInUse: () => number): Generator<number, void, void> {
    yield* this.bySlot.shrink([[this, 'positions']], slotsInUse);
    yield* this.byPosition.shrink(this.entryColumns(), () => this.end);
  }

  // The methods below pass positions, not deadlines: V8 boxes a double that is passed to a call it
  // does not inline.

  /** Sifts the entry at `position` up or down. */
  private sift(position: number): void {
    if (position > ROOT && this.isBefore(position, (position >> 2) + 2)) this.rise(position);
    else this.sink(position);
  }

  private rise(hole: number): void {
    const keys = this.keys;
    const slot = this.slots[hole]!;
    const deadline = keys[2 * hole]!;
    const order = keys[2 * hole + 1]!;
    let position = hole;
    while (position > ROOT) {
      const parent = (position >> 2) + 2;
      const other = keys[2 * parent]!;
      if (deadline > other || (deadline === other && order > keys[2 * parent + 1]!)) break;
      this.move(parent, position);
      position = parent;
    }
    if (position === hole) return;
    keys[2 * position] = deadline;
    keys[2 * position + 1] = order;
    this.slots[position] = slot;
    this.positions[slot] = position;
  }

  private sink(hole: number): void {
    const keys = this.keys;
    const slot = this.slots[hole]!;
    const deadline = keys[2 * hole]!;
    const order = keys[2 * hole + 1]!;
    let position = hole;
    for (;;) {
      const first = 4 * (position - 2);
      if (first >= this.end) break;
      const child = this.leastOf(first);
      const other = keys[2 * child]!;
      if (deadline < other || (deadline === other && order < keys[2 * child + 1]!)) break;
      this.move(child, position);
      position = child;
    }
    if (position === hole) return;
    keys[2 * position] = deadline;
    keys[2 * position + 1] = order;
    this.slots[position] = slot;
    this.positions[slot] = position;
  }

  /** The position of the smallest of the siblings that start at `first`. */
  private leastOf(first: number): number {
    const behind = Math.min(first + 4, this.end);
    let least = first;
    for (let position = first + 1; position < behind; position += 1) {
      if (this.isBefore(position, least)) least = position;
    }
    return least;
  }

  private isBefore(position: number, other: number): boolean {
    const keys = this.keys;
    const deadline = keys[2 * position]!;
    const otherDeadline = keys[2 * other]!;
    if (deadline !== otherDeadline) return deadline < otherDeadline;
    return keys[2 * position + 1]! < keys[2 * other + 1]!;
  }

  private move(from: number, to: number): void {
    const keys = this.keys;
    const slot = this.slots[from]!;
    keys[2 * to] = keys[2 * from]!;
    keys[2 * to + 1] = keys[2 * from + 1]!;
    this.slots[to] = slot;
    this.positions[slot] = to;
  }

  private entryColumns(): ColumnField[] {
    return [
      [this, 'keys'],
      [this, 'slots'],
    ];
  }
}
