/** A leader's replication progress and flow control for one follower. */
import { assert } from '../../collections/assert.js';
import { INFLIGHT_APPENDS_MAX, INFLIGHT_BYTES_MAX } from '../limits.js';

/**
 * Probe: the follower's end is unknown, one append at a time (nextIndex moves on answers only).
 * Replicate: appends are pipelined, nextIndex moves when they are sent. Snapshot: nothing is
 * appended until the offered snapshot is installed.
 */
export const ProgressState = { Probe: 0, Replicate: 1, Snapshot: 2 } as const;
export type ProgressState = (typeof ProgressState)[keyof typeof ProgressState];

export class Progress {
  state: ProgressState = ProgressState.Probe;
  /** The highest index known to be durable on the follower. It never falls. */
  matchIndex = 0;
  /** The next index to send. Invariant: 0 ≤ matchIndex < nextIndex. */
  nextIndex = 1;
  /** Heard from since the last CheckQuorum. */
  isActive = false;
  /** The value of isActive at the last CheckQuorum. Only the host reads it. */
  wasActive = false;
  /** The follower's last heartbeat reply says that it has lost entries. Only the host reads it. */
  hasLostEntries = false;
  /** The follower has committed entries beyond this leader's log, so its acks are ignored. */
  isAhead = false;
  /** Probe only: an append is out; the next goes after an answer or a heartbeat's answer. */
  isProbeSent = false;
  /** The heartbeat interval has passed: one answer may send again what may have been lost. */
  mayResend = false;
  /** Entries were asked from the log thread; nothing is sent until they come. */
  isReading = false;
  /** Snapshot only: the tick of the last offer. */
  offeredAtTick = 0;
  /** Replicate only: bytes of entries deferred by thrifty replication. */
  deferredBytes = 0;
  /** A sequence number of the last rise of matchIndex, across all followers. */
  matchOrder = 0;

  /** In-flight appends: last index and bytes of each, oldest first, in a ring. */
  private readonly lastIndices = new Float64Array(INFLIGHT_APPENDS_MAX);
  private readonly bytes = new Float64Array(INFLIGHT_APPENDS_MAX);
  private head = 0;
  /** Invariant: 0 ≤ count ≤ INFLIGHT_APPENDS_MAX. */
  private count = 0;
  private bytesInFlight = 0;

  constructor(readonly nodeId: number) {}

  get isPaused(): boolean {
    if (this.isReading || this.deferredBytes > 0) return true;
    if (this.state === ProgressState.Probe) return this.isProbeSent;
    if (this.state === ProgressState.Snapshot) return true;
    return this.isWindowFull;
  }

  private get isWindowFull(): boolean {
    return this.count === INFLIGHT_APPENDS_MAX || this.bytesInFlight >= INFLIGHT_BYTES_MAX;
  }

  becomeProbe(): void {
    this.resetTo(ProgressState.Probe, this.matchIndex + 1);
  }

  becomeReplicate(): void {
    this.resetTo(ProgressState.Replicate, this.matchIndex + 1);
  }

  becomeSnapshot(tick: number): void {
    this.resetTo(ProgressState.Snapshot, this.nextIndex);
    this.offeredAtTick = tick;
  }

  private resetTo(state: ProgressState, nextIndex: number): void {
    assert(this.matchIndex < nextIndex, 'progress: matchIndex < nextIndex');
    this.state = state;
    this.nextIndex = nextIndex;
    this.isProbeSent = false;
    this.isReading = false;
    this.deferredBytes = 0;
    this.head = 0;
    this.count = 0;
    this.bytesInFlight = 0;
  }

  /** Records an append that ends at `lastIndex` and carries `bytes`. */
  onSent(lastIndex: number, entries: number, bytes: number): void {
    assert(this.matchIndex < this.nextIndex, 'progress: matchIndex < nextIndex');
    if (this.state === ProgressState.Probe) {
      this.isProbeSent = true;
      return;
    }
    if (entries === 0) return;
    assert(lastIndex >= this.nextIndex, 'progress: a pipelined append advances nextIndex');
    assert(this.count < INFLIGHT_APPENDS_MAX, 'progress: the in-flight window has a free slot');
    this.nextIndex = lastIndex + 1;
    const slot = (this.head + this.count) % INFLIGHT_APPENDS_MAX;
    this.lastIndices[slot] = lastIndex;
    this.bytes[slot] = bytes;
    this.count += 1;
    this.bytesInFlight += bytes;
  }

  /** The follower holds everything up to `index`. True if matchIndex rose. */
  onMatched(index: number): boolean {
    while (this.count > 0 && (this.lastIndices[this.head] as number) <= index) {
      this.dropOldest();
    }
    this.isProbeSent = false;
    if (index <= this.matchIndex) return false;
    this.matchIndex = index;
    if (this.nextIndex <= index) this.nextIndex = index + 1;
    return true;
  }

  /**
   * The follower rejected an append after `refusedIndex`; `probeIndex` is the greatest index that
   * may match. Returns false for a stale rejection.
   */
  onRefused(refusedIndex: number, probeIndex: number): boolean {
    if (this.state === ProgressState.Replicate) {
      if (refusedIndex <= this.matchIndex) return false;
      this.becomeProbe();
      return true;
    }
    if (this.nextIndex - 1 !== refusedIndex) return false;
    // Do not probe again at once: a follower that has lost entries would refuse in a tight loop.
    if (refusedIndex <= this.matchIndex) return false;
    this.nextIndex = Math.max(Math.min(refusedIndex, probeIndex + 1), this.matchIndex + 1);
    this.isProbeSent = false;
    return true;
  }

  /**
   * Frees the window on a heartbeat reply, so that a lost append cannot block it for ever. Returns
   * true, at most once per heartbeat interval, if appends may be resent. Read rounds send
   * heartbeats much more often, and would otherwise resend before the follower's disk can answer.
   */
  onHeartbeatReply(): boolean {
    this.isActive = true;
    if (!this.mayResend) return false;
    this.mayResend = false;
    this.isProbeSent = false;
    if (this.state === ProgressState.Replicate && this.isWindowFull) this.dropOldest();
    return true;
  }

  private dropOldest(): void {
    this.bytesInFlight -= this.bytes[this.head] as number;
    this.head = (this.head + 1) % INFLIGHT_APPENDS_MAX;
    this.count -= 1;
  }
}
