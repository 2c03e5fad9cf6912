/** Counts how often each number is present, and knows the least of them. */
import { assert } from './assert.js';

interface Item {
  readonly value: number;
  count: number;
  position: number;
}

export class ValueCounts {
  private readonly items = new Map<number, Item>();
  /** A binary heap, with the least value first. */
  private readonly heap: Item[] = [];

  get distinct(): number {
    return this.heap.length;
  }

  /** The least value that is present; Infinity if there is none. */
  get least(): number {
    return this.heap[0]?.value ?? Number.POSITIVE_INFINITY;
  }

  /** Adds `change` copies of the value. A negative `change` removes that many. */
  add(value: number, change: number): void {
    const { items, heap } = this;
    const item = items.get(value) ?? { value, count: 0, position: heap.length };
    item.count += change;
    assert(change !== 0 && item.count >= 0, 'only a value that is present is removed');
    if (item.count === change) {
      items.set(value, item);
      this.settle(item, item.position);
    } else if (item.count === 0) {
      items.delete(value);
      const last = heap.pop() as Item;
      if (last !== item) this.settle(last, item.position);
    }
  }

  /** Puts the item into the hole at `position`, and moves it up or down to its place. */
  private settle(item: Item, position: number): void {
    const { heap } = this;
    for (item.position = position; ; ) {
      const at = item.position;
      const [parent, left, right] = [heap[(at - 1) >> 1], heap[2 * at + 1], heap[2 * at + 2]];
      const child = right !== undefined && right.value < (left as Item).value ? right : left;
      const lower = child !== undefined && child.value < item.value ? child : undefined;
      const other = parent !== undefined && parent.value > item.value ? parent : lower;
      heap[at] = other ?? item;
      if (other === undefined) return;
      [item.position, other.position] = [other.position, at];
    }
  }
}
