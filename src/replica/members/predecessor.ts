/**
 * Notes the calls that were meant for the cluster which this restored one replaces. They show that
 * a part of it still grants locks.
 *
 * Invariants:
 * - While such calls go on, this node admits no acquire and does not shorten the grace period.
 * - An old node that was calling before this cluster could grant is never told to stop serving. It
 *   may be production, and this a rehearsal.
 */
import { US_PER_MS } from '../../collections/units.js';
import { restoreOf } from '../../core/locks/access/restore-mark.js';
import type { LockMachine } from '../../core/locks/lock-machine.js';
import { OLD_NODE_SILENT_MS, OLD_SHARD_SILENT_MS } from '../../limits.js';
import { Caller } from '../../views/restore-status.js';
import { PeerVerdict } from '../../wire/peer/messages.js';
import type { ClockPort } from '../ports.js';

export class Predecessor {
  /** True from the time that grants are held back until the counter has jumped again. */
  owesJump = false;
  /** False until the first call, so that the hot path reads no clock. */
  private hasCalled = false;
  private readonly startedMs: number;
  private nodeCalledMs = Number.NEGATIVE_INFINITY;
  private shardCalledMs = Number.NEGATIVE_INFINITY;

  constructor(
    private readonly machine: () => LockMachine,
    private readonly clock: ClockPort,
  ) {
    this.startedMs = this.nowMs;
  }

  private get nowMs(): number {
    return this.clock.nowUs() / US_PER_MS;
  }

  get caller(): Caller {
    if (!this.hasCalled) return Caller.None;
    if (this.nowMs - this.shardCalledMs < OLD_SHARD_SILENT_MS) return Caller.Shard;
    return this.nowMs - this.nodeCalledMs < OLD_NODE_SILENT_MS ? Caller.Node : Caller.None;
  }

  private has(clusterId: string): boolean {
    return restoreOf(this.machine())?.replaces.includes(clusterId) === true;
  }

  /** Returns the answer to the hello of a caller of that cluster, or null for a stranger. */
  judge(clusterId: string, isBackup: boolean): PeerVerdict | null {
    if (!this.has(clusterId)) return null;
    if (isBackup || (this.caller === Caller.None && !this.isWaiting)) return PeerVerdict.Replaced;
    this.hasCalled = true;
    this.nodeCalledMs = this.nowMs;
    return PeerVerdict.BeingReplaced;
  }

  /** A restore that knows its shards owns nothing until it rejoins, so their calls are harmless. */
  onShardCall(clusterId: string): void {
    if (this.machine().shards.isSharded || !this.has(clusterId)) return;
    this.hasCalled = true;
    this.shardCalledMs = this.nowMs;
  }

  /** True until the grace period has been shortened or is over. */
  private get isWaiting(): boolean {
    const machine = this.machine();
    if (machine.shards.isSharded) return !machine.shards.isAttached;
    return machine.grantsFrom === restoreOf(machine)?.grantsFrom;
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
