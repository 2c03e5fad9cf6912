/**
 * Chooses the upstream for a caller's request: this node's own replica, or the connection to the
 * leader. Connections to former leaders stay open for a while to receive their last replies.
 */

import { splitAddress } from '../../wire/client/transport.js';
import { FORWARD_LEADERLESS_MS, FORWARD_LINGER_MS, FORWARD_SILENCE_MS } from '../limits.js';
import { type Forwarding, LeaderUpstream } from './leader-upstream.js';
import { type LocalReplica, LocalUpstream } from './local-upstream.js';
import type { Upstream } from './upstream.js';
import type { UpstreamCaller } from './upstream-caller.js';

const TICK_MS = 100;

/** A replica that also reports the current leader. */
export interface LeaderAwareReplica extends LocalReplica {
  readonly leaderId: number;
  readonly leaderAddress: string;
  readonly reachableMembers: readonly { readonly nodeId: number; readonly client: string }[];
}

export class UpstreamPool {
  readonly local: LocalUpstream;
  private leader: LeaderUpstream | null = null;
  private readonly retired = new Map<LeaderUpstream, number>();
  /** Runs while there is a connection to another node. */
  private ticker: NodeJS.Timeout | undefined;

  constructor(
    private readonly replica: LeaderAwareReplica,
    private readonly nodeId: number,
    private readonly caller: UpstreamCaller,
    private readonly forwarding: Forwarding,
  ) {
    this.local = new LocalUpstream(replica, caller);
  }

  /** Unanswered requests over all upstreams. */
  get unanswered(): number {
    let count = this.local.unanswered + (this.leader?.unanswered ?? 0);
    for (const upstream of this.retired.keys()) count += upstream.unanswered;
    return count;
  }

  /**
   * The upstream to the leader, or null if its send buffer is full or no connection may be opened.
   * Without a leader this is the local replica, which answers with the appropriate error.
   */
  toLeader(): Upstream | null {
    const { leaderId } = this.replica;
    if (leaderId === 0 || leaderId === this.nodeId) return this.local;
    if (this.leader !== null && (this.leader.nodeId !== leaderId || this.leader.isRetired)) {
      this.retire(this.leader);
    }
    if (this.leader === null) {
      if (this.forwarding.dials?.forwards.isFull === true) return null;
      const address = splitAddress(this.replica.leaderAddress);
      this.leader = new LeaderUpstream(leaderId, address, this.forwarding, this.caller);
      this.ticker ??= setInterval(() => this.tick(), TICK_MS).unref();
    }
    return this.leader.isFull ? null : this.leader;
  }

  /** The ids of all members, this node's first. */
  get memberIds(): number[] {
    const others = this.replica.reachableMembers.map(({ nodeId }) => nodeId);
    return [...new Set([this.nodeId, ...others])];
  }

  /** A new connection to another member, which the caller must end. Null if none may be opened. */
  toMember(nodeId: number): LeaderUpstream | null {
    const member = this.replica.reachableMembers.find((each) => each.nodeId === nodeId);
    if (member === undefined || this.forwarding.dials?.forwards.isFull === true) return null;
    return new LeaderUpstream(nodeId, splitAddress(member.client), this.forwarding, this.caller);
  }

  close(): void {
    clearInterval(this.ticker);
    this.leader?.end();
    for (const upstream of this.retired.keys()) upstream.end();
    this.local.close();
  }

  private retire(upstream: LeaderUpstream): void {
    upstream.isRetired = true;
    this.retired.set(upstream, performance.now());
    this.leader = null;
  }

  private silenceMsMax({ nodeId }: LeaderUpstream): number {
    const { leaderId } = this.replica;
    if (leaderId === nodeId) return Number.POSITIVE_INFINITY;
    return leaderId === 0 ? FORWARD_LEADERLESS_MS : FORWARD_SILENCE_MS;
  }

  private tick(): void {
    const now = performance.now();
    const { leader } = this;
    leader?.tick(now);
    if (leader !== null && (leader.isRetired || leader.nodeId !== this.replica.leaderId)) {
      this.retire(leader);
    }
    for (const [upstream, retiredAtMs] of this.retired) {
      // Silence counts from the send of a request, or for a queued wait from the leader change.
      const dueAtMs = Math.min(upstream.askedAtMs, Math.max(upstream.heardAtMs, retiredAtMs));
      const isOver =
        now - retiredAtMs > FORWARD_LINGER_MS || now - dueAtMs > this.silenceMsMax(upstream);
      if (upstream.unanswered > 0 && !isOver) continue;
      upstream.end();
      this.retired.delete(upstream);
    }
    if (this.leader !== null || this.retired.size > 0) return;
    clearInterval(this.ticker);
    this.ticker = undefined;
  }
}
