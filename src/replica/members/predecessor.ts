/**
 * Notes the calls that were meant for the cluster which this restored one replaces. They show that
 * a part of it still grants locks. Followers report them to the leader.
 *
 * Invariant: an old node that was calling before this cluster could grant is never told to stop
 * serving. It may be production, and this a rehearsal.
 */
import { US_PER_MS } from '../../collections/units.js';
import { isReplacedBy, restoreOf } from '../../core/locks/access/restore-mark.js';
import type { LockMachine } from '../../core/locks/lock-machine.js';
import type { Message } from '../../core/raft/message.js';
import { OLD_NODE_SILENT_MS, OLD_SHARD_SILENT_MS } from '../../limits.js';
import { Caller } from '../../views/restore-status.js';
import { PeerVerdict } from '../../wire/peer/messages.js';
import { Condition } from '../base/conditions.js';
import type { ClockPort } from '../ports.js';
import { CALLERS_MAX, DetachedCalls, isOldShard, tagOf } from './detached-calls.js';

/** Members' reports of the same call may differ in time by up to this much. */
const AGE_JITTER_MS = 1_000;

export class Predecessor {
  /** True from when grants are held back until the revision counter has jumped again. */
  owesJump = false;
  /** True while an old node's call may be missing from the log. A follower always assumes so. */
  isCallUnlogged = false;
  /** The index of this leader's last entry that restarts the grace period. */
  restartIndex = 0;
  /** The index of its last entry that may shorten the period. No call is covered before it. */
  shortenIndex = 0;
  /** False until the first call or report, so that the hot path reads no clock. */
  private hasCalled = false;
  private readonly startedMs: number;
  private nodeCalledMs = Number.NEGATIVE_INFINITY;
  /** The last call of an old node to any member, as far as this one knows. */
  private oldCallMs = Number.NEGATIVE_INFINITY;
  /** The last of those calls that no report with a tag covers. */
  private untaggedCallMs = Number.NEGATIVE_INFINITY;
  /** The last call of an old shard to a member that was detached. */
  private taggedCallMs = Number.NEGATIVE_INFINITY;
  /** Calls before this time were known when the operator shortened the wait, and are ignored. */
  private settledMs = Number.NEGATIVE_INFINITY;
  /** The latest time at which a lease that the old nodes have granted can end. */
  private oldLeasesEndMs = 0;
  /** True while the replicated grace period reaches `oldLeasesEndMs`. It can turn false again. */
  private isCovered = false;
  /** The time of each old shard's last call, by its cluster id. */
  private readonly shardCalledMs = new Map<string, number>();
  readonly detachedCalls = new DetachedCalls();
  /** The members whose last report named a caller from the old cluster, by node id. */
  private readonly reports = new Map<number, { caller: Caller; atMs: number }>();

  constructor(
    private readonly machine: () => LockMachine,
    private readonly clock: ClockPort,
  ) {
    this.startedMs = this.nowMs;
  }

  private get nowMs(): number {
    return this.clock.nowUs() / US_PER_MS;
  }

  /** The cluster ids of the shards that call, and that the layout does not have. */
  get unknownShards(): string[] {
    const { shards } = this.machine().shards;
    return [...this.shardCalledMs].flatMap(([id, atMs]) => {
      const isKnown = shards.some(({ cluster_id }) => cluster_id === id);
      return isKnown || this.nowMs - atMs >= OLD_SHARD_SILENT_MS ? [] : id;
    });
  }

  /** Who calls this node. A detached shard ignores unknown shards: its rejoin may find them. */
  private get ownCaller(): Caller {
    if (!this.hasCalled) return Caller.None;
    if (this.machine().shards.isAttached && this.unknownShards.length > 0) return Caller.Shard;
    return this.nowMs - this.nodeCalledMs < OLD_NODE_SILENT_MS ? Caller.Node : Caller.None;
  }

  /** The part of the old cluster that calls this node, or any member that reports to it. */
  get caller(): Caller {
    if (!this.hasCalled) return Caller.None;
    if (this.nowMs - this.taggedCallMs < OLD_SHARD_SILENT_MS) return Caller.Shard;
    const recent = [...this.reports.values()].filter(
      ({ atMs }) => this.nowMs - atMs < OLD_NODE_SILENT_MS,
    );
    const worst = Math.max(this.ownCaller, ...recent.map(({ caller }) => caller)) as Caller;
    const isOver = this.nowMs - Math.max(...this.shardCalledMs.values()) >= OLD_SHARD_SILENT_MS;
    this.hasCalled = worst !== Caller.None || !isOver;
    return worst;
  }

  /** The bits that this node adds to its heartbeat replies. */
  get condition(): number {
    const { ownCaller } = this;
    if (ownCaller === Caller.None) return 0;
    return ownCaller === Caller.Shard ? Condition.OldShardCalls : Condition.OldNodeCalls;
  }

  /** Puts one call that may be missing from the log into a heartbeat reply: its age and its tag. */
  reportCall(reply: Message): void {
    const call = this.detachedCalls.next();
    if (call === undefined && this.ownMsLeft === 0) return;
    const [tag, atMs] = call ?? [0, this.untaggedCallMs];
    if (atMs === Number.NEGATIVE_INFINITY) return;
    reply.index = Math.max(1, Math.floor(this.nowMs - atMs));
    reply.commit = tag;
  }

  /** Notes a member's report of a call. Reports go on after the call is logged or settled. */
  onUnloggedCall(ageMs: number, tag = 0): void {
    const calledMs = this.nowMs - ageMs;
    if (tag === 0) {
      if (!this.isSettled(calledMs)) this.noteOldLeases(calledMs);
      return;
    }
    // This node may be deposed, or may not have applied the rejoin yet.
    this.detachedCalls.add(tag, calledMs);
    if (isOldShard(tag, this.machine())) this.noteTaggedCall(calledMs);
  }

  private isSettled(calledMs: number): boolean {
    return calledMs < this.settledMs || this.machine().hasGrantedSinceRestore;
  }

  private noteTaggedCall(calledMs: number): void {
    this.taggedCallMs = Math.max(this.taggedCallMs, calledMs);
    this.hasCalled = true;
    if (this.detachedCalls.isBeforeRejoin(calledMs) || this.isSettled(calledMs)) return;
    this.waitFrom(calledMs);
  }

  onReport(nodeId: number, condition: number): void {
    const isShard = (condition & Condition.OldShardCalls) !== 0;
    if (!isShard && (condition & Condition.OldNodeCalls) === 0) {
      this.reports.delete(nodeId);
      return;
    }
    // A member that is still replaying does not know yet that the cluster has granted.
    const { hasGrantedSinceRestore } = this.machine();
    if (!isShard && hasGrantedSinceRestore) return;
    if (!hasGrantedSinceRestore) this.noteOldLeases();
    this.hasCalled = true;
    this.reports.set(nodeId, { caller: isShard ? Caller.Shard : Caller.Node, atMs: this.nowMs });
  }

  /** The verdict on a peer's hello if this cluster has replaced `clusterId`; otherwise null. */
  judge(clusterId: string): PeerVerdict | null {
    if (!isReplacedBy(clusterId, this.machine())) return null;
    const { isWaitingAfterRestore, hasGrantedSinceRestore } = this.machine();
    const mayGrant = this.caller === Caller.None && this.waitMsLeft === 0 && !isWaitingAfterRestore;
    if (mayGrant || hasGrantedSinceRestore) return PeerVerdict.Replaced;
    this.noteOldLeases();
    this.hasCalled = true;
    this.nodeCalledMs = this.nowMs;
    return PeerVerdict.BeingReplaced;
  }

  /** The cluster `from` has asked for the shard whose id is `to`. */
  onShardCall(to: string, from: string): void {
    if (from === to || !isReplacedBy(to, this.machine())) return;
    const { shards, hasGrantedSinceRestore } = this.machine();
    if (this.shardCalledMs.size >= CALLERS_MAX) this.shardCalledMs.clear();
    this.shardCalledMs.set(from, this.nowMs);
    if (!shards.isAttached) this.detachedCalls.add(tagOf(from), this.nowMs);
    this.hasCalled = true;
    // This shard may now own the caller's names, as main does after a restore of every shard.
    const isOld = shards.isAttached && this.unknownShards.includes(from);
    if (isOld && !hasGrantedSinceRestore) this.noteOldLeases();
  }

  /**
   * Judges the remembered calls once this node has the rejoin. `isIdleLeader` says
   * that it serves in `term`, and has applied all that it has admitted.
   */
  reviewDetachedCalls(term: number, isIdleLeader: boolean): void {
    const machine = this.machine();
    const isBeforeRejoin = isIdleLeader && !machine.shards.isAttached;
    this.detachedCalls.noteTerm(term, isBeforeRejoin ? this.nowMs : null);
    const calledMs = this.detachedCalls.review(machine);
    if (calledMs !== null) this.noteTaggedCall(calledMs);
  }

  private noteOldLeases(calledMs = this.nowMs): void {
    this.untaggedCallMs = Math.max(this.untaggedCallMs, calledMs);
    this.waitFrom(calledMs);
  }

  private waitFrom(calledMs: number): void {
    this.isCovered &&= calledMs <= this.oldCallMs;
    this.oldCallMs = Math.max(this.oldCallMs, calledMs);
    this.oldLeasesEndMs = Math.max(this.oldLeasesEndMs, calledMs + this.machine().fullGraceMs);
  }

  /**
   * Checks whether the replicated grace period covers this node's own wait for old leases. The
   * state may be `ageMs` old, and cluster time runs no faster than real time. A covered call is
   * still remembered, because this node may be deposed, and the next leader may shorten the period.
   */
  reviewLog(ageMs: number): void {
    const { grantsFrom, now } = this.machine();
    this.isCallUnlogged = this.ownMsLeft > Math.max(0, grantsFrom - now - ageMs);
    this.isCovered = !this.isCallUnlogged;
  }

  /** The time until the old nodes' leases have ended; 0 if the grace period covers it. */
  get waitMsLeft(): number {
    return this.isCovered ? 0 : this.ownMsLeft;
  }

  private get ownMsLeft(): number {
    if (this.oldLeasesEndMs === 0) return 0;
    if (this.oldLeasesEndMs <= this.nowMs || this.machine().hasGrantedSinceRestore) {
      this.oldLeasesEndMs = 0;
    }
    return Math.ceil(Math.max(0, this.oldLeasesEndMs - this.nowMs));
  }

  /**
   * The operator states that no old lease lasts longer than `msLeft`. Only the leader is told. A
   * follower cannot tell which calls came before that, so it keeps and reports them all.
   */
  shortenWait(msLeft: number): void {
    this.settledMs = this.oldCallMs + AGE_JITTER_MS;
    this.oldLeasesEndMs = this.isCovered ? 0 : Math.min(this.oldLeasesEndMs, this.nowMs + msLeft);
  }

  /** For the status. Empty unless this cluster was restored. */
  counters(): Record<string, number> {
    const machine = this.machine();
    const record = restoreOf(machine);
    if (record === undefined) return {};
    // The old nodes may have granted until they last called.
    const sinceMs = Math.min(machine.now - record.at, this.nowMs - this.nodeCalledMs);
    return {
      restore_closed: Number(machine.firstTrusted > 0),
      restore_saved_at: record.savedAt,
      restore_estimate_ms: record.estimateMs,
      restore_estimate_ms_left: Math.ceil(Math.max(0, record.estimateMs - sinceMs)),
      restore_listened_ms: Math.floor(this.nowMs - this.startedMs),
      restore_caller: this.caller,
    };
  }
}
