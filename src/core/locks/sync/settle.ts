/**
 * Decides which changes a shard can drop from its journal while others keep arriving.
 *
 * Invariant: whatever arrives later, the rest of the journal merges to the same facts as the whole
 * would. So shards may drop changes at different times, and a new shard needs only the rest.
 *
 * That is easy where every later change has seen every earlier one, but steady changes leave no
 * such cut. Here a client sends the requests a to e to both shards, which hear of each other two
 * requests late:
 *
 *     main   a0  b0  c0  d0  e0        c0 has seen a1, but not b1
 *     s1     a1  b1  c1  d1  e1        c1 has seen a0, but not b0
 *
 * Each change is concurrent with one of the next request. Yet a0 and a1 can go together as soon as
 * no change that stays *relies* on them. A change that stays therefore keeps:
 *   1. the changes that have seen it, so that one vector describes all that were dropped;
 *   2. its copies, through which other changes know it;
 *   3. the writes of its own facts that could still win against it (`competitorsOf`);
 *   4. the writes that decide whether the facts that it needs hold for it (`witnessesOf`);
 *   5. the removals that end a value which it has written or found (removals.ts).
 */
import { assert } from '../../../collections/assert.js';
import type { Steps } from '../jobs.js';
import { type Entry, type FactHistory, type Need, satisfies } from './fact-history.js';
import { isSameValue } from './facts.js';
import {
  covers,
  idOf,
  includes,
  intersection,
  type SharedChange,
  seenBefore,
  union,
  type Vector,
} from './journal.js';
import { append, type Merged, needsOf, viewOf } from './merge.js';

/** How far a journal can no longer change. droppable <= decided <= the stable vector. */
export interface Horizons {
  /** No later change can alter whether a write of these is discarded. */
  readonly decided: Vector;
  /** Only decided changes are concurrent with these, and every shard knows their verdicts. */
  readonly droppable: Vector;
}

/** The part of `vector` that every change outside it has seen. */
function seenByRest(ordered: readonly SharedChange[], vector: Vector): Vector {
  const firstOutside = new Map<string, Vector>();
  for (const change of ordered) {
    if (firstOutside.has(change.origin) || includes(vector, change)) continue;
    firstOutside.set(change.origin, change.seen);
  }
  return [...firstOutside.values()].reduce(intersection, vector);
}

/**
 * Every change that is still to arrive has seen `stable`, so the rivals of a stable write are here.
 * A rival's copy can still clear the write, so it is decided only when its rivals are stable too.
 */
export function horizonsOf(ordered: readonly SharedChange[], stable: Vector): Horizons {
  const decided = seenByRest(ordered, stable);
  return { decided, droppable: seenByRest(ordered, decided) };
}

type Relied = (Entry | undefined)[];

/** By rule 1, keeping the first write of each origin keeps all writes of the fact. */
function allOf({ chains }: FactHistory): Relied {
  return chains.map(({ entries }) => entries[0]);
}

/** Rule 3. A write that a decided write has seen and replaced can never win again. */
function competitorsOf(entry: Entry, history: FactHistory, decided: Vector): Relied {
  const { change, write, isDiscarded } = entry;
  // If the writes that stay are all discarded, the fact gets the value that the first one found.
  // That is wrong if it found a value which was discarded afterwards.
  const found = history.value(seenBefore(change));
  if (isDiscarded || (found !== undefined && !isSameValue(found, write[2]))) return allOf(history);
  const replaced = history.heads(decided).map((head) => seenBefore(head.change));
  return history.chains.map((chain) => {
    const harmless = [change.seen, ...replaced].map((vector) => chain.countIn(vector));
    return chain.entries[Math.max(...harmless)];
  });
}

/** Rule 4. A merge assumes that a fact without writes holds, so only those that agree may go. */
function witnessesOf(entry: Entry, need: Need, history: FactHistory, decided: Vector): Relied {
  const heads = history.heads(intersection(viewOf(entry, need), decided));
  if (heads.length === 0) return allOf(history);
  const unknown = history.chains.map((chain) => chain.entries[chain.firstUnknownTo(entry.change)]);
  const isSupported = heads.every(({ write }) => satisfies(write[1], need));
  return isSupported ? unknown : [...unknown, ...heads];
}

function reliedOnBy(entry: Entry, { histories, removalsOf }: Merged, decided: Vector): Relied {
  const witnesses = needsOf(entry).flatMap((need) => {
    const history = histories.get(need[0]);
    return history === undefined ? [] : witnessesOf(entry, need, history, decided);
  });
  const competitors = competitorsOf(entry, histories.get(entry.write[0]) as FactHistory, decided);
  const [, written, found] = entry.write;
  const removals = [...removalsOf(entry, written), ...removalsOf(entry, found)];
  return [...competitors, ...witnesses, ...removals];
}

/**
 * Returns the changes that can be dropped, out of those that `isWanted` offers. `merged` is the
 * merge of `ordered`.
 */
export function* settle(
  ordered: readonly SharedChange[],
  merged: Merged,
  { decided, droppable }: Horizons,
  isWanted: (change: SharedChange) => boolean,
): Steps<SharedChange[]> {
  assert(covers(decided, droppable), 'settle: only a decided change is dropped');
  /** By the id of a change: the changes that stay if it does. */
  const keeps = new Map<string, SharedChange[]>();
  const staying = new Set<SharedChange>();
  for (const change of ordered) {
    if (!includes(droppable, change) || !isWanted(change)) staying.add(change);
    for (const [origin, number] of Object.entries(seenBefore(change))) {
      append(keeps, `${origin}:${number}`, change);
    }
    for (const copy of merged.copies.get(change) ?? []) append(keeps, idOf(change), copy);
    yield;
  }
  for (const entry of merged.entries) {
    const id = idOf(entry.change);
    for (const other of reliedOnBy(entry, merged, decided)) {
      if (other !== undefined) append(keeps, id, other.change);
    }
    yield;
  }
  // The loop also visits the changes that it adds.
  for (const change of staying) {
    for (const other of keeps.get(idOf(change)) ?? []) staying.add(other);
    yield;
  }
  return ordered.filter((change) => !staying.has(change));
}

/**
 * The rule of feature level 10, which needs a cut that every later change has seen whole. Returns
 * how many of the first changes can be dropped.
 */
export function settledCount(
  ordered: readonly SharedChange[],
  isWanted: (change: SharedChange) => boolean,
): number {
  const firstUnwanted = ordered.findIndex((change) => !isWanted(change));
  const wanted = firstUnwanted < 0 ? ordered.length : firstUnwanted;
  const prefixes: Vector[] = [{}];
  for (const change of ordered.slice(0, wanted)) {
    prefixes.push(union(prefixes.at(-1) as Vector, change.seen));
  }
  let seenByLater = prefixes.at(-1) as Vector;
  for (let count = ordered.length; count > 0 && wanted > 0; count -= 1) {
    if (count <= wanted && covers(seenByLater, prefixes[count] as Vector)) return count;
    seenByLater = intersection(seenByLater, (ordered[count - 1] as SharedChange).seen);
  }
  return 0;
}
