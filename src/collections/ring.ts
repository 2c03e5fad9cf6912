/** A bounded FIFO queue of numbers in a ring buffer. It doubles as it fills. */

import { assert } from './assert.js';

const CAPACITY_INITIAL = 16;
const CAPACITY_MAX = 1 << 26;

export class FloatRing {
  private readonly max: number;
  private items = new Float64Array(CAPACITY_INITIAL);
  private head = 0;
  private count = 0;

  /** `max`: numbers that it may hold, 1 to 2^26. */
  constructor(max: number) {
    assert(max >= 1 && max <= CAPACITY_MAX, 'bound a ring by 1 to 2^26 items');
    this.max = max;
  }

  get length(): number {
    return this.count;
  }

  /** Adds a number at the end. Returns false, and changes nothing, when the ring is full. */
  push(item: number): boolean {
    if (this.count === this.max) return false;
    if (this.count === this.items.length) this.grow();
    this.items[(this.head + this.count) & (this.items.length - 1)] = item;
    this.count += 1;
    return true;
  }

  /** Removes the oldest number. The ring must not be empty. */
  shift(): number {
    assert(this.count > 0, 'shift from a ring that is not empty');
    const item = this.items[this.head]!;
    this.head = (this.head + 1) & (this.items.length - 1);
    this.count -= 1;
    return item;
  }

  /** Gives up the room that the present numbers do not need. */
  shrink(): void {
    const { items, head, count } = this;
    let capacity = CAPACITY_INITIAL;
    while (capacity < count) capacity *= 2;
    this.items = new Float64Array(capacity);
    for (let at = 0; at < count; at += 1) this.items[at] = items[(head + at) & (items.length - 1)]!;
    this.head = 0;
  }

  private grow(): void {
    const old = this.items.length;
    const grown = new Float64Array(2 * old);
    grown.set(this.items);
    this.items = grown;
    // Move the part that had wrapped around into the new half.
    this.items.copyWithin(old, 0, this.head);
  }
}
