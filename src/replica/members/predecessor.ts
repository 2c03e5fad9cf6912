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
import { OLD_NODE_SILENT_MS, OLD_SHARD_SILENT_MS } from '../../limits.js';
import { Caller } from '../../views/restore-status.js';
import { PeerVerdict } from '../../wire/peer/messages.js';
import { Condition } from '../base/conditions.js';
import type { ClockPort } from '../ports.js';

/** One shard is enough to hold the cluster back, so not all need to be remembered. */
const SHARDS_MAX = 256;
/** Reports of one call differ by this much. Cluster time stands still longer for a call. */
const AGE_JITTER_MS = 1_000;

export class Predecessor {
  /** True from the time that grants are held back until the counter has jumped again. */
  owesJump = false;
  /** True while a restart might forget a call. A follower cannot tell, and reports its age. */
  isCallUnlogged = false;
  /** The leader's last entry that begins the grace period again. */
  restartIndex = 0;
  /** The leader's last entry that may shorten it. Until then, the log covers no call. */
  shortenIndex = 0;
  /** False until the first call or report, so that the hot path reads no clock. */
  private hasCalled = false;
  private readonly startedMs: number;
  private nodeCalledMs = Number.NEGATIVE_INFINITY;
  /** The last call of an old node to any member, as far as this one knows. */
  private oldCallMs = Number.NEGATIVE_INFINITY;
  /** The operator has shortened the wait in the knowledge of the calls before this time. */
  private settledMs = Number.NEGATIVE_INFINITY;
  /** A lease that the old nodes have granted until their last call may last until then. */
  private oldLeasesEndMs = 0;
  /** True while the replicated grace period lasts until then. It can become false again. */
  private isCovered = false;
  /** By the caller's cluster id. */
  private readonly shardCalledMs = new Map<string, number>();
  /** By node id, of the members whose last report had a caller. */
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

  /** A detached shard owns nothing, and its rejoin may find the shards that it does not know. */
  private get ownCaller(): Caller {
    if (!this.hasCalled) return Caller.None;
    if (this.machine().shards.isAttached && this.unknownShards.length > 0) return Caller.Shard;
    return this.nowMs - this.nodeCalledMs < OLD_NODE_SILENT_MS ? Caller.Node : Caller.None;
  }

  /** What calls this node, or a member that reports to it. */
  get caller(): Caller {
    if (!this.hasCalled) return Caller.None;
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

  /** How long ago the call was that this node has not seen in the log; 0 if there is none. */
  get unloggedAgeMs(): number {
    return this.isCallUnlogged ? Math.max(1, Math.floor(this.nowMs - this.oldCallMs)) : 0;
  }

  /** A member repeats this also after the call was logged, or its wait shortened. */
  onUnloggedCall(ageMs: number): void {
    const calledMs = this.nowMs - ageMs;
    const isSettled = calledMs < this.settledMs || this.machine().hasGrantedSinceRestore;
    if (!isSettled) this.noteOldLeases(calledMs);
  }

  onReport(nodeId: number, condition: number): void {
    const isShard = (condition & Condition.OldShardCalls) !== 0;
    if (!isShard && (condition & Condition.OldNodeCalls) === 0) {
      this.reports.delete(nodeId);
      return;
    }
    // A member that is still replaying does not know yet that the cluster has granted.
    if (!isShard && this.machine().hasGrantedSinceRestore) return;
    if (!isShard) this.noteOldLeases();
    this.hasCalled = true;
    this.reports.set(nodeId, { caller: isShard ? Caller.Shard : Caller.Node, atMs: this.nowMs });
  }

  /** Returns the answer to the hello of a node of that cluster, or null for a stranger. */
  judge(clusterId: string): PeerVerdict | null {
    if (!isReplacedBy(clusterId, this.machine())) return null;
    const mayGrant = this.caller === Caller.None && this.waitMsLeft === 0 && !this.isWaiting;
    if (mayGrant || this.machine().hasGrantedSinceRestore) return PeerVerdict.Replaced;
    this.noteOldLeases();
    this.hasCalled = true;
    this.nodeCalledMs = this.nowMs;
    return PeerVerdict.BeingReplaced;
  }

  /** The cluster `from` has asked for the shard whose id is `to`. */
  onShardCall(to: string, from: string): void {
    if (from === to || !isReplacedBy(to, this.machine())) return;
    if (this.shardCalledMs.size >= SHARDS_MAX) this.shardCalledMs.clear();
    this.hasCalled = true;
    this.shardCalledMs.set(from, this.nowMs);
  }

  private get isWaiting(): boolean {
    const { firstTrusted, shards, grantsFrom, now } = this.machine();
    return firstTrusted > 0 || !shards.isAttached || grantsFrom > now;
  }

  private noteOldLeases(calledMs = this.nowMs): void {
    this.isCovered &&= calledMs <= this.oldCallMs;
    this.oldCallMs = Math.max(this.oldCallMs, calledMs);
    this.oldLeasesEndMs = Math.max(this.oldLeasesEndMs, calledMs + this.machine().fullGraceMs);
  }

  /**
   * Compares the replicated grace period with this node's own wait. The state may be `ageMs` old,
   * and cluster time runs no faster than real time. No call is forgotten for being covered, because
   * this node may have been deposed, and its successor may have shortened the period.
   */
  reviewLog(ageMs: number): void {
    const { grantsFrom, now } = this.machine();
    this.isCallUnlogged = this.ownMsLeft > Math.max(0, grantsFrom - now - ageMs);
    this.isCovered = !this.isCallUnlogged;
  }

  /** What is left of the wait that the last call of an old node has begun, unless it is logged. */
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
   * The operator states that no old lease lasts longer than this. Only the leader hears that. A
   * follower cannot tell which calls it settles, so it keeps and reports them all.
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
