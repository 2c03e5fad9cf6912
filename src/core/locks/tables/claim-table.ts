/**
 * What leases and waits have in common: a lock, a principal and perhaps options. A set has one row
 * for each name. The first, its primary, holds everything else; a set entry only stands in its
 * lock's list. The columns of options are 0 for an ordinary row, which never writes them.
 */

import type { ByteStore } from '../../../collections/byte-store.js';
import type { RecordHash } from '../../../collections/digest.js';
import { appendSlot, linkAt, relinkSlot, removeSlot } from '../../../collections/slot-list.js';
import { FEATURE_LEVEL_PRIMITIVES } from '../../../schema/primitives.js';
import type { ColumnKey, LeaseOptions, OptionColumn } from '../../../schema/rows/lease-options.js';
import { DEFAULT_OPTIONS, OPTION_COLUMNS, setOption } from '../../../schema/rows/lease-options.js';
import type { LockTable } from './lock-table.js';
import type { OwnerTable } from './owner-table.js';
import type { SessionTable } from './session-table.js';
import { CAPACITY_INITIAL, NONE, Table } from './table.js';

const TAG_SET_ENTRY = 17;

export const ClaimFlag = { Options: 1, SetEntry: 2, AsksYield: 4, BestEffort: 8 } as const;

/** A table that has a column for each of OPTION_COLUMNS, such as `permits` and `holdMsMax`. */
const TableWithOptions = Table as abstract new (
  store: ByteStore,
  hash: RecordHash,
) => Table & Record<ColumnKey, Uint32Array>;

export abstract class ClaimTable extends TableWithOptions {
  lock = new Int32Array(CAPACITY_INITIAL);
  /** Session slot, or NONE. */
  session = new Int32Array(CAPACITY_INITIAL);
  principal = new Uint32Array(CAPACITY_INITIAL);
  /** Bits of ClaimFlag; 0 for an ordinary exclusive claim on one lock. */
  flags = new Uint8Array(CAPACITY_INITIAL);
  mode = new Uint8Array(CAPACITY_INITIAL);
  /** What the row has added to its principal's `claimBytes`. It is derived, like that sum. */
  charged = new Uint32Array(CAPACITY_INITIAL);
  /** Links as in slot-list.ts. */
  private owner = new Int32Array(CAPACITY_INITIAL);
  private previousOfOwner = new Int32Array(CAPACITY_INITIAL);
  nextOfOwner = new Int32Array(CAPACITY_INITIAL);
  private primary = new Int32Array(CAPACITY_INITIAL);
  private nextSetEntry = new Int32Array(CAPACITY_INITIAL);

  /** Rows with options, and rows that are set entries. */
  optionsCount = 0;
  setEntryCount = 0;
  /** Set once by the machine. */
  locks!: LockTable;
  sessions!: SessionTable;
  owners!: OwnerTable;

  constructor(store: ByteStore, hash: RecordHash) {
    super(store, hash);
    for (const { key } of OPTION_COLUMNS) {
      const value = new Uint32Array(CAPACITY_INITIAL);
      // Unlike assignment, this keeps V8's fast object layout.
      Object.defineProperty(this, key, { value, writable: true, enumerable: true });
    }
  }

  abstract metadata: Uint32Array;

  /** The columns of the owner table with the first and last row of this table. */
  protected abstract ownerEnds(): readonly [Int32Array, Int32Array];

  isSetEntry(slot: number): boolean {
    return this.flags[slot] === ClaimFlag.SetEntry;
  }

  primaryOf(slot: number): number {
    return this.isSetEntry(slot) ? (this.primary[slot] as number) : slot;
  }

  isSet(primary: number): boolean {
    return this.nextSetEntry[primary] !== 0;
  }

  /** The row of the set's next name, or NONE. */
  nextRowOf(row: number): number {
    return linkAt(this.nextSetEntry, row);
  }

  /** The primary and its set entries, in the order of the names. */
  rowsOf(primary: number): number[] {
    const rows: number[] = [];
    for (let row = primary; row !== NONE; row = linkAt(this.nextSetEntry, row)) rows.push(row);
    return rows;
  }

  locksOf(primary: number): number[] {
    return this.rowsOf(primary).map((row) => this.lock[row] as number);
  }

  /** The slot of the owner, or NONE. */
  ownerOf(primary: number): number {
    return linkAt(this.owner, primary);
  }

  /** Null for an ordinary row. */
  optionsOf(primary: number): LeaseOptions | null {
    const flags = this.flags[primary] as number;
    if (flags === 0) return null;
    const owner = this.ownerOf(primary);
    const options = { ...DEFAULT_OPTIONS };
    options.mode = this.mode[primary] as number;
    if (this.isSet(primary)) options.setSize = this.rowsOf(primary).length;
    if (owner !== NONE) options.owner = this.owners.nameOf(owner);
    options.asksYield = (flags & ClaimFlag.AsksYield) !== 0;
    options.isBestEffort = (flags & ClaimFlag.BestEffort) !== 0;
    for (const column of OPTION_COLUMNS) {
      setOption(options, column, this[column.key][primary] as number);
    }
    return options;
  }

  /** Gives options to an ordinary row that has its principal, and a set entry per further lock. */
  setOptions(primary: number, options: LeaseOptions, locks: readonly number[]): void {
    this.writeOptions(primary, options);
    this.optionsCount += 1;
    if (options.owner !== null) {
      const owner = this.owners.findOrCreate(this.principal[primary] as number, options.owner);
      this.owner[primary] = owner + 1;
      appendSlot(...this.ownerEnds(), owner, this.previousOfOwner, this.nextOfOwner, primary);
    }
    let last = primary;
    for (const lock of locks.slice(1)) {
      const setEntry = this.take();
      this.flags[setEntry] = ClaimFlag.SetEntry;
      this.lock[setEntry] = lock;
      this.primary[setEntry] = primary;
      this.nextSetEntry[last] = setEntry + 1;
      this.setEntryCount += 1;
      last = setEntry;
    }
  }

  /** Makes the row ordinary, and frees its set entries. They must be in no lock's list. */
  clearOptions(primary: number): void {
    const owner = this.ownerOf(primary);
    if (owner !== NONE) {
      removeSlot(...this.ownerEnds(), owner, this.previousOfOwner, this.nextOfOwner, primary);
      this.owner[primary] = 0;
      this.owners.removeIfUnused(owner);
    }
    for (const row of this.rowsOf(primary)) {
      this.nextSetEntry[row] = 0;
      this.flags[row] = 0;
      if (row === primary) continue;
      this.setEntryCount -= 1;
      this.give(row);
    }
    this.mode[primary] = 0;
    for (const { key } of OPTION_COLUMNS) this[key][primary] = 0;
    this.optionsCount -= 1;
  }

  /** For a row whose owner has moved to the slot `owner`. */
  setOwner(primary: number, owner: number): void {
    this.owner[primary] = owner + 1;
  }

  protected override relink(from: number, to: number): void {
    if (this.flags[to] === 0) return;
    if (this.isSetEntry(to)) {
      let before = this.primaryOf(to);
      while (this.nextRowOf(before) !== from) before = this.nextRowOf(before);
      this.nextSetEntry[before] = to + 1;
      return;
    }
    for (const row of this.rowsOf(to).slice(1)) this.primary[row] = to;
    const owner = this.ownerOf(to);
    if (owner === NONE) return;
    relinkSlot(...this.ownerEnds(), owner, this.previousOfOwner, this.nextOfOwner, to, 1);
  }

  private writeOptions(slot: number, options: LeaseOptions): void {
    const asks = options.asksYield ? ClaimFlag.AsksYield : 0;
    this.flags[slot] = ClaimFlag.Options | asks | (options.isBestEffort ? ClaimFlag.BestEffort : 0);
    this.mode[slot] = options.mode;
    for (const { key } of OPTION_COLUMNS) this[key][slot] = Number(options[key]);
  }

  override columnsNotInSnapshot(): unknown[] {
    const links = [this.previousOfOwner, this.nextOfOwner, this.primary, this.charged];
    if (this.optionsCount > 0) return links;
    const options = OPTION_COLUMNS.map(({ key }) => this[key]);
    return [...links, ...options, this.mode, this.owner, this.nextSetEntry];
  }

  protected abstract hashClaim(slot: number, hash: RecordHash): void;

  /** An ordinary row hashes as it did before there were options. A primary covers its set. */
  override hashRecord(slot: number, hash: RecordHash): void {
    if (this.isSetEntry(slot)) {
      hash.begin(TAG_SET_ENTRY);
      return;
    }
    this.hashClaim(slot, hash);
    if (this.flags[slot] === 0) return;
    hash.words(this.flags[slot] as number, this.mode[slot] as number);
    for (let at = 0; at < OPTION_COLUMNS.length; at += 1) {
      const { key, level } = OPTION_COLUMNS[at] as OptionColumn;
      const column = this[key];
      if (level === FEATURE_LEVEL_PRIMITIVES) hash.wordAt(column, slot);
      // A row that does not use a later option must hash as it does in versions without it.
      else if (column[slot] !== 0) hash.words(at, column[slot] as number);
    }
    const owner = this.ownerOf(slot);
    this.hashBytes(owner === NONE ? 0 : (this.owners.name[owner] as number), hash);
    for (const lock of this.locksOf(slot)) this.hashBytes(this.locks.name[lock] as number, hash);
  }
}
