/**
 * Computes the facts from a journal.
 *
 * Invariants:
 * - The result depends only on the set of changes, so shards that have the same changes agree, in
 *   whatever order those arrived.
 * - A write that narrows access is never discarded.
 * - Any other write counts only if each fact that authorised it, or that it refers to, holds for it
 *   (`holdsFor`).
 * - From feature level 12, no fact keeps a value that refers to a removed record (removals.ts).
 *
 * Two changes are concurrent if neither had seen the other:
 * - Of concurrent writes of one fact, one that narrows access wins, and otherwise the last in the
 *   journal's order. Concurrent changes that each allow only one kind of login thus leave none.
 * - A merge may exceed a bound that each shard kept, such as a principal's tokens. Only a role's
 *   size is never exceeded: the rule that does not fit shows as a difference.
 * - The copies of one request count as one change. A copy that found nothing to change is no copy.
 * - A shard that has only the copy of a revocation that had not seen a write discards that write
 *   until the other copy arrives. A principal that the write created loses its leases there.
 *
 * Each write is visited a fixed number of times, and the caller may pause between two visits.
 */
import { assert } from '../../../collections/assert.js';
import { FEATURE_LEVEL_SYNC_V2 } from '../../../schema/shards/layout.js';
import { finish, type Steps } from '../jobs.js';
import { type EndTest, type Entry, FactHistory, type Need, satisfies } from './fact-history.js';
import { type Facts, isNarrowing, isSameValue, parentsOf, type Write } from './facts.js';
import { isCopy, type SharedChange, seenBefore, union, type Vector } from './journal.js';
import { type RemovalFinder, removalFinder } from './removals.js';

export interface Merged {
  /** The value of every fact that the journal has a write for. */
  readonly facts: Facts;
  /** The keys of the writes that were discarded, and of those that lost to a concurrent write. */
  readonly discarded: ReadonlyMap<SharedChange, readonly string[]>;
  readonly overridden: ReadonlyMap<SharedChange, readonly string[]>;
  /** Every write in its order, and the same by the key of its fact. */
  readonly entries: readonly Entry[];
  readonly histories: ReadonlyMap<string, FactHistory>;
  /** The changes that other shards made for the same request. They may write other facts. */
  readonly copies: ReadonlyMap<SharedChange, readonly SharedChange[]>;
  readonly removalsOf: RemovalFinder;
}

export function append<Key, Item>(lists: Map<Key, Item[]>, key: Key, item: Item): void {
  const list = lists.get(key);
  if (list === undefined) lists.set(key, [item]);
  else list.push(item);
}

function newEntry(change: SharedChange, write: Write, order: number): Entry {
  return {
    change,
    write,
    order,
    isNarrowing: isNarrowing(write),
    copies: [],
    seenByRequest: change.seen,
    isDiscarded: false,
  };
}

/** A change with its writes. */
type Made = readonly [change: SharedChange, entries: readonly Entry[]];

/**
 * Tells the writes of a change about one of its copies.
 *
 * Shards reach a feature level one after another, and must merge alike meanwhile. So a copy shares
 * what it has seen only if every shard had the level when it was made.
 */
function addCopy([, entries]: Made, [copy, others]: Made, level: number): void {
  const isSharing = Math.min(level, copy.level ?? 0) >= FEATURE_LEVEL_SYNC_V2;
  const seenByRequest = union(entries[0]?.seenByRequest ?? {}, isSharing ? copy.seen : {});
  const byKey = new Map(others.map((other) => [other.write[0], other]));
  for (const entry of entries) {
    const other = byKey.get(entry.write[0]);
    if (other && isSameValue(entry.write[1], other.write[1])) entry.copies.push(other);
    entry.seenByRequest = seenByRequest;
  }
}

function* entriesOf(
  ordered: readonly SharedChange[],
  level: number,
): Steps<Pick<Merged, 'entries' | 'copies'>> {
  const entries: Entry[] = [];
  const copies = new Map<SharedChange, SharedChange[]>();
  const byRequest = new Map<string, Made[]>();
  for (const change of ordered) {
    const own = change.writes.map((write, at) => newEntry(change, write, entries.length + at));
    const made: Made = [change, own];
    for (const other of byRequest.get(change.request) ?? []) {
      if (!isCopy(change, other[0])) continue;
      addCopy(made, other, level);
      addCopy(other, made, level);
      append(copies, change, other[0]);
      append(copies, other[0], change);
    }
    append(byRequest, change.request, made);
    entries.push(...own);
    yield;
  }
  return { entries, copies };
}

/** The facts that authorised the write, and those without which it cannot exist. */
export function needsOf({ change, write, isNarrowing }: Entry): Need[] {
  const authority: Need[] = isNarrowing ? [] : Object.entries(change.authority);
  return [...authority, ...parentsOf(write).map((key): Need => [key])];
}

/** A change may create what its writes refer to, but it cannot authorise itself. */
export function viewOf({ change }: Entry, [, fingerprint]: Need): Vector {
  return fingerprint === undefined ? change.seen : seenBefore(change);
}

/**
 * True if the fact was there for this write, and nobody took it away without knowing of the write.
 *
 * Both halves are needed to undo a theft:
 *   1. s1 is cut off, and main revokes the stolen token A.
 *   2. At s1, the thief uses A to create the token B. The revocation is a rival of that write,
 *      because neither knew of the other. So B is discarded.
 *   3. The thief uses B to grant a role. Nobody has revoked B, so the grant has no rival. But the
 *      only write of B that it saw is discarded, so B was not there for it.
 *
 * A revocation knows whatever any of its copies has seen:
 *   1. s1 is down. At main, the owner of A creates B, and then a client revokes A.
 *   2. s1 comes back, and gets the client's copy of the revocation before it hears of B.
 *   3. That copy has not seen B, but main's copy has. So it is no rival, and B stays.
 *
 * A grant gets no such help from its copies, because each may have used another credential. With
 * two tokens, each revoked in only one shard, its copies would otherwise vouch for each other.
 */
function holdsFor(entry: Entry, need: Need, history: FactHistory | undefined): boolean {
  if (history === undefined) return true;
  if (history.chains.some((chain) => chain.hasRival(entry, need))) return false;
  const value = history.value(viewOf(entry, need));
  // Without a write in view, the fact is older than the journal. The shard checked it at the time.
  return value === undefined || satisfies(value, need);
}

/** From level 11, a request has not lost a write if one of its copies counts. */
function isLost({ isDiscarded, copies }: Entry, level: number): boolean {
  return isDiscarded && (level < FEATURE_LEVEL_SYNC_V2 || copies.every((copy) => copy.isDiscarded));
}

/** `ordered` is a journal in the order of `inOrder`, and `level` is this shard's feature level. */
export function* mergeInSteps(ordered: readonly SharedChange[], level: number): Steps<Merged> {
  const { entries, copies } = yield* entriesOf(ordered, level);
  const histories = new Map<string, FactHistory>();
  for (const entry of entries) {
    const history = histories.get(entry.write[0]) ?? new FactHistory();
    histories.set(entry.write[0], history);
    history.chainOf(entry).add(entry);
    yield;
  }
  // A write comes after all that it has seen, so their verdicts are known when it gets its own.
  for (const entry of entries) {
    yield;
    if (needsOf(entry).every((need) => holdsFor(entry, need, histories.get(need[0])))) continue;
    assert(!entry.isNarrowing, 'merge: a write that narrows access is never discarded');
    entry.isDiscarded = true;
    histories.get(entry.write[0])?.chainOf(entry).discard(entry);
  }
  const discarded = new Map<SharedChange, string[]>();
  for (const entry of entries) {
    if (isLost(entry, level)) append(discarded, entry.change, entry.write[0]);
  }
  const facts: Facts = new Map();
  const overridden = new Map<SharedChange, string[]>();
  const removalsOf = removalFinder(histories, level);
  const isEnded: EndTest = (entry, value) => removalsOf(entry, value).length > 0;
  for (const [key, history] of histories) {
    const value = history.value(null, isEnded);
    assert(value !== undefined, 'merge: a history has at least one write');
    facts.set(key, value);
    for (const entry of history.newest(null)) {
      const [, written] = entry.write;
      if (isSameValue(written, value) || isEnded(entry, written)) continue;
      append(overridden, entry.change, key);
    }
    yield;
  }
  return { facts, discarded, overridden, entries, histories, copies, removalsOf };
}

/** Merges without a pause, so it must not run on a thread that serves requests. */
export function merge(ordered: readonly SharedChange[], level = FEATURE_LEVEL_SYNC_V2): Merged {
  return finish(mergeInSteps(ordered, level));
}
