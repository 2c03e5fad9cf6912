/**
 * A ring with the id, cause and revision of the most recently ended leases (I4). Its size is a
 * replicated setting.
 */
import { type RecordHash, StateDigest } from '../../../collections/digest.js';
import { NONE } from './table.js';

const TAG_ENDED = 6;
const CHAINS_MIN = 16;
/** The most ends that one lookup may have to index. A larger ring is indexed as it is written. */
const UNCHAINED_MAX = 1 << 18;

/** About one chain for each remembered end: a power of two. */
function chainsFor(capacity: number): number {
  let chains = CHAINS_MIN;
  while (chains < capacity) chains *= 2;
  return chains;
}

/** Words of a remembered end: id, principal and cause, then the revision as a double. */
const ROW_WORDS = 8;
const PRINCIPAL = 4;
const CAUSE = 5;
const ROW_DOUBLES = ROW_WORDS / 2;
const REVISION = 3;

export class EndedLeases {
  /** Rows one after the other, so that an end touches one cache line; two views of them. */
  private words: Int32Array;
  private doubles: Float64Array;
  /**
   * Ends with equal low bits of id0 form a hash chain, newest first. Links are end numbers, counted
   * from 1. A number that has left the ring terminates its chain, so overwriting an end needs no
   * index update. Lookups are rare, so chains are built on demand.
   */
  private heads: Float64Array;
  private before: Float64Array;
  /** Ends ever remembered, and the slot of the next one. */
  private written = 0;
  private next = 0;
  /** Ends up to this number are in the chains. */
  private chained = 0;
  /** Slots before this one are in `sum`; the rest are hashed when the digest is asked for. */
  private counted = 0;
  private sum = new StateDigest();

  constructor(
    private readonly hash: RecordHash,
    private capacity: number,
  ) {
    this.words = new Int32Array(capacity * ROW_WORDS);
    this.doubles = new Float64Array(this.words.buffer);
    this.heads = new Float64Array(chainsFor(capacity));
    this.before = new Float64Array(capacity);
  }

  add(
    id0: number,
    id1: number,
    id2: number,
    id3: number,
    principal: number,
    cause: number,
    revision: number,
  ): void {
    const slot = this.next;
    if (this.written >= this.capacity) this.forget(slot, this.written - this.capacity);
    const { words } = this;
    const at = slot * ROW_WORDS;
    words[at] = id0;
    words[at + 1] = id1;
    words[at + 2] = id2;
    words[at + 3] = id3;
    words[at + PRINCIPAL] = principal;
    words[at + CAUSE] = cause;
    this.doubles[slot * ROW_DOUBLES + REVISION] = revision;
    this.written += 1;
    this.next = slot + 1 === this.capacity ? 0 : slot + 1;
    const unchained = this.written - this.chained;
    if (this.capacity > UNCHAINED_MAX && unchained > UNCHAINED_MAX) this.chain(1);
  }

  /** Slot of the remembered end of a lease, or NONE. */
  find(id0: number, id1: number, id2: number, id3: number): number {
    this.chain(this.capacity);
    const { words } = this;
    const forgotten = this.written - this.capacity;
    let number = this.heads[id0 & (this.heads.length - 1)] as number;
    while (number > 0 && number > forgotten) {
      const slot = (number - 1) % this.capacity;
      const at = slot * ROW_WORDS;
      const isSame =
        words[at] === id0 &&
        words[at + 1] === id1 &&
        words[at + 2] === id2 &&
        words[at + 3] === id3;
      if (isSame) return slot;
      number = this.before[slot] as number;
    }
    return NONE;
  }

  /** Adds up to `endsMax` of the oldest unindexed ends to their chains. */
  private chain(endsMax: number): void {
    this.chained = Math.max(this.chained, this.written - this.capacity);
    const to = Math.min(this.written, this.chained + endsMax);
    while (this.chained < to) {
      const slot = this.chained % this.capacity;
      const chain = (this.words[slot * ROW_WORDS] as number) & (this.heads.length - 1);
      this.chained += 1;
      this.before[slot] = this.heads[chain] as number;
      this.heads[chain] = this.chained;
    }
  }

  causeOf(slot: number): number {
    return this.words[slot * ROW_WORDS + CAUSE] as number;
  }

  revisionOf(slot: number): number {
    return this.doubles[slot * ROW_DOUBLES + REVISION] as number;
  }

  /** Changes how many are remembered, keeping the newest. */
  resize(capacity: number): void {
    if (capacity === this.capacity) return;
    const resized = new EndedLeases(this.hash, capacity);
    const kept = Math.min(this.count, capacity);
    for (let position = this.count - kept; position < this.count; position += 1) {
      const slot = this.slotAt(position);
      resized.add(
        this.wordOf(slot, 0),
        this.wordOf(slot, 1),
        this.wordOf(slot, 2),
        this.wordOf(slot, 3),
        this.principalOf(slot),
        this.causeOf(slot),
        this.revisionOf(slot),
      );
    }
    this.capacity = capacity;
    this.words = resized.words;
    this.doubles = resized.doubles;
    this.heads = resized.heads;
    this.before = resized.before;
    this.written = resized.written;
    this.next = resized.next;
    this.chained = 0;
    this.counted = 0;
    this.sum = new StateDigest();
  }

  /** How many ends are remembered. */
  get count(): number {
    return Math.min(this.written, this.capacity);
  }

  /** Slot of the remembered end at `position`, 0 for the oldest. */
  slotAt(position: number): number {
    return (this.written - this.count + position) % this.capacity;
  }

  /** One of the four words of the lease id in a slot. */
  wordOf(slot: number, word: number): number {
    return this.words[slot * ROW_WORDS + word] as number;
  }

  principalOf(slot: number): number {
    return (this.words[slot * ROW_WORDS + PRINCIPAL] as number) >>> 0;
  }

  /** Hashes up to `endsMax` of the ends that are not in the sum. Returns how many are left. */
  flushUpTo(endsMax: number): number {
    // What was overwritten before it was ever counted needs no hash.
    this.counted = Math.max(this.counted, this.written - this.capacity);
    const to = Math.min(this.written, this.counted + endsMax);
    while (this.counted < to) {
      this.hashSlot(this.counted % this.capacity);
      this.sum.add(this.hash.h0, this.hash.h1, this.hash.h2, this.hash.h3);
      this.counted += 1;
    }
    return this.written - this.counted;
  }

  addTo(target: StateDigest): void {
    this.flushUpTo(this.capacity);
    target.add(this.sum.s0, this.sum.s1, this.sum.s2, this.sum.s3);
  }

  private forget(slot: number, number: number): void {
    if (number >= this.counted) return;
    this.hashSlot(slot);
    this.sum.subtract(this.hash.h0, this.hash.h1, this.hash.h2, this.hash.h3);
  }

  private hashSlot(slot: number): void {
    const hash = this.hash;
    hash.begin(TAG_ENDED);
    for (let i = 0; i < 4; i += 1) hash.word(this.wordOf(slot, i));
    hash.word(this.causeOf(slot));
    hash.word(this.wordOf(slot, PRINCIPAL));
    hash.numberAt(this.doubles, slot * ROW_DOUBLES + REVISION);
    hash.finish();
  }
}
