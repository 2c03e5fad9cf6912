/**
 * The calls that shards have made to a node while it was detached. It may have missed the rejoin,
 * and only the layout after that shows which callers are old. So it reports each caller by a tag.
 *
 * Invariant: a call is kept until the first grant, or until the layout after the rejoin has its
 * shard. The age of a node's state does not show that the rejoin is still to come, because its
 * messages may have been queued.
 */
import { textBytes } from '../../collections/byte-text.js';
import { hashBytes } from '../../collections/hash-index.js';
import type { LockMachine } from '../../core/locks/lock-machine.js';

/** Callers that are remembered. One old shard is enough to block grants. */
export const CALLERS_MAX = 256;
const NO_REJOIN = { term: 0, atMs: Number.NEGATIVE_INFINITY };

/** A number above 0 that stands for a cluster id in a heartbeat reply. Part of the protocol. */
export function tagOf(clusterId: string): number {
  const bytes = textBytes(clusterId);
  return (hashBytes(bytes, 0, bytes.length) >>> 0) + 1;
}

/** False before the rejoin, which may find the shard. */
export function isOldShard(tag: number, { shards: layout }: LockMachine): boolean {
  return layout.isAttached && layout.shards.every(({ cluster_id }) => tagOf(cluster_id) !== tag);
}

export class DetachedCalls {
  /** The time of each shard's last call, by its tag. */
  private readonly lastMs = new Map<number, number>();
  private turn = 0;
  /** A rejoin that this node admits as the leader of `term` is later than `atMs`. */
  private beforeRejoin = NO_REJOIN;

  get isEmpty(): boolean {
    return this.lastMs.size === 0;
  }

  add(tag: number, atMs: number): void {
    if (this.lastMs.size >= CALLERS_MAX && !this.lastMs.has(tag)) this.lastMs.clear();
    this.lastMs.set(tag, Math.max(atMs, this.lastMs.get(tag) ?? atMs));
  }

  /** The next call to report. After each round it is undefined once, which leaves a reply free. */
  next(): readonly [tag: number, atMs: number] | undefined {
    if (this.isEmpty) return undefined;
    this.turn = (this.turn + 1) % (this.lastMs.size + 1);
    return [...this.lastMs][this.turn];
  }

  /** `idleAtMs` is the time if this node is a detached leader with nothing left to apply. */
  noteTerm(term: number, idleAtMs: number | null): void {
    if (idleAtMs !== null) this.beforeRejoin = { term, atMs: idleAtMs };
    // Another leader may have admitted the rejoin at any time.
    else if (term !== this.beforeRejoin.term) this.beforeRejoin = NO_REJOIN;
  }

  /** True if the rejoin's period is certain to have begun after this time. */
  isBeforeRejoin(atMs: number): boolean {
    return atMs < this.beforeRejoin.atMs;
  }

  /** Drops the calls that no longer matter, and returns the time of the last one that does. */
  review(machine: LockMachine): number | null {
    if (this.isEmpty || !machine.shards.isAttached) return null;
    for (const tag of this.lastMs.keys()) {
      if (machine.hasGrantedSinceRestore || !isOldShard(tag, machine)) this.lastMs.delete(tag);
    }
    return this.isEmpty ? null : Math.max(...this.lastMs.values());
  }
}
