/**
 * Allocates row numbers (slots) for tables that are stored as columns. Allocation is next fit, so
 * records of similar age share cache lines in every column. Reusing the most recently freed slot
 * would cost a cache miss per column once records are freed out of order.
 */

import { assert } from './assert.js';

const CAPACITY_INITIAL = 64;
/** Exceeding this ends the node. The settings bound all tables well below it. */
const CAPACITY_MAX = 1 << 26;
/** Columns double up to the first size, then grow to the second in one step. */
const CAPACITY_DOUBLED_MAX = 1 << 15;
export const CAPACITY_PREALLOCATED = 1 << 22;
/** The search range has as many free slots as live ones, up to this many. */
const SPARE_SLOTS_MAX = 1 << 16;

export class SlotAllocator {
  /** The rows that may take memory in the columns. rowsWritten > highest. */
  rowsWritten = 0;
  /** 1 for a live slot. */
  private liveFlags: Uint8Array;
  /** Where the next search for a free slot starts. */
  private next = 0;
  private used = 0;
  private liveCount = 0;

  /** `capacity`: rows to start with, 1 or more. */
  constructor(capacity = CAPACITY_INITIAL) {
    assert(capacity >= 1 && capacity <= CAPACITY_MAX, 'start a table with 1 to 2^26 rows');
    this.liveFlags = new Uint8Array(capacity);
  }

  /** Live slots. */
  get count(): number {
    return this.liveCount;
  }

  /** Rows that every column of the table must have. */
  get capacity(): number {
    return this.liveFlags.length;
  }

  /** No slot above this one is live. Only `dropHighest` lowers it; -1 at first. */
  get highest(): number {
    return this.used - 1;
  }

  /** New slots are below this one. It exceeds the live slots, so a search terminates. */
  get roundEnd(): number {
    return this.liveCount + Math.min(this.liveCount, SPARE_SLOTS_MAX) + 1;
  }

  /** Returns a free slot, which is below `capacity` afterwards. */
  allocate(): number {
    const { liveFlags, used, roundEnd } = this;
    let slot = this.next < roundEnd ? this.next : 0;
    while (slot < used && liveFlags[slot] === 1) slot = slot + 1 < roundEnd ? slot + 1 : 0;
    if (slot === used) this.extend();
    this.liveFlags[slot] = 1;
    this.next = slot + 1;
    this.liveCount += 1;
    return slot;
  }

  /** Takes a slot back. Asserts that it is live. */
  release(slot: number): void {
    assert(this.liveFlags[slot] === 1, 'release a live slot');
    this.liveFlags[slot] = 0;
    this.liveCount -= 1;
  }

  isLive(slot: number): boolean {
    return this.liveFlags[slot] === 1;
  }

  /** Forgets the highest slot, which must be free. */
  dropHighest(): void {
    assert(this.used > 0 && !this.isLive(this.highest), 'drop a free slot');
    this.used -= 1;
    if (this.next > this.used) this.next = 0;
    const { length } = this.liveFlags;
    if (length > CAPACITY_INITIAL && 4 * this.used < length) {
      this.liveFlags = this.liveFlags.slice(0, length >> 1);
    }
  }

  private extend(): void {
    this.used += 1;
    this.rowsWritten = Math.max(this.rowsWritten, this.used);
    if (this.used <= this.liveFlags.length) return;
    const capacity = Math.min(2 * this.liveFlags.length, CAPACITY_MAX);
    assert(capacity > this.liveFlags.length, 'keep a table below 2^26 rows');
    const grown = new Uint8Array(capacity);
    grown.set(this.liveFlags);
    this.liveFlags = grown;
  }
}

/**
 * The new capacity for columns that must hold `slot`. Small columns double. Large ones are
 * preallocated beyond what the default settings allow: zero pages take no memory until written,
 * whereas copying half a million rows would stall every node at the same entry for longer than an
 * election timeout. Columns grown this way must not be filled.
 */
export function capacityFor(slot: number, capacity: number): number {
  let grown = capacity;
  while (grown <= slot) grown *= 2;
  return grown > CAPACITY_DOUBLED_MAX ? Math.max(grown, CAPACITY_PREALLOCATED) : grown;
}

/** How many elements of a column of `length` cover `rows`; a preallocated one is mostly unused. */
export function usedLength(length: number, rows: number): number {
  if (length < CAPACITY_PREALLOCATED) return length;
  return Math.min(length, rows * Math.ceil(length / CAPACITY_PREALLOCATED));
}
