/**
 * An open-addressing index from hashes to slots, with linear probing and backward-shift deletion.
 * It stores no keys: the caller computes the hash and compares each candidate.
 *
 * Fibonacci hashing (Knuth, The Art of Computer Programming 3, 6.4) spreads similar hashes, and
 * lets a doubled table be filled in memory order. The table doubles gradually: each insert copies
 * the entries of a few home positions, and a hash's home decides which of the two tables has it.
 * It shrinks in the same way.
 */

import { assert } from './assert.js';

const CAPACITY_MIN = 16;
/** Exceeding this ends the node. The settings bound all tables well below it. */
const CAPACITY_MAX = 1 << 27;
/** The load factor above which a table doubles by default. */
const LOAD_MAX = 0.6;
/** 2^32 divided by the golden ratio, odd. */
const GOLDEN = 0x9e3779b1 | 0;

/** Home positions that one insert copies while the table doubles. */
const HOMES_PER_INSERT = 64;
/**
 * A table of this many positions (4 MiB) doubles twice at once. It has outgrown the CPU cache
 * anyway, and an outgrown table stays resident until a full collection, or even for good.
 */
const CAPACITY_QUADRUPLED = 1 << 19;

/** Below this load, `shrink` quarters the table. The inserts meanwhile cannot exceed LOAD_MAX. */
const LOAD_MIN = 1 / 8;
const CAPACITY_SHRUNK_MIN = 1_024;

/** The two tables of a resize. A hash whose old home is below `copied` is in the new table. */
class Doubling {
  readonly grown: Int32Array;
  readonly grownShift: number;
  copied = 0;

  /** `times`: how often the table doubles; negative if it shrinks. */
  constructor(
    readonly old: Int32Array,
    readonly oldShift: number,
    times: number,
  ) {
    this.grown = new Int32Array(old.length * 2 ** times);
    this.grownShift = oldShift - times;
  }
}

export class HashIndex {
  /** Pairs of hash and slot + 1; 0 marks a free position. While doubling: the table last used. */
  private entries: Int32Array;
  private mask: number;
  private shift: number;
  private countMax: number;
  private entryCount = 0;
  private doubling: Doubling | null = null;
  /** The hash of the current search, and the position of its last candidate. */
  private findHash = 0;
  private findPosition = 0;

  /** `expected`: initial capacity in entries. A higher `loadMax` saves memory and costs time. */
  constructor(
    expected = 0,
    private readonly loadMax = LOAD_MAX,
  ) {
    let capacity = CAPACITY_MIN;
    while (capacity * loadMax < expected) capacity *= 2;
    assert(capacity <= CAPACITY_MAX, 'keep a hash index below 2^27 positions');
    this.entries = new Int32Array(2 * capacity);
    this.mask = capacity - 1;
    this.shift = Math.clz32(capacity) + 1;
    this.countMax = Math.floor(capacity * loadMax);
  }

  get count(): number {
    return this.entryCount;
  }

  /** The first slot inserted with `hash` (32 bits, signed or not), or -1. See findNext. */
  find(hash: number): number {
    if (this.doubling !== null) this.turnTo(this.doubling, hash);
    this.findHash = hash | 0;
    this.findPosition = Math.imul(hash, GOLDEN) >>> this.shift;
    return this.probe();
  }

  /** Loads the home positions of the first `count` hashes into the CPU cache. It ends a search. */
  prefetch(hashes: Int32Array, count: number): void {
    const { entries, shift } = this;
    let bits = 0;
    for (let at = 0; at < count; at += 1) {
      bits |= entries[2 * (Math.imul(hashes[at]!, GOLDEN) >>> shift)]!;
    }
    // Store the result, or the compiler would remove the loads as unused.
    this.findHash = bits;
  }

  /** The next candidate of the last find, or -1. Invalid after an insert or a remove. */
  findNext(): number {
    this.findPosition = (this.findPosition + 1) & this.mask;
    return this.probe();
  }

  /** The caller must not insert a duplicate. `slot`: 0 to 2^31 - 2. */
  insert(hash: number, slot: number): void {
    assert(slot >= 0, 'index a slot of 0 or more');
    if (this.entryCount >= this.countMax) this.beginDoubling();
    if (this.doubling !== null) this.copySome(this.doubling);
    if (this.doubling !== null) this.turnTo(this.doubling, hash);
    this.store(hash | 0, slot + 1);
    this.entryCount += 1;
  }

  /** Takes the entry of (hash, slot) out. Returns false when there is none. */
  remove(hash: number, slot: number): boolean {
    if (this.doubling !== null) this.turnTo(this.doubling, hash);
    const entries = this.entries;
    const wanted = hash | 0;
    let at = Math.imul(wanted, GOLDEN) >>> this.shift;
    for (;;) {
      const held = entries[2 * at + 1]!;
      if (held === 0) return false;
      if (held === slot + 1 && entries[2 * at] === wanted) break;
      at = (at + 1) & this.mask;
    }
    this.closeGap(at);
    this.entryCount -= 1;
    return true;
  }

  /** Takes out the entry of `slot`, which the last find or findNext has returned. */
  removeFound(slot: number): void {
    assert(this.entries[2 * this.findPosition + 1] === slot + 1, 'remove the entry that was found');
    this.closeGap(this.findPosition);
    this.entryCount -= 1;
  }

  /** Points the entry of (hash, from) at the slot `to`, if there is such an entry. */
  move(hash: number, from: number, to: number): void {
    if (this.remove(hash, from)) this.insert(hash, to);
  }

  /** Makes a sparse table smaller. Each step yields the number of bytes that it read. */
  *shrink(): Generator<number, void, void> {
    for (;;) {
      if (this.doubling === null) {
        const positions = this.mask + 1;
        if (positions <= CAPACITY_SHRUNK_MIN || this.entryCount >= positions * LOAD_MIN) return;
        this.beginResize(-2);
      } else {
        this.copySome(this.doubling);
        yield 8 * HOMES_PER_INSERT;
      }
    }
  }

  private probe(): number {
    const entries = this.entries;
    const wanted = this.findHash;
    let at = this.findPosition;
    for (;;) {
      const held = entries[2 * at + 1]!;
      if (held === 0 || entries[2 * at] === wanted) {
        this.findPosition = at;
        return held - 1;
      }
      at = (at + 1) & this.mask;
    }
  }

  private store(hash: number, held: number): void {
    const entries = this.entries;
    let at = Math.imul(hash, GOLDEN) >>> this.shift;
    while (entries[2 * at + 1] !== 0) at = (at + 1) & this.mask;
    entries[2 * at] = hash;
    entries[2 * at + 1] = held;
  }

  /** Backward-shift deletion: fills `gap` from the entries that follow it. */
  private closeGap(gap: number): void {
    const entries = this.entries;
    const mask = this.mask;
    let at = gap;
    for (;;) {
      at = (at + 1) & mask;
      const held = entries[2 * at + 1]!;
      if (held === 0) break;
      const hash = entries[2 * at]!;
      const home = Math.imul(hash, GOLDEN) >>> this.shift;
      // An entry may fill the gap unless its home lies between the gap and itself, cyclically.
      if (((at - home) & mask) < ((at - gap) & mask)) continue;
      entries[2 * gap] = hash;
      entries[2 * gap + 1] = held;
      gap = at;
    }
    entries[2 * gap] = 0;
    entries[2 * gap + 1] = 0;
  }

  private beginDoubling(): void {
    const { entries } = this;
    assert(entries.length < 2 * CAPACITY_MAX, 'keep a hash index below 2^27 positions');
    this.beginResize(entries.length === 2 * CAPACITY_QUADRUPLED ? 2 : 1);
  }

  private beginResize(times: number): void {
    assert(this.doubling === null, 'finish one doubling before the next');
    this.doubling = new Doubling(this.entries, this.shift, times);
    this.countMax = Math.floor((this.doubling.grown.length / 2) * this.loadMax);
  }

  /** Selects the table that `hash` belongs to. */
  private turnTo({ old, grown, oldShift, grownShift, copied }: Doubling, hash: number): void {
    if (Math.imul(hash, GOLDEN) >>> oldShift < copied) this.use(grown, grownShift);
    else this.use(old, oldShift);
  }

  private use(entries: Int32Array, shift: number): void {
    this.entries = entries;
    this.mask = (entries.length >> 1) - 1;
    this.shift = shift;
  }

  /** Copies some entries to the new table. The originals stay, but no search reaches them. */
  private copySome(doubling: Doubling): void {
    const { old, oldShift, copied: from } = doubling;
    const positions = old.length >> 1;
    const to = Math.min(from + HOMES_PER_INSERT, positions);
    this.use(doubling.grown, doubling.grownShift);
    // An entry lies between its home and the next free position, which may be around the end.
    for (let at = from; at < from + positions; at += 1) {
      const pair = 2 * (at & (positions - 1));
      const held = old[pair + 1]!;
      if (held === 0 && at >= to) break;
      const home = Math.imul(old[pair]!, GOLDEN) >>> oldShift;
      if (held !== 0 && home >= from && home < to) this.store(old[pair]!, held);
    }
    doubling.copied = to;
    if (to === positions) this.doubling = null;
  }
}

/** Rounds of HalfSipHash-1-3 after the last word. */
const ROUNDS_FINAL = 3;

/**
 * HalfSipHash-1-3 of `length` bytes of `source` from `offset`, as a signed 32-bit number, which V8
 * never boxes. A secret seed (two u32) keeps clients from choosing names that collide.
 */
export function hashBytes(
  source: Uint8Array,
  offset: number,
  length: number,
  seed0 = 0,
  seed1 = 0,
): number {
  const tail = offset + (length & ~3);
  let v0 = seed0 | 0;
  let v1 = seed1 | 0;
  let v2 = seed0 ^ 0x6c796765;
  let v3 = seed1 ^ 0x74656462;
  let at = offset;
  for (let rounds = (length >>> 2) + 1 + ROUNDS_FINAL; rounds > 0; rounds -= 1) {
    let word = 0;
    if (at < tail) {
      word =
        source[at]! | (source[at + 1]! << 8) | (source[at + 2]! << 16) | (source[at + 3]! << 24);
      at += 4;
    } else if (rounds > ROUNDS_FINAL) {
      word = length << 24;
      for (let shift = 0; at < offset + length; at += 1, shift += 8) word |= source[at]! << shift;
    } else if (rounds === ROUNDS_FINAL) {
      v2 ^= 0xff;
    }
    v3 ^= word;
    v0 = (v0 + v1) | 0;
    v1 = ((v1 << 5) | (v1 >>> 27)) ^ v0;
    v0 = (v0 << 16) | (v0 >>> 16);
    v2 = (v2 + v3) | 0;
    v3 = ((v3 << 8) | (v3 >>> 24)) ^ v2;
    v0 = (v0 + v3) | 0;
    v3 = ((v3 << 7) | (v3 >>> 25)) ^ v0;
    v2 = (v2 + v1) | 0;
    v1 = ((v1 << 13) | (v1 >>> 19)) ^ v2;
    v2 = (v2 << 16) | (v2 >>> 16);
    v0 ^= word;
  }
  return v1 ^ v3;
}

/** The finalizer of MurmurHash3: a bijection of 32 bits that spreads each bit over all. */
function scramble(value: number): number {
  let mixed = Math.imul(value ^ (value >>> 16), 0x85ebca6b);
  mixed = Math.imul(mixed ^ (mixed >>> 13), 0xc2b2ae35);
  return mixed ^ (mixed >>> 16);
}

/**
 * The hash of a slot and a whole number of 0 to 2^53, such as a session and a sequence, as a signed
 * 32-bit number.
 */
export function hashPair(a: number, b: number, seed = 0): number {
  const upper = Math.floor(b / 0x1_0000_0000) | 0;
  return scramble(scramble(scramble(a ^ seed ^ GOLDEN) ^ upper) + b);
}
