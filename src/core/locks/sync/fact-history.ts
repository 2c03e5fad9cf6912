/**
 * The writes that a journal has for one fact, and the questions that a merge asks about them.
 *
 * The writes of one origin form a chain, in which each has seen all that the one before it saw. So
 * whatever a change has seen of a chain is a prefix of it, and no question scans the whole history.
 */
import { assert } from '../../../collections/assert.js';
import { FEATURE_LEVEL_REMOVALS } from '../../../schema/shards/layout.js';
import { type FactValue, fingerprintOf, type Write } from './facts.js';
import { includes, numberOf, type SharedChange, type Vector } from './journal.js';

/** One write of one change. */
export interface Entry {
  readonly change: SharedChange;
  readonly write: Write;
  /** Its place among all writes of the journal, which is the same in every shard. */
  readonly order: number;
  readonly isNarrowing: boolean;
  /** The same write, as other shards made it for the same request. */
  readonly copies: Entry[];
  /** What its request has seen in any shard. It covers `change.seen`. */
  seenByRequest: Vector;
  isDiscarded: boolean;
}

/** A fact that a write needs. With a fingerprint it needs that value, and otherwise any value. */
export type Need = readonly [key: string, fingerprint?: string];

export function satisfies(value: FactValue, [, fingerprint]: Need): boolean {
  return fingerprint === undefined ? value !== null : fingerprintOf(value) === fingerprint;
}

/** Whoever has seen one copy of a write counts as having seen them all. */
function knows(seen: Vector, { change, copies }: Entry): boolean {
  return includes(seen, change) || copies.some((copy) => includes(seen, copy.change));
}

/** A token that was removed because it had expired was valid for all the changes that it made. */
function takesAway({ change, write: [, value] }: Entry, need: Need): boolean {
  return change.isExpiry !== true && (value === null || !satisfies(value, need));
}

/** No write before `next` is a rival of the asking origin's changes up to the number `upTo`. */
interface RivalSearch {
  next: number;
  upTo: number;
}

/** The writes of one origin, in the order in which it made them. */
export class Chain {
  readonly entries: Entry[] = [];
  /** The last write of null that was made when every shard had feature level 12. */
  lastRemoval: Entry | undefined;
  /** For each write, the newest one up to it that is not discarded. */
  private readonly counting: (Entry | undefined)[] = [];
  /** By origin: the last change that asked, and how many of the first writes it knew. */
  private known: Map<string, { number: number; count: number }> | undefined;
  private searches: Map<string, RivalSearch> | undefined;

  add(entry: Entry): void {
    this.entries.push(entry);
    this.counting.push(entry);
    const { change, write } = entry;
    if (write[1] === null && (change.level ?? 0) >= FEATURE_LEVEL_REMOVALS)
      this.lastRemoval = entry;
  }

  /** Writes must be discarded in their order. */
  discard(entry: Entry): void {
    const at = this.entries.lastIndexOf(entry, this.countIn(entry.change.seen) - 1);
    assert(at >= 0, 'merge: a discarded write is in the chain of its origin');
    this.counting[at] = this.counting[at - 1];
  }

  /** How many of the writes the vector includes. Without a vector, all of them. */
  countIn(seen: Vector | null): number {
    let [low, high] = [seen === null ? this.entries.length : 0, this.entries.length];
    while (seen !== null && low < high) {
      const middle = (low + high) >> 1;
      if (includes(seen, (this.entries[middle] as Entry).change)) low = middle + 1;
      else high = middle;
    }
    return low;
  }

  lastCountingIn(seen: Vector | null): Entry | undefined {
    return this.counting[this.countIn(seen) - 1];
  }

  /** The index of the first write of which the change has seen no copy. */
  firstUnknownTo(change: SharedChange): number {
    const { entries } = this;
    let count = this.countIn(change.seen);
    if (count === entries.length) return count;
    this.known ??= new Map();
    const [last, number] = [this.known.get(change.origin), numberOf(change)];
    if (last !== undefined && last.number <= number) count = Math.max(count, last.count);
    while (count < entries.length && knows(change.seen, entries[count] as Entry)) count += 1;
    this.known.set(change.origin, { number, count });
    return count;
  }

  /**
   * True if a write of this chain took away what `entry` needs, and neither knew of the other.
   * Entries must ask in their order, because a search goes on where the last one stopped.
   */
  hasRival(entry: Entry, need: Need): boolean {
    const { change } = entry;
    const first = this.firstUnknownTo(change);
    if (first === this.entries.length) return false;
    const search = this.searchFor(change, need);
    search.next = Math.max(search.next, first);
    for (; search.next < this.entries.length; search.next += 1) {
      const other = this.entries[search.next] as Entry;
      // The rest of the chain has seen the entry too.
      if (knows(other.change.seen, entry)) return false;
      if (knows(change.seen, other) || !takesAway(other, need)) continue;
      if (!knows(other.seenByRequest, entry)) return true;
      search.upTo = Math.min(search.upTo, other.seenByRequest[change.origin] ?? 0);
    }
    return false;
  }

  private searchFor(change: SharedChange, [, fingerprint]: Need): RivalSearch {
    this.searches ??= new Map();
    const name = `${change.origin} ${fingerprint}`;
    const last = this.searches.get(name);
    if (last !== undefined && numberOf(change) <= last.upTo) return last;
    const search = { next: 0, upTo: Number.POSITIVE_INFINITY };
    this.searches.set(name, search);
    return search;
  }
}

/** True if a removal has ended the value, which the entry has written or has found. */
export type EndTest = (entry: Entry, value: FactValue) => boolean;

/** A method that takes `seen` looks only at the writes in that vector, or at all for null. */
export class FactHistory {
  /** One for each origin, in the order of their first writes. */
  readonly chains: Chain[] = [];

  chainOf({ change: { origin } }: Entry): Chain {
    const known = this.chains.find(({ entries }) => entries[0]?.change.origin === origin);
    if (known !== undefined) return known;
    const chain = new Chain();
    this.chains.push(chain);
    return chain;
  }

  /** The writes that count, and that no other such write has seen, in their order. */
  heads(seen: Vector | null): Entry[] {
    const last = this.chains
      .map((chain) => chain.lastCountingIn(seen))
      .filter((entry) => entry !== undefined);
    if (last.length < 2) return last;
    const isSeen = (old: Entry): boolean =>
      last.some((other) => other !== old && includes(other.change.seen, old.change));
    return last.filter((old) => !isSeen(old)).sort((left, right) => left.order - right.order);
  }

  /**
   * The heads that no other request has replaced. Copies make that differ from `heads`:
   *   1. A client revokes a rule at both shards, which record the copies R0 and R1.
   *   2. Before they exchange these, the rule is granted again at main alone, as G.
   *   3. G and R1 are heads, because neither has seen the other. The revocation would win.
   *   4. But G has seen R0, which is the same request as R1. So only G is left.
   */
  newest(seen: Vector | null): Entry[] {
    const heads = this.heads(seen);
    if (heads.length < 2) return heads;
    const replaces = (other: Entry, old: Entry): boolean =>
      other !== old && !old.copies.includes(other) && knows(other.change.seen, old);
    const newest = heads.filter((old) => !heads.some((other) => replaces(other, old)));
    // If two shards took the same two requests in opposite orders, each has replaced the other.
    return newest.length > 0 ? newest : heads;
  }

  /**
   * The value that the writes give the fact; undefined if there are none. If all are discarded, it
   * is the value that the first of them found. A value for which `isEnded` holds cannot win.
   */
  value(seen: Vector | null, isEnded?: EndTest): FactValue | undefined {
    const newest = this.newest(seen);
    if (newest.length > 0) {
      const left = isEnded ? newest.filter((entry) => !isEnded(entry, entry.write[1])) : newest;
      const winner = left.filter((entry) => entry.isNarrowing).at(-1) ?? left.at(-1);
      return winner === undefined ? null : winner.write[1];
    }
    const first = this.chains.find((chain) => chain.countIn(seen) > 0)?.entries[0];
    return first && isEnded?.(first, first.write[2]) ? null : first?.write[2];
  }
}
