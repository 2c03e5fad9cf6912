/**
 * Finds one sorted page among all locks that are held or waited for. It needs no index, and so
 * costs writes nothing: it scans the table in bounded steps, between which entries may be applied.
 * A lock that changes during the scan is ranked as it was when the scan passed it.
 */

import { NAME_BYTES_MAX } from '../../../limits.js';
import type { IdWords } from '../../../schema/rows/define.js';
import { leaseDeadline } from '../grants/deadlines.js';
import { holdersOf, holderWithToken } from '../grants/holders.js';
import type { MachineState } from '../machine-state.js';
import { NONE } from '../tables/table.js';
import { foldBeyondAscii } from './case-folding.js';
import { idWords } from './inventory.js';
import type { HolderReading, LockReading } from './lock-state.js';
import { PrefixScan, type ScanOrder, TableScan } from './scan-orders.js';

export const LOCK_SORTS = ['name', 'waiters', 'age', 'expiry'] as const;
export type LockSort = (typeof LOCK_SORTS)[number];

/** A position in the order. Equal keys are ordered by name. */
export interface Rank {
  readonly key: number;
  readonly name: Uint8Array;
}

export interface SearchCriteria {
  /** A name must start with one of these. They are disjoint. */
  readonly prefixes: readonly Uint8Array[];
  /** A name must contain this UTF-8 text, in either case of its letters. */
  readonly contains: Uint8Array;
  /** The session that must hold the lock; null for any holder. */
  readonly heldBy: IdWords | null;
  readonly sort: LockSort;
  readonly isDescending: boolean;
  /** The page follows this position, or precedes it if `isBackward`. Null for the first page. */
  readonly cursor: Rank | null;
  readonly isBackward: boolean;
  readonly limit: number;
}

export interface SearchResult {
  readonly page: readonly Rank[];
  /** The number of matching locks, and of those that precede the page. */
  readonly total: number;
  readonly offset: number;
}

/** One unit of work is one slot, or 2^4 bytes of a name that may be compared. */
const WORK_BYTES_BITS = 4;

const LOWER_CASE = Uint8Array.from({ length: 256 }, (_, byte) =>
  byte >= 0x41 && byte <= 0x5a ? byte + 0x20 : byte,
);

/** Knuth-Morris-Pratt, so that no choice of names and pattern takes more than linear time. */
class Substring {
  private readonly pattern: Uint8Array;
  private readonly fallbacks: Uint16Array;
  /** Room for the folded copy of a name. Null for an ASCII pattern, which needs no copy. */
  private readonly folded: Uint8Array | null;

  constructor(text: Uint8Array) {
    this.pattern = text.map((byte) => LOWER_CASE[byte] as number);
    foldBeyondAscii(this.pattern, text.length);
    this.folded = text.some((byte) => byte >= 0x80) ? new Uint8Array(NAME_BYTES_MAX) : null;
    this.fallbacks = new Uint16Array(text.length + 1);
    for (let at = 1, matched = 0; at < text.length; at += 1) {
      matched = this.advance(matched, this.pattern[at] as number);
      this.fallbacks[at + 1] = matched;
    }
  }

  isIn(bytes: Uint8Array, offset: number, length: number): boolean {
    const { folded } = this;
    if (folded === null) return this.isInFolded(bytes, offset, length);
    for (let at = 0; at < length; at += 1) folded[at] = bytes[offset + at] as number;
    foldBeyondAscii(folded, length);
    return this.isInFolded(folded, 0, length);
  }

  private isInFolded(bytes: Uint8Array, offset: number, length: number): boolean {
    const wanted = this.pattern.length;
    const first = this.pattern[0];
    let matched = 0;
    for (let at = offset; matched < wanted && at < offset + length; at += 1) {
      const byte = LOWER_CASE[bytes[at] as number] as number;
      if (matched > 0 || byte === first) matched = this.advance(matched, byte);
    }
    return matched === wanted;
  }

  private advance(matched: number, byte: number): number {
    const { pattern, fallbacks } = this;
    while (matched > 0 && pattern[matched] !== byte) matched = fallbacks[matched] as number;
    return pattern[matched] === byte ? matched + 1 : 0;
  }
}

export class LockSearch {
  /** The nearest locks beyond the cursor, in the direction of the search. */
  private readonly nearest: Rank[] = [];
  private total = 0;
  /** Matching locks that are not beyond the cursor. */
  private passed = 0;
  private isComplete = false;
  private readonly order: ScanOrder;
  private readonly keySign: number;
  private readonly nameSign: number;
  private readonly substring: Substring;
  private readonly isNameFiltered: boolean;

  constructor(
    private readonly state: MachineState,
    private readonly criteria: SearchCriteria,
  ) {
    const { sort, isDescending, isBackward, prefixes, contains } = criteria;
    const isWhole = prefixes[0]?.length === 0;
    this.order = isWhole ? new TableScan(state) : new PrefixScan(state, prefixes);
    const direction = isBackward ? -1 : 1;
    this.keySign = isDescending ? -direction : direction;
    this.nameSign = sort === 'name' ? this.keySign : direction;
    this.substring = new Substring(contains);
    this.isNameFiltered = contains.length > 0 || !isWhole;
  }

  /** Null until the scan is complete. */
  get result(): SearchResult | null {
    const { nearest, total, passed } = this;
    if (!this.isComplete) return null;
    if (!this.criteria.isBackward) return { page: nearest, total, offset: passed };
    return { page: [...nearest].reverse(), total, offset: total - passed - nearest.length };
  }

  /** Continues the scan until it has done `workMax` units of work. Returns the work done. */
  step(workMax: number): number {
    const { locks } = this.state;
    let work = 0;
    while (!this.isComplete && work < workMax) {
      const slot = this.order.next();
      if (slot === NONE) this.isComplete = true;
      else work += locks.isLive(slot) ? this.visit(slot) : 1;
    }
    return work;
  }

  /** Returns the work done. */
  private visit(slot: number): number {
    const { locks, store } = this.state;
    const { cursor, limit, heldBy, prefixes } = this.criteria;
    if (locks.isIdleAt(slot)) return 1;
    const holdersWork = heldBy === null ? 0 : (locks.shares[slot] as number);
    if (heldBy !== null && !this.isHeldBy(slot, heldBy)) return 1 + holdersWork;
    const row = locks.holder[slot] as number;
    const lease = row === NONE ? NONE : this.state.leases.primaryOf(row);
    const name = locks.name[slot] as number;
    const length = store.lengthOf(name);
    const work = (1 + (length >> WORK_BYTES_BITS)) * prefixes.length + holdersWork;
    if (this.isNameFiltered && !this.isNamed(name, length)) return work;
    this.total += 1;
    const key = this.keyOf(slot, lease);
    if (cursor !== null && this.compare(key, name, cursor) <= 0) {
      this.passed += 1;
      return work;
    }
    const last = this.nearest[limit - 1];
    if (last !== undefined && this.compare(key, name, last) >= 0) return work;
    this.keep(key, name);
    return work + limit;
  }

  private isHeldBy(lock: number, id: IdWords): boolean {
    const { leases, sessions } = this.state;
    const session = sessions.find(id[0], id[1], id[2], id[3]);
    if (session === NONE) return false;
    for (const lease of holdersOf(this.state, lock)) {
      if (leases.session[lease] === session) return true;
    }
    return false;
  }

  private isNamed(name: number, length: number): boolean {
    const { store } = this.state;
    const { prefixes } = this.criteria;
    const page = store.pageOf(name);
    const offset = store.offsetOf(name);
    for (let each = 0; each < prefixes.length; each += 1) {
      const prefix = prefixes[each] as Uint8Array;
      if (prefix.length > length) continue;
      let at = 0;
      while (at < prefix.length && page[offset + at] === prefix[at]) at += 1;
      if (at === prefix.length) return this.substring.isIn(page, offset, length);
    }
    return false;
  }

  /** A lock without a holder is the youngest, and the first to expire. */
  private keyOf(slot: number, lease: number): number {
    const { state } = this;
    switch (this.criteria.sort) {
      case 'waiters':
        return state.locks.waiters[slot] as number;
      case 'age':
        if (lease === NONE) return -Number.MAX_SAFE_INTEGER;
        return 0 - (state.leases.grantedAt[lease] as number);
      case 'expiry':
        return lease === NONE ? 0 : leaseDeadline(state, lease);
      default:
        return 0;
    }
  }

  /** Positive if the lock is beyond `rank` in the direction of the search. */
  private compare(key: number, name: number, rank: Rank): number {
    if (key !== rank.key) return key > rank.key ? this.keySign : -this.keySign;
    return this.nameSign * this.state.store.compareTo(name, rank.name, 0, rank.name.length);
  }

  private keep(key: number, name: number): void {
    const { nearest, state, criteria } = this;
    let low = 0;
    let high = nearest.length;
    while (low < high) {
      const middle = (low + high) >>> 1;
      if (this.compare(key, name, nearest[middle] as Rank) < 0) high = middle;
      else low = middle + 1;
    }
    nearest.splice(low, 0, { key, name: state.store.copyOf(name) });
    if (nearest.length > criteria.limit) nearest.pop();
  }
}

/** The sessions of a lock's holder, waiters and further holders; null where there is none. */
export function sessionsOf(state: MachineState, lock: LockReading): (IdWords | null)[] {
  const { locks, leases, waits } = state;
  const slot = locks.find(lock.name, 0, lock.name.length);
  const ofHolder = ({ token }: HolderReading): number =>
    leases.session[holderWithToken(state, slot, token)] as number;
  const slots = [
    lock.holder === null ? NONE : ofHolder(lock.holder),
    ...lock.queue.map(({ place }) => waits.session[waits.findPlace(place)] as number),
    ...(lock.use?.holders.slice(1) ?? []).map(ofHolder),
  ];
  return slots.map((slot) => (slot === NONE ? null : idWords(state, slot)));
}
