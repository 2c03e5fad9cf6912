/**
 * The results of free-form request ids, found by (principal, id). Each is kept for a retention, so
 * there are millions. They are rarely read, and so each is one packed string.
 */
import { assert } from '../../../collections/assert.js';
import type { ByteStore } from '../../../collections/byte-store.js';
import { DeadlineWheel } from '../../../collections/deadline-wheel.js';
import type { RecordHash } from '../../../collections/digest.js';
import { HashIndex, hashBytes } from '../../../collections/hash-index.js';
import { ResultPacker, ResultUnpacker } from './packed-result.js';
import { Field, type ResultSource, ResultState, StoredResult } from './stored-result.js';
import { CAPACITY_INITIAL, NONE, Table } from './table.js';
import { RESULT_UNIT_SHIFT, ROW_BYTES, type Usage } from './usage.js';

/** With this load, the index of the default `freeResultsMax` has 2^22 positions and not 2^23. */
const INDEX_LOAD_MAX = 0.8;

export class FreeResultTable extends Table implements ResultSource {
  /** The byte handle of the packed record. */
  private packed = new Uint32Array(CAPACITY_INITIAL);

  readonly retentions = new DeadlineWheel((slot) => this.ordinalOf(slot));
  /** A reusable record, which a caller fills and passes to `create`. */
  readonly draft: StoredResult;
  private readonly loaded: StoredResult;
  private readonly byKey = new HashIndex(0, INDEX_LOAD_MAX);
  private readonly packer = new ResultPacker();
  private readonly unpacker = new ResultUnpacker();

  /** The seeds keep a client from choosing ids that collide in the index. */
  constructor(
    store: ByteStore,
    hash: RecordHash,
    private readonly seed0: number,
    private readonly seed1: number,
    private readonly usage: Usage,
  ) {
    super(store, hash);
    this.draft = new StoredResult(store);
    this.loaded = new StoredResult(store);
  }

  find(principal: number, bytes: Uint8Array, offset: number, length: number): number {
    const { packer, byKey } = this;
    packer.packKey(principal, bytes, offset, length);
    let slot = byKey.find(this.keyHash(packer.bytes, 0, packer.length));
    while (slot !== NONE && !this.hasPackedKey(slot)) slot = byKey.findNext();
    return slot;
  }

  /** Stores a record whose id is not in the table, and takes over its blob. */
  create(record: StoredResult): number {
    const { packer } = this;
    const slot = this.take();
    const keyBytes = this.pack(slot, record);
    this.byKey.insert(this.keyHash(packer.bytes, 0, keyBytes), slot);
    return slot;
  }

  load(slot: number): StoredResult {
    const { store, loaded, retentions } = this;
    const handle = this.packed[slot]!;
    loaded.numbers[Field.Retention] = retentions.has(slot) ? retentions.deadlineOf(slot) : -1;
    this.unpacker.unpack(store.pageOf(handle), store.offsetOf(handle), loaded);
    return loaded;
  }

  /** Replaces a pending record, which has no blob, by `record` with the same id. */
  finish(slot: number, record: StoredResult): void {
    assert(!this.retentions.has(slot), 'I6: a result becomes final once');
    this.digest.touch(slot);
    const old = this.packed[slot]!;
    this.charge(record.numbers[Field.Principal]!, old, 0, -1);
    this.store.release(old);
    this.pack(slot, record);
  }

  remove(slot: number): void {
    const { numbers } = this.load(slot);
    const [handle, blob] = [this.packed[slot]!, numbers[Field.Blob]!];
    this.byKey.remove(this.keyHashAt(slot), slot);
    this.retentions.remove(slot);
    this.charge(numbers[Field.Principal]!, handle, blob, -1);
    this.store.release(handle);
    if (blob !== 0) this.store.release(blob);
    this.give(slot);
  }

  /** True for a final record whose retention has ended at `now`. */
  isOver(slot: number, now: number): boolean {
    return this.retentions.has(slot) && this.retentions.deadlineOf(slot) <= now;
  }

  override hashRecord(slot: number, hash: RecordHash): void {
    this.load(slot).hashInto(hash, this.isHashedWhole);
  }

  protected override relink(from: number, to: number): void {
    this.byKey.move(this.keyHashAt(to), from, to);
  }

  /** Returns the length of the key, with which `packer.bytes` begins afterwards. */
  private pack(slot: number, record: StoredResult): number {
    const { packer } = this;
    const { numbers } = record;
    const isPending = record.state === ResultState.Pending;
    assert(isPending === (numbers[Field.Retention] === -1), 'I6: a final result has a retention');
    const principal = numbers[Field.Principal]!;
    packer.packKey(principal, record.id, 0, record.idBytes);
    const keyBytes = packer.length;
    packer.packFields(record);
    const handle = this.store.store(packer.bytes, 0, packer.length);
    this.packed[slot] = handle;
    this.charge(principal, handle, numbers[Field.Blob]!, 1);
    if (!isPending) this.retentions.push(slot, numbers[Field.Retention]!);
    return keyBytes;
  }

  /** `sign` is 1 for a record that is added, and -1 for one that goes. */
  private charge(principal: number, handle: number, blob: number, sign: number): void {
    const { store } = this;
    const units = blob === 0 ? 1 : 1 + (store.lengthOf(blob) >> RESULT_UNIT_SHIFT);
    const blobBytes = blob === 0 ? 0 : store.slotBytesOf(blob);
    const bytes = ROW_BYTES.freeResult + store.slotBytesOf(handle) + blobBytes;
    this.usage.addFreeResults(principal, sign * units, sign * bytes);
  }

  /** True if the record has the key that was packed last. */
  private hasPackedKey(slot: number): boolean {
    const { store, packer } = this;
    const handle = this.packed[slot]!;
    const [page, offset] = [store.pageOf(handle), store.offsetOf(handle)];
    // No key is a prefix of another, so a difference comes before the end of either.
    for (let at = 0; at < packer.length; at += 1) {
      if (page[offset + at] !== packer.bytes[at]) return false;
    }
    return true;
  }

  private ordinalOf(slot: number): number {
    const handle = this.packed[slot]!;
    return this.unpacker.ordinal(this.store.pageOf(handle), this.store.offsetOf(handle));
  }

  private keyHashAt(slot: number): number {
    const handle = this.packed[slot]!;
    const page = this.store.pageOf(handle);
    const offset = this.store.offsetOf(handle);
    return this.keyHash(page, offset, this.unpacker.keyBytes(page, offset));
  }

  private keyHash(bytes: Uint8Array, offset: number, length: number): number {
    return hashBytes(bytes, offset, length, this.seed0, this.seed1);
  }
}
