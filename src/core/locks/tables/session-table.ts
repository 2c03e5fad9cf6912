/**
 * One record per session, with the ends of its lists of leases, waits and results. Indexed by id,
 * by deadline while live, and by retention once ended.
 */
import { DeadlineWheel } from '../../../collections/deadline-wheel.js';
import type { RecordHash } from '../../../collections/digest.js';
import { HashIndex } from '../../../collections/hash-index.js';
import { CAPACITY_INITIAL, NONE, Table } from './table.js';

const TAG_SESSION = 3;
const NO_PARTS = new Uint8Array(0);

/** Live, or ended and kept only for its unacknowledged results. */
export const SessionState = { Live: 0, Closed: 1, Expired: 2 } as const;
export type SessionState = (typeof SessionState)[keyof typeof SessionState];

export class SessionTable extends Table {
  id0 = new Int32Array(CAPACITY_INITIAL);
  id1 = new Int32Array(CAPACITY_INITIAL);
  id2 = new Int32Array(CAPACITY_INITIAL);
  id3 = new Int32Array(CAPACITY_INITIAL);
  secret0 = new Int32Array(CAPACITY_INITIAL);
  secret1 = new Int32Array(CAPACITY_INITIAL);
  secret2 = new Int32Array(CAPACITY_INITIAL);
  secret3 = new Int32Array(CAPACITY_INITIAL);
  /** Counts the sessions opened, which gives an order that does not depend on slots. */
  number = new Float64Array(CAPACITY_INITIAL);
  principal = new Uint32Array(CAPACITY_INITIAL);
  state = new Uint8Array(CAPACITY_INITIAL);
  ttlMs = new Float64Array(CAPACITY_INITIAL);
  renewedAt = new Float64Array(CAPACITY_INITIAL);
  deadline = new Float64Array(CAPACITY_INITIAL);
  endedAt = new Float64Array(CAPACITY_INITIAL);
  metadata = new Uint32Array(CAPACITY_INITIAL);
  /** Its parts in other shards (schema/shards/session-parts.ts); 0 for none. */
  parts = new Uint32Array(CAPACITY_INITIAL);
  firstLease = new Int32Array(CAPACITY_INITIAL);
  lastLease = new Int32Array(CAPACITY_INITIAL);
  firstWait = new Int32Array(CAPACITY_INITIAL);
  lastWait = new Int32Array(CAPACITY_INITIAL);
  /** The newest and the oldest result. */
  firstResult = new Int32Array(CAPACITY_INITIAL);
  lastResult = new Int32Array(CAPACITY_INITIAL);
  /** Records of this session in the result table, whatever their state. */
  results = new Uint32Array(CAPACITY_INITIAL);
  /** 1 while those records are in the index of results (result-table.ts). */
  isIndexed = new Uint8Array(CAPACITY_INITIAL);
  /** Results that are final and not acknowledged. */
  finals = new Uint32Array(CAPACITY_INITIAL);
  /** Every sequence up to here is either in the result table or forgotten (invariant I6). */
  floor = new Float64Array(CAPACITY_INITIAL);
  /** The highest so far: cumulativeAck <= floor. No record has a sequence <= cumulativeAck. */
  cumulativeAck = new Float64Array(CAPACITY_INITIAL);
  /**
   * The highest sequence that ever had a record. Not replicated: it only saves an index lookup for
   * a new sequence.
   */
  highest = new Float64Array(CAPACITY_INITIAL);
  /** 1 if its TTL or an operator ended it. Not replicated, so a snapshot forgets it. */
  wasExpelled = new Uint8Array(CAPACITY_INITIAL);

  readonly deadlines = new DeadlineWheel((slot) => this.number[slot] as number);
  readonly retentions = new DeadlineWheel((slot) => this.number[slot] as number);
  private readonly byId = new HashIndex();

  find(id0: number, id1: number, id2: number, id3: number): number {
    let slot = this.byId.find(id0);
    while (slot !== NONE) {
      const isSame = this.id1[slot] === id1 && this.id2[slot] === id2 && this.id3[slot] === id3;
      if (isSame && this.id0[slot] === id0) return slot;
      slot = this.byId.findNext();
    }
    return NONE;
  }

  /** A slot with its id indexed and its lists empty; the caller sets the rest. */
  create(id0: number, id1: number, id2: number, id3: number): number {
    const slot = this.take();
    this.id0[slot] = id0;
    this.id1[slot] = id1;
    this.id2[slot] = id2;
    this.id3[slot] = id3;
    this.state[slot] = SessionState.Live;
    this.endedAt[slot] = 0;
    this.parts[slot] = 0;
    this.firstLease[slot] = NONE;
    this.lastLease[slot] = NONE;
    this.firstWait[slot] = NONE;
    this.lastWait[slot] = NONE;
    this.firstResult[slot] = NONE;
    this.lastResult[slot] = NONE;
    this.results[slot] = 0;
    this.isIndexed[slot] = 0;
    this.finals[slot] = 0;
    this.floor[slot] = 0;
    this.cumulativeAck[slot] = 0;
    this.highest[slot] = 0;
    this.wasExpelled[slot] = 0;
    this.byId.insert(id0, slot);
    return slot;
  }

  remove(slot: number): void {
    this.byId.remove(this.id0[slot] as number, slot);
    this.deadlines.remove(slot);
    this.retentions.remove(slot);
    const metadata = this.metadata[slot] as number;
    if (metadata !== 0) this.store.release(metadata);
    this.setParts(slot, NO_PARTS);
    this.give(slot);
  }

  protected override relink(from: number, to: number): void {
    this.byId.move(this.id0[to] as number, from, to);
  }

  partsOf(slot: number): Uint8Array {
    const handle = this.parts[slot] as number;
    return handle === 0 ? NO_PARTS : this.store.copyOf(handle);
  }

  /** The caller touches the digest. */
  setParts(slot: number, parts: Uint8Array): void {
    if (this.parts[slot] !== 0) this.store.release(this.parts[slot] as number);
    this.parts[slot] = parts.length === 0 ? 0 : this.store.store(parts, 0, parts.length);
  }

  /** Writes the session's id, or its absence, into the hash of a record that belongs to it. */
  hashIdentity(slot: number, hash: RecordHash): void {
    if (slot === NONE) {
      hash.number(-1);
      return;
    }
    hash.numberAt(this.number, slot);
  }

  /** Cluster time in ms at which the record is forgotten, -1 while it has no such time. */
  retentionOf(slot: number): number {
    return this.retentions.has(slot) ? this.retentions.deadlineOf(slot) : -1;
  }

  override hashRecord(slot: number, hash: RecordHash): void {
    hash.begin(TAG_SESSION);
    hash.word(this.id0[slot] as number);
    hash.word(this.id1[slot] as number);
    hash.word(this.id2[slot] as number);
    hash.word(this.id3[slot] as number);
    hash.word(this.secret0[slot] as number);
    hash.word(this.secret1[slot] as number);
    hash.word(this.secret2[slot] as number);
    hash.word(this.secret3[slot] as number);
    hash.numberAt(this.number, slot);
    hash.wordAt(this.principal, slot);
    hash.word(this.state[slot] as number);
    hash.numberAt(this.ttlMs, slot);
    hash.numberAt(this.renewedAt, slot);
    hash.numberAt(this.deadline, slot);
    hash.numberAt(this.endedAt, slot);
    hash.numberAt(this.floor, slot);
    this.hashBytes(this.metadata[slot] as number, hash);
    if (this.parts[slot] !== 0) this.hashBytes(this.parts[slot] as number, hash);
    if (!this.isHashedWhole) return;
    hash.numberAt(this.cumulativeAck, slot);
    hash.number(this.retentionOf(slot));
  }
}
