/**
 * One record per lock name, indexed by hash and in byte order. A lock without holder, delay or
 * waiter is idle; it is kept for its last revision until idleLocksMax is exceeded.
 */
import type { ByteStore } from '../../../collections/byte-store.js';
import type { RecordHash } from '../../../collections/digest.js';
import { HashIndex, hashBytes } from '../../../collections/hash-index.js';
import { NameOrder } from '../../../collections/name-order.js';
import type { ValueCounts } from '../../../collections/value-counts.js';
import { CAPACITY_INITIAL, NONE, Table } from './table.js';

const TAG_LOCK = 1;

export class LockTable extends Table {
  name = new Uint32Array(CAPACITY_INITIAL);
  /** The lease row of the oldest holder, or NONE. */
  holder = new Int32Array(CAPACITY_INITIAL);
  /**
   * The ends of the queue as wait slots + 1, and its length. They are 0 in a free row, so that a
   * lock without waiters never writes them: a page that is never written takes no memory.
   */
  private queueHead = new Int32Array(CAPACITY_INITIAL);
  private queueTail = new Int32Array(CAPACITY_INITIAL);
  waiters = new Uint32Array(CAPACITY_INITIAL);
  // The columns below are 0 unless a lease or wait of the lock has options.
  /** Lists (slot-list.ts) of the holders with options, and of the delays. */
  firstShare = new Int32Array(CAPACITY_INITIAL);
  lastShare = new Int32Array(CAPACITY_INITIAL);
  firstDelay = new Int32Array(CAPACITY_INITIAL);
  lastDelay = new Int32Array(CAPACITY_INITIAL);
  /** The number of holders with options. */
  shares = new Uint32Array(CAPACITY_INITIAL);
  /** The least capacity of a semaphore's holders and delays, and their permits. */
  capacity = new Uint32Array(CAPACITY_INITIAL);
  permitsTaken = new Uint32Array(CAPACITY_INITIAL);
  /** `permitsTaken` by stated capacity, for each semaphore whose users state different ones. */
  readonly capacities = new Map<number, ValueCounts>();
  /** Waiters that ask the holders to yield. */
  yieldRequests = new Uint32Array(CAPACITY_INITIAL);
  /**
   * 1 if the queue may have a set, or a waiter whose owner has another wait. It is not replicated:
   * it only lets the deadlock search finish early.
   */
  hasBranches = new Uint8Array(CAPACITY_INITIAL);
  /** Revision of the last grant or end. */
  lastRevision = new Float64Array(CAPACITY_INITIAL);
  private previousIdle = new Int32Array(CAPACITY_INITIAL);
  private nextIdle = new Int32Array(CAPACITY_INITIAL);
  private isIdle = new Uint8Array(CAPACITY_INITIAL);

  oldestIdle = NONE;
  private newestIdle = NONE;
  idleCount = 0;
  /** What the names of the idle locks take in the store. */
  idleNameBytes = 0;

  readonly order: NameOrder;
  /** False in a copy that is restored only for its digest. Set it before the first lock. */
  isOrdered = true;
  private readonly byName = new HashIndex();

  /** The seeds keep a client from choosing names that collide in the index. */
  constructor(
    store: ByteStore,
    hash: RecordHash,
    private readonly seed0: number,
    private readonly seed1: number,
  ) {
    super(store, hash);
    this.order = new NameOrder(store);
  }

  /** Slot of the lock with this name, or NONE. */
  find(bytes: Uint8Array, offset: number, length: number): number {
    return this.findHashed(this.hashOf(bytes, offset, length), bytes, offset, length);
  }

  hashOf(bytes: Uint8Array, offset: number, length: number): number {
    return hashBytes(bytes, offset, length, this.seed0, this.seed1);
  }

  /** Loads the index entries of the first `count` hashes into the CPU cache. */
  prefetch(hashes: Int32Array, count: number): void {
    this.byName.prefetch(hashes, count);
  }

  /** Like `find`, with the result of `hashOf`. */
  findHashed(hash: number, bytes: Uint8Array, offset: number, length: number): number {
    let slot = this.byName.find(hash);
    while (slot !== NONE) {
      if (this.store.equals(this.name[slot] as number, bytes, offset, length)) return slot;
      slot = this.byName.findNext();
    }
    return NONE;
  }

  /** A new lock, not yet idle: its caller grants it or queues on it in the same command. */
  create(bytes: Uint8Array, offset: number, length: number): number {
    const slot = this.take();
    const hash = this.hashOf(bytes, offset, length);
    const handle = this.store.store(bytes, offset, length);
    this.name[slot] = handle;
    this.holder[slot] = NONE;
    this.lastRevision[slot] = 0;
    this.byName.insert(hash, slot);
    if (this.isOrdered) this.order.insert(handle, slot);
    return slot;
  }

  /** The lock must have no waiters. */
  remove(slot: number): void {
    const name = this.name[slot] as number;
    this.leaveIdle(slot);
    this.byName.remove(this.keyOf(name), slot);
    this.order.remove(name);
    this.store.release(name);
    this.give(slot);
  }

  private keyOf(name: number): number {
    const { store, seed0, seed1 } = this;
    return hashBytes(store.pageOf(name), store.offsetOf(name), store.lengthOf(name), seed0, seed1);
  }

  protected override relink(from: number, to: number): void {
    const name = this.name[to] as number;
    this.byName.move(this.keyOf(name), from, to);
    this.order.setSlot(name, to);
    const capacities = this.capacities.get(from);
    this.capacities.delete(from);
    if (capacities !== undefined) this.capacities.set(to, capacities);
    if (this.isIdle[to] === 0) return;
    const [previous, next] = [this.previousIdle[to] as number, this.nextIdle[to] as number];
    if (previous === NONE) this.oldestIdle = to;
    else this.nextIdle[previous] = to;
    if (next === NONE) this.newestIdle = to;
    else this.previousIdle[next] = to;
  }

  /** The columns with the first and the last row of a lock's delays, or of its holders. */
  endsOf(isDelay: boolean): readonly [Int32Array, Int32Array] {
    return isDelay ? [this.firstDelay, this.lastDelay] : [this.firstShare, this.lastShare];
  }

  /** The slot of the first waiter, or NONE. */
  firstWait(slot: number): number {
    return (this.queueHead[slot] as number) - 1;
  }

  /** The slot of the last waiter, or NONE. */
  lastWait(slot: number): number {
    return (this.queueTail[slot] as number) - 1;
  }

  setFirstWait(slot: number, wait: number): void {
    this.queueHead[slot] = wait + 1;
  }

  setLastWait(slot: number, wait: number): void {
    this.queueTail[slot] = wait + 1;
  }

  /** Appends the lock to the idle list. */
  becomeIdle(slot: number): void {
    this.isIdle[slot] = 1;
    this.previousIdle[slot] = this.newestIdle;
    this.nextIdle[slot] = NONE;
    if (this.newestIdle === NONE) this.oldestIdle = slot;
    else this.nextIdle[this.newestIdle] = slot;
    this.newestIdle = slot;
    this.idleCount += 1;
    this.idleNameBytes += this.store.slotBytesOf(this.name[slot] as number);
  }

  /** The next newer idle lock, or NONE. */
  nextIdleOf(slot: number): number {
    return this.nextIdle[slot] as number;
  }

  isIdleAt(slot: number): boolean {
    return this.isIdle[slot] !== 0;
  }

  leaveIdle(slot: number): void {
    if (this.isIdle[slot] === 0) return;
    const previous = this.previousIdle[slot] as number;
    const next = this.nextIdle[slot] as number;
    if (previous === NONE) this.oldestIdle = next;
    else this.nextIdle[previous] = next;
    if (next === NONE) this.newestIdle = previous;
    else this.previousIdle[next] = previous;
    this.isIdle[slot] = 0;
    this.idleCount -= 1;
    this.idleNameBytes -= this.store.slotBytesOf(this.name[slot] as number);
  }

  override columnsNotInSnapshot(): unknown[] {
    const lists = [this.firstShare, this.lastShare, this.firstDelay, this.lastDelay];
    const counts = [this.shares, this.capacity, this.permitsTaken, this.yieldRequests];
    return [...lists, ...counts, this.hasBranches];
  }

  override hashRecord(slot: number, hash: RecordHash): void {
    hash.begin(TAG_LOCK);
    this.hashBytes(this.name[slot] as number, hash);
    hash.numberAt(this.lastRevision, slot);
  }
}
