/**
 * What the members tell their leader about themselves, in `hintTerm` of each heartbeat reply.
 * The numbers are part of the wire protocol.
 */

export const Condition = {
  /** The member fetches a snapshot, is far behind, or has a slow disk. */
  Stalled: 1,
  DiskSlow: 2,
  DiskLow: 4,
  /** The disk has been slow for more than one short stall. */
  DiskLasting: 8,
  /** The member's cluster was restored, and a node or shard of the old cluster calls it. */
  OldNodeCalls: 16,
  OldShardCalls: 32,
  /** This bit and the following ones: it cannot reach the first member, the second, and so on. */
  Unreached: 256,
} as const;

/** In `hintTerm` of a heartbeat or an append: a majority stores entries without delay. */
export const QUICK_MAJORITY = 1;

export class Conditions {
  /** This node's own condition bits, as of the last tick. */
  own = 0;
  /** What this node says as the leader, or has last heard from one. */
  hasQuickMajority = false;
  private readonly reports = new Map<number, number>();
  private readonly terms = new Map<number, number>();

  onReport(nodeId: number, condition: number, term: number): void {
    this.reports.set(nodeId, condition);
    this.terms.set(nodeId, term);
  }

  hasReported(nodeId: number, term: number): boolean {
    return this.terms.get(nodeId) === term;
  }

  /** The last report of another node. The caller must know that it is recent. */
  of(nodeId: number): number {
    return this.reports.get(nodeId) ?? 0;
  }
}
