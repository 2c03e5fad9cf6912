/**
 * The changes that shards pass to each other, and their version vectors. A shard takes a change
 * only after every change that it has seen, so a journal is closed under causality.
 */
import type { Write } from './facts.js';

/** How many changes of each origin are known. An origin is a cluster; a restore makes a new one. */
export type Vector = Readonly<Record<string, number>>;

/** It is stored and sent under these names, so they never change. */
export interface SharedChange {
  readonly origin: string;
  /** What its shard knew when it was made, itself included. */
  readonly seen: Vector;
  /** A digest of the request. It is the same at every shard that a client sent the request to. */
  readonly request: string;
  /** A digest of the request without its id, actor and reason. */
  readonly content: string;
  /** The facts that authorised it, each with the fingerprint of its value. */
  readonly authority: Readonly<Record<string, string>>;
  /** The names of its shard and its principal. */
  readonly shard: string;
  readonly principal: string;
  /** True if the caller sends it to no other shard. */
  readonly isSentOnce: boolean;
  readonly writes: readonly Write[];
  /** True if it only removes a token that had expired, and so was valid for all its changes. */
  readonly isExpiry?: true;
  /** The actor and the reason, if it disables a name. */
  readonly attribution?: readonly [actor: string, reason: string];
}

const ORIGIN_DIGITS = 12;

export function originOf(clusterId: string): string {
  return `o${clusterId.slice(0, ORIGIN_DIGITS)}`;
}

export function numberOf({ origin, seen }: SharedChange): number {
  return seen[origin] ?? 0;
}

export function idOf(change: SharedChange): string {
  return `${change.origin}:${numberOf(change)}`;
}

export function includes(vector: Vector, change: SharedChange): boolean {
  return (vector[change.origin] ?? 0) >= numberOf(change);
}

export function covers(vector: Vector, other: Vector): boolean {
  return Object.entries(other).every(([origin, count]) => (vector[origin] ?? 0) >= count);
}

function combine(left: Vector, right: Vector, choose: (a: number, b: number) => number): Vector {
  const origins = Object.keys({ ...left, ...right }).sort();
  return Object.fromEntries(
    origins.map((each) => [each, choose(left[each] ?? 0, right[each] ?? 0)]),
  );
}

export function union(left: Vector, right: Vector): Vector {
  return combine(left, right, Math.max);
}

export function intersection(left: Vector, right: Vector): Vector {
  return combine(left, right, Math.min);
}

export function sizeOf(vector: Vector): number {
  return Object.values(vector).reduce((sum, count) => sum + count, 0);
}

/** True if `change` is new to a shard that has `vector`, and that shard has all that it saw. */
export function isNext(vector: Vector, change: SharedChange): boolean {
  const next = { ...vector, [change.origin]: (vector[change.origin] ?? 0) + 1 };
  return !includes(vector, change) && covers(next, change.seen);
}

/** Sorts changes into an order that is the same in every shard, each after those that it saw. */
export function inOrder(changes: Iterable<SharedChange>): SharedChange[] {
  return [...changes]
    .map((change) => ({ change, rank: sizeOf(change.seen) }))
    .sort((a, b) => a.rank - b.rank || (a.change.origin < b.change.origin ? -1 : 1))
    .map(({ change }) => change);
}

/**
 * Returns how many of the ordered changes can be forgotten. Every shard must have them, and every
 * other change must have seen them all, so that no merge depends on them again.
 */
export function settledCount(
  ordered: readonly SharedChange[],
  isEverywhere: (change: SharedChange) => boolean,
): number {
  const firstLacking = ordered.findIndex((change) => !isEverywhere(change));
  const stable = firstLacking < 0 ? ordered.length : firstLacking;
  const prefixes: Vector[] = [{}];
  for (const change of ordered.slice(0, stable)) {
    prefixes.push(union(prefixes.at(-1) as Vector, change.seen));
  }
  let seenByRest = prefixes.at(-1) as Vector;
  for (let count = ordered.length; count > 0 && stable > 0; count -= 1) {
    if (count <= stable && covers(seenByRest, prefixes[count] as Vector)) return count;
    seenByRest = intersection(seenByRest, (ordered[count - 1] as SharedChange).seen);
  }
  return 0;
}
