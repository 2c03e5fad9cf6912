/**
 * One table's contribution to the state digest, updated lazily from a list of changed records. A
 * record that is created and removed between two flushes is never hashed.
 */
import { assert } from '../../../collections/assert.js';
import { type RecordHash, StateDigest } from '../../../collections/digest.js';
import { FloatRing } from '../../../collections/ring.js';
import { DIGEST_LEFT_MAX } from '../../limits.js';

/**
 * Incremental keeps each record's hash, 17 bytes a row. OnDemand keeps nothing and hashes every
 * record for each digest, which suits a worker's copy of the state.
 */
export const DigestMode = { Incremental: 0, OnDemand: 1 } as const;
export type DigestMode = (typeof DigestMode)[keyof typeof DigestMode];

/** A table that can write the logical fields of its record (no slot numbers) into a hash. */
export interface DigestSource {
  readonly slots: { readonly highest: number };
  /** False when the slot holds no record. */
  isLive(slot: number): boolean;
  hashRecord(slot: number, hash: RecordHash): void;
}

/** Not counted and not listed · counted, hash stored · listed, not counted. */
const ABSENT = 0;
const COUNTED = 1;
const LISTED = 2;

/** Each slot of a table is listed once at most, and a table has no more. */
const LISTED_SLOTS_MAX = 1 << 26;

/** The records that one step of `shrink` hashes, and the work of each (sparse-slots.ts). */
const SHRINK_FLUSHES = 64;
const FLUSH_WORK = 256;

export class DigestColumn {
  /** Set before the table has a record. */
  mode: DigestMode = DigestMode.Incremental;
  private readonly sum = new StateDigest();
  /** Columns, which the table enlarges with its own. */
  private states: Uint8Array;
  private hashes: Uint32Array;
  /** Changed slots, oldest first, since those are the least likely to change again soon. */
  private readonly listed = new FloatRing(LISTED_SLOTS_MAX);

  constructor(
    private readonly source: DigestSource,
    private readonly hash: RecordHash,
    capacity: number,
  ) {
    this.states = new Uint8Array(capacity);
    this.hashes = new Uint32Array(capacity * 4);
  }

  /** Call before a record changes, or after it is created. */
  touch(slot: number): void {
    const state = this.states[slot];
    if (state === LISTED || this.mode === DigestMode.OnDemand) return;
    if (state === COUNTED) this.uncount(slot);
    this.states[slot] = LISTED;
    const isListed = this.listed.push(slot);
    assert(isListed, 'list a changed record once');
  }

  /** The record is gone. */
  drop(slot: number): void {
    if (this.states[slot] !== COUNTED) return;
    this.uncount(slot);
    this.states[slot] = ABSENT;
  }

  /** The record in `from` is now in `to`. It keeps its hash, so the scrub still checks it. */
  move(from: number, to: number): void {
    if (this.states[from] !== COUNTED) {
      this.touch(to);
      return;
    }
    this.hashes.copyWithin(to * 4, from * 4, from * 4 + 4);
    this.states[to] = COUNTED;
    this.states[from] = ABSENT;
  }

  /** Hashes the records that are listed now, and makes the list smaller. Yields its work. */
  *shrink(): Generator<number, void, void> {
    for (let left = this.listed.length; left > 0; left -= SHRINK_FLUSHES) {
      this.flushUpTo(SHRINK_FLUSHES);
      yield SHRINK_FLUSHES * FLUSH_WORK;
    }
    this.listed.shrink();
  }

  /** Changed records beyond those that may stay unhashed; 0 or less if there are none. */
  get excess(): number {
    return this.listed.length - DIGEST_LEFT_MAX;
  }

  /** Hashes up to `recordsMax` of the changed records. Returns how many are left. */
  flushUpTo(recordsMax: number): number {
    this.flush(Math.min(recordsMax, this.listed.length));
    return this.listed.length;
  }

  /** Adds this table's sum to `target`. */
  addTo(target: StateDigest): void {
    if (this.mode === DigestMode.OnDemand) this.hashAll(target);
    this.flush(this.listed.length);
    target.add(this.sum.s0, this.sum.s1, this.sum.s2, this.sum.s3);
  }

  /**
   * Rehashes the counted records in slots `from` to `to` - 1 and returns how many changed without a
   * touch. Those are touched, so that the digest reflects the corruption.
   */
  recheck(from: number, to: number): number {
    let flipped = 0;
    for (let slot = from; slot < to; slot += 1) {
      if (this.states[slot] !== COUNTED) continue;
      this.source.hashRecord(slot, this.hash);
      this.hash.finish();
      if (this.hash.isStoredAt(this.hashes, slot * 4)) continue;
      this.touch(slot);
      flipped += 1;
    }
    return flipped;
  }

  private hashAll(target: StateDigest): void {
    const { source, hash } = this;
    for (let slot = 0; slot <= source.slots.highest; slot += 1) {
      if (!source.isLive(slot)) continue;
      source.hashRecord(slot, hash);
      hash.finish();
      target.add(hash.h0 | 0, hash.h1 | 0, hash.h2 | 0, hash.h3 | 0);
    }
  }

  private flush(count: number): void {
    for (let i = 0; i < count; i += 1) {
      const slot = this.listed.shift();
      // A move or a smaller column has taken the slot off the list.
      if (this.states[slot] !== LISTED) continue;
      if (!this.source.isLive(slot)) {
        this.states[slot] = ABSENT;
        continue;
      }
      this.source.hashRecord(slot, this.hash);
      this.hash.finish();
      const at = slot * 4;
      this.hashes[at] = this.hash.h0;
      this.hashes[at + 1] = this.hash.h1;
      this.hashes[at + 2] = this.hash.h2;
      this.hashes[at + 3] = this.hash.h3;
      this.sum.add(this.hash.h0, this.hash.h1, this.hash.h2, this.hash.h3);
      this.states[slot] = COUNTED;
    }
  }

  private uncount(slot: number): void {
    const at = slot * 4;
    this.sum.subtract(
      this.hashes[at] as number,
      this.hashes[at + 1] as number,
      this.hashes[at + 2] as number,
      this.hashes[at + 3] as number,
    );
  }
}
