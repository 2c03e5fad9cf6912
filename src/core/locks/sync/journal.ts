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
  /** From feature level 11: for how long its shard keeps the result of the request. */
  readonly keptMs?: number;
  /** A feature level that every shard had when it was made. It is absent below 11. */
  readonly level?: number;
}

const ORIGIN_DIGITS = 12;

export function originOf(clusterId: string): string {
  return `o${clusterId.slice(0, ORIGIN_DIGITS)}`;
}

export function numberOf({ origin, seen }: SharedChange): number {
  return seen[origin] ?? 0;
}

/** What its shard knew just before it was made. */
export function seenBefore(change: SharedChange): Vector {
  return { ...change.seen, [change.origin]: numberOf(change) - 1 };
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

/** True if both changes stem from one request, which a client sent to the shards of both. */
export function isCopy(left: SharedChange, right: SharedChange): boolean {
  const areConcurrent = !includes(left.seen, right) && !includes(right.seen, left);
  return left.request === right.request && areConcurrent;
}

/**
 * Returns the stable changes: those that every change which is still to arrive has seen. `seen` is
 * what this shard has, and `reports` has, by origin, what each other shard last said that it had.
 *
 * For example, s1 reports {main: 9, s1: 7}. If this shard has s1's changes up to the 7th, then the
 * 8th will have seen all of that. If it has only five of them, the 6th may be older than the
 * report. It has still seen whatever the 5th had seen.
 */
export function stableVector(
  ordered: readonly SharedChange[],
  seen: Vector,
  reports: ReadonlyMap<string, Vector>,
): Vector {
  const seenByLast = new Map(ordered.map((change) => [change.origin, change.seen]));
  let stable = seen;
  for (const [origin, report] of reports) {
    const lacking = Object.keys(report).filter((each) => (report[each] ?? 0) > (seen[each] ?? 0));
    // A change of a cluster that was lost or removed is on its way, and may have seen nothing.
    if (lacking.some((each) => !reports.has(each))) return {};
    const floor = lacking.includes(origin) ? seenByLast.get(origin) : report;
    stable = intersection(stable, floor ?? {});
  }
  return stable;
}
