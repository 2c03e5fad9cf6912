/** Counts how often each number is present, and knows the least of them. */
import { assert } from './assert.js';

export class ValueCounts {
  private readonly counts = new Map<number, number>();
  /** The distinct values, the least last. */
  private readonly values: number[] = [];

  get distinct(): number {
    return this.values.length;
  }

  /** Infinity if there is none. */
  get least(): number {
    return this.values.at(-1) ?? Number.POSITIVE_INFINITY;
  }

  /** A negative `change` removes the value so many times. */
  add(value: number, change: number): void {
    const before = this.counts.get(value) ?? 0;
    const after = before + change;
    assert(change !== 0 && after >= 0, 'only a value that is present is removed');
    if (after > 0) this.counts.set(value, after);
    else this.counts.delete(value);
    if (before === 0) this.values.splice(this.positionOf(value), 0, value);
    else if (after === 0) this.values.splice(this.positionOf(value), 1);
  }

  private positionOf(value: number): number {
    let [low, high] = [0, this.values.length];
    while (low < high) {
      const middle = (low + high) >> 1;
      if ((this.values[middle] as number) > value) low = middle + 1;
      else high = middle;
    }
    return low;
  }
}
