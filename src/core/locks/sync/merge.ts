/**
 * Computes the facts from a journal. The result depends only on the set of changes, so shards that
 * have the same changes agree, in whatever order those arrived.
 *
 * A write that narrows access always counts. Any other write is discarded if a fact that authorised
 * it, or that it refers to, was taken away concurrently or was itself discarded.
 */
import {
  type Facts,
  type FactValue,
  fingerprintOf,
  isNarrowing,
  isSameValue,
  parentsOf,
  type Write,
} from './facts.js';
import { includes, type SharedChange } from './journal.js';

export interface Merged {
  /** The value of every fact that the journal has a write for. */
  readonly facts: Facts;
  /** The keys of the writes that were discarded, and of those that lost to a concurrent write. */
  readonly discarded: ReadonlyMap<SharedChange, readonly string[]>;
  readonly overridden: ReadonlyMap<SharedChange, readonly string[]>;
}

interface Entry {
  readonly change: SharedChange;
  readonly write: Write;
  readonly isNarrowing: boolean;
  /** The changes with which other shards made the same write for the same request. */
  readonly copies: SharedChange[];
  isDiscarded: boolean;
}

function areConcurrent(left: SharedChange, right: SharedChange): boolean {
  return !includes(left.seen, right) && !includes(right.seen, left);
}

/** True if both changes stem from one request, which a client sent to the shards of both. */
export function isCopy(left: SharedChange, right: SharedChange): boolean {
  return left.request === right.request && areConcurrent(left, right);
}

/** A change that has seen one copy of a write counts as having seen them all. */
function knows({ seen }: SharedChange, { change, copies }: Entry): boolean {
  return includes(seen, change) || copies.some((copy) => includes(seen, copy));
}

function append<Key, Item>(lists: Map<Key, Item[]>, key: Key, item: Item): void {
  const list = lists.get(key);
  if (list === undefined) lists.set(key, [item]);
  else list.push(item);
}

function entriesOf(ordered: readonly SharedChange[]): Entry[] {
  const byRequest = new Map<string, Entry[]>();
  return ordered.flatMap((change) =>
    change.writes.map((write) => {
      const entry: Entry = {
        change,
        write,
        isNarrowing: isNarrowing(write),
        copies: [],
        isDiscarded: false,
      };
      const name = `${change.request} ${write[0]}`;
      for (const other of byRequest.get(name) ?? []) {
        if (!isCopy(change, other.change) || !isSameValue(write[1], other.write[1])) continue;
        entry.copies.push(other.change);
        other.copies.push(change);
      }
      append(byRequest, name, entry);
      return entry;
    }),
  );
}

/** Of the writes of one fact, those that count and that no other has replaced, in their order. */
function newestOf(entries: readonly Entry[]): Entry[] {
  const lastByOrigin = new Map<string, Entry>();
  for (const entry of entries) {
    if (entry.isDiscarded) continue;
    lastByOrigin.delete(entry.change.origin);
    lastByOrigin.set(entry.change.origin, entry);
  }
  const last = [...lastByOrigin.values()];
  const unseen = last.filter((old) =>
    last.every((other) => other === old || !includes(other.change.seen, old.change)),
  );
  const unknown = unseen.filter((old) =>
    unseen.every(
      (other) => old.copies.includes(other.change) || other === old || !knows(other.change, old),
    ),
  );
  // Two shards may have taken the same two requests in opposite orders.
  return unknown.length > 0 ? unknown : unseen;
}

function resolve(entries: readonly Entry[]): FactValue {
  const newest = newestOf(entries);
  const winner = newest.filter((entry) => entry.isNarrowing).at(-1) ?? newest.at(-1);
  return winner === undefined ? (entries[0] as Entry).write[2] : winner.write[1];
}

/** True if the fact was there for this write, and nobody took it away or replaced it unawares. */
function holdsFor(entry: Entry, history: readonly Entry[] = [], fingerprint?: string): boolean {
  const takesAway = ({ write: [, value], change }: Entry): boolean =>
    change.isExpiry !== true &&
    (value === null || (fingerprint !== undefined && fingerprintOf(value) !== fingerprint));
  const isRival = (other: Entry): boolean =>
    !knows(entry.change, other) && !knows(other.change, entry) && takesAway(other);
  if (history.some(isRival)) return false;
  const seen = history.filter(({ change }) => {
    const isOwn = change === entry.change;
    return isOwn ? fingerprint === undefined : includes(entry.change.seen, change);
  });
  if (seen.length === 0) return true;
  const value = resolve(seen);
  return fingerprint === undefined ? value !== null : fingerprintOf(value) === fingerprint;
}

/** `ordered` is a journal in the order of `inOrder`. */
export function merge(ordered: readonly SharedChange[]): Merged {
  const entries = entriesOf(ordered);
  const byKey = new Map<string, Entry[]>();
  for (const entry of entries) append(byKey, entry.write[0], entry);
  const discarded = new Map<SharedChange, string[]>();
  for (const entry of entries) {
    const { change, write } = entry;
    const isAuthorised =
      entry.isNarrowing ||
      Object.entries(change.authority).every(([key, its]) => holdsFor(entry, byKey.get(key), its));
    const hasParents = parentsOf(write).every((key) => holdsFor(entry, byKey.get(key)));
    entry.isDiscarded = !isAuthorised || !hasParents;
    if (entry.isDiscarded) append(discarded, change, write[0]);
  }
  const facts: Facts = new Map();
  const overridden = new Map<SharedChange, string[]>();
  for (const [key, history] of byKey) {
    const value = resolve(history);
    facts.set(key, value);
    for (const { change, write } of history.length > 1 ? newestOf(history) : []) {
      if (!isSameValue(write[1], value)) append(overridden, change, key);
    }
  }
  return { facts, discarded, overridden };
}
