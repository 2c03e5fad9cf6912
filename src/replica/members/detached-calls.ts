/**
 * The calls that shards have made to this node while it was detached. It may have missed the
 * rejoin, and only the layout after that shows which callers are old. So it reports each caller.
 *
 * Invariant: a call is kept until a state that has the rejoin has judged it. No node can tell from
 * the age of its state that the rejoin is still to come, because messages may have been queued.
 */
import { textBytes } from '../../collections/byte-text.js';
import { hashBytes } from '../../collections/hash-index.js';

/** A call, by the tag of its shard and the local time. */
export type TaggedCall = readonly [tag: number, atMs: number];

/** A number above 0 that stands for a cluster id in a heartbeat reply. Part of the protocol. */
export function tagOf(clusterId: string): number {
  const bytes = textBytes(clusterId);
  return (hashBytes(bytes, 0, bytes.length) >>> 0) + 1;
}

export class DetachedCalls {
  readonly lastMs = new Map<number, number>();
  private turn = 0;

  /** The next call to report. After each round it is undefined once, which leaves a reply free. */
  next(): TaggedCall | undefined {
    if (this.lastMs.size === 0) return undefined;
    this.turn = (this.turn + 1) % (this.lastMs.size + 1);
    return [...this.lastMs][this.turn];
  }
}
