/**
 * One record per owner that has a lease or a wait, with the ends of its two lists. It is derived
 * from those tables, and is in no snapshot.
 */
import type { ByteStore } from '../../../collections/byte-store.js';
import type { RecordHash } from '../../../collections/digest.js';
import { HashIndex, hashBytes, hashPair } from '../../../collections/hash-index.js';
import { CAPACITY_INITIAL, NONE, Table } from './table.js';

const TAG_OWNER = 16;

export class OwnerTable extends Table {
  name = new Uint32Array(CAPACITY_INITIAL);
  principal = new Uint32Array(CAPACITY_INITIAL);
  /** Lists (slot-list.ts) of leases by token, and of waits by place. */
  firstLease = new Int32Array(CAPACITY_INITIAL);
  lastLease = new Int32Array(CAPACITY_INITIAL);
  firstWait = new Int32Array(CAPACITY_INITIAL);
  lastWait = new Int32Array(CAPACITY_INITIAL);
  private readonly byName = new HashIndex();

  /** The seeds keep a client from choosing names that collide in the index. */
  constructor(
    store: ByteStore,
    hash: RecordHash,
    private readonly seed0: number,
    private readonly seed1: number,
  ) {
    super(store, hash);
  }

  find(principal: number, name: Uint8Array): number {
    let slot = this.byName.find(this.keyOf(principal, name));
    while (slot !== NONE) {
      const isSame = this.store.equals(this.name[slot] as number, name, 0, name.length);
      if (isSame && this.principal[slot] === principal) return slot;
      slot = this.byName.findNext();
    }
    return NONE;
  }

  /** The caller adds a lease or a wait to the record. */
  findOrCreate(principal: number, name: Uint8Array): number {
    const known = this.find(principal, name);
    if (known !== NONE) return known;
    const slot = this.take();
    this.name[slot] = this.store.store(name, 0, name.length);
    this.principal[slot] = principal;
    this.byName.insert(this.keyOf(principal, name), slot);
    return slot;
  }

  removeIfUnused(slot: number): void {
    if (this.firstLease[slot] !== 0 || this.firstWait[slot] !== 0) return;
    this.byName.remove(this.keyOf(this.principal[slot] as number, this.nameOf(slot)), slot);
    this.store.release(this.name[slot] as number);
    this.give(slot);
  }

  protected override relink(from: number, to: number): void {
    this.byName.move(this.keyOf(this.principal[to] as number, this.nameOf(to)), from, to);
  }

  nameOf(slot: number): Uint8Array {
    return this.store.copyOf(this.name[slot] as number);
  }

  private keyOf(principal: number, name: Uint8Array): number {
    return hashPair(hashBytes(name, 0, name.length, this.seed0, this.seed1), principal);
  }

  override hashRecord(slot: number, hash: RecordHash): void {
    hash.begin(TAG_OWNER);
    hash.wordAt(this.principal, slot);
    this.hashBytes(this.name[slot] as number, hash);
  }
}
