/**
 * A hashed timing wheel (Varghese and Lauck, 1987, scheme 6) in front of a heap. Most leases are
 * released long before they expire, so adding and removing only update links, and only slots that
 * are nearly due are sorted.
 *
 * The key (deadline, order) is unique, so the expiry order does not depend on the insertion order.
 */

import { assert } from './assert.js';
import { type ColumnField, ColumnGrowth, columnsOf } from './column-growth.js';
import { DeadlineHeap } from './deadline-heap.js';

const CAPACITY_MIN = 64;
/** Bucket width and bucket count, both powers of two. One revolution is about four minutes. */
const BUCKET_MS = 64;
const BUCKETS = 4_096;

const NONE = -1;
/**
 * The column of next slots holds slot + LINKED, or one of these. ABSENT is 0, so that the column
 * needs no filling.
 */
const ABSENT = 0;
const NEARLY_DUE = 1;
const LINKED = 3;

/** The bucket of a deadline. ToInt32 keeps the low bits of any whole number below 2^53. */
function bucketOf(deadline: number): number {
  return (deadline / BUCKET_MS) & (BUCKETS - 1);
}

export class DeadlineWheel {
  private deadlines = new Float64Array(CAPACITY_MIN);
  private next = new Int32Array(CAPACITY_MIN);
  private previous = new Int32Array(CAPACITY_MIN);
  private readonly growth = new ColumnGrowth(CAPACITY_MIN);
  /** First slot of each bucket. Later rounds share a bucket with this one. */
  private readonly first = new Int32Array(BUCKETS).fill(NONE);
  /** Slots due before `horizon`; all others are in the wheel. */
  private readonly near = new DeadlineHeap();
  private horizon = 0;
  /** While `advance` is unfinished: the buckets that it has yet to begin, and its next slot. */
  private bucketAt = 0;
  private bucketsLeft = 0;
  private slotAt = NONE;
  private entryCount = 0;

  /** `orderOf`: breaks ties. It is unique among equal deadlines, and fixed while a slot has one. */
  constructor(private readonly orderOf: (slot: number) => number) {}

  get count(): number {
    return this.entryCount;
  }

  has(slot: number): boolean {
    return slot < this.next.length && this.next[slot] !== ABSENT;
  }

  /** The deadline of `slot`, which must have one. */
  deadlineOf(slot: number): number {
    assert(this.has(slot), 'ask the deadline of a slot that has one');
    return this.deadlines[slot]!;
  }

  /** Gives a deadline, in ms of cluster time and 0 or more, to a slot that has none. */
  push(slot: number, deadline: number): void {
    assert(slot >= 0 && !this.has(slot), 'push a slot without a deadline');
    assert(deadline >= 0, 'push a deadline of 0 or more');
    if (slot >= this.growth.growAt) this.reserve(slot);
    this.deadlines[slot] = deadline;
    this.entryCount += 1;
    this.link(slot);
  }

  /** Takes the deadline of `slot` away. Returns false when it had none. */
  remove(slot: number): boolean {
    if (!this.has(slot)) return false;
    this.unlink(slot);
    this.next[slot] = ABSENT;
    this.entryCount -= 1;
    return true;
  }

  /** Gives `slot`, which must have one, another deadline; its order stays. */
  update(slot: number, deadline: number): void {
    assert(this.has(slot), 'update a slot that has a deadline');
    assert(deadline >= 0, 'update to a deadline of 0 or more');
    this.unlink(slot);
    this.deadlines[slot] = deadline;
    this.link(slot);
  }

  /**
   * The slot with the least (deadline, order) whose deadline is `now` or earlier, or -1 when there
   * is none. `now`: cluster time in ms, never less than before.
   */
  due(now: number): number {
    if (now >= this.horizon) this.advance(now, Number.POSITIVE_INFINITY);
    const { near } = this;
    return near.count > 0 && near.topDeadline() <= now ? near.top() : NONE;
  }

  /** True if nothing is due at `now`, and `advance` has nothing to do. */
  isQuiet(now: number): boolean {
    return now < this.horizon && (this.near.count === 0 || this.near.topDeadline() > now);
  }

  /**
   * Does the work of `due` in parts: moves what is due up to the end of now's bucket into the heap,
   * and visits at most `visitsMax` slots. Until it returns true, call nothing else.
   */
  advance(now: number, visitsMax: number): boolean {
    if (now >= this.horizon) {
      this.bucketAt = bucketOf(this.horizon);
      const horizon = (Math.floor(now / BUCKET_MS) + 1) * BUCKET_MS;
      // One revolution visits every bucket, however far time has jumped.
      this.bucketsLeft = Math.min((horizon - this.horizon) / BUCKET_MS, BUCKETS) | 0;
      this.horizon = horizon;
    }
    for (let visits = 0; visits < visitsMax; visits += 1) {
      while (this.slotAt === NONE) {
        if (this.bucketsLeft === 0) return true;
        this.slotAt = this.first[this.bucketAt]!;
        this.bucketAt = (this.bucketAt + 1) & (BUCKETS - 1);
        this.bucketsLeft -= 1;
      }
      const slot = this.slotAt;
      this.slotAt = this.next[slot]! - LINKED;
      // Slots of later revolutions stay.
      if (this.deadlines[slot]! >= this.horizon) continue;
      this.unlink(slot);
      this.link(slot);
    }
    return false;
  }

  private link(slot: number): void {
    const deadline = this.deadlines[slot]!;
    if (deadline < this.horizon) {
      this.next[slot] = NEARLY_DUE;
      this.near.push(slot, deadline, this.orderOf(slot));
      return;
    }
    const bucket = bucketOf(deadline);
    const behind = this.first[bucket]!;
    this.next[slot] = behind + LINKED;
    this.previous[slot] = NONE;
    if (behind !== NONE) this.previous[behind] = slot;
    this.first[bucket] = slot;
  }

  private unlink(slot: number): void {
    const link = this.next[slot]!;
    if (link === NEARLY_DUE) {
      this.near.remove(slot);
      return;
    }
    const behind = link - LINKED;
    const before = this.previous[slot]!;
    if (before === NONE) this.first[bucketOf(this.deadlines[slot]!)] = behind;
    else this.next[before] = link;
    if (behind !== NONE) this.previous[behind] = before;
  }

  /** Makes room for slots up to `slot`, so that a first push of a high slot need not. */
  reserve(slot: number): void {
    this.growth.grow(slot, this.columns());
  }

  /** Gives the deadline of `from`, if it has one, to the slot `to`, which has its order by now. */
  moveSlot(from: number, to: number): void {
    if (!this.has(from)) return;
    this.remove(from);
    this.push(to, this.deadlines[from]!);
  }

  /** As ColumnGrowth.shrink. All slots with a deadline are below `slotsInUse()`. */
  *shrink(slotsInUse: () => number): Generator<number, void, void> {
    yield* this.growth.shrink(this.columns(), slotsInUse);
    yield* this.near.shrink(slotsInUse);
  }

  private columns(): ColumnField[] {
    return columnsOf(this).filter(([, name]) => name !== 'first');
  }
}
