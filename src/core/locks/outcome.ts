/** The result of a command, in a record that is reused. */
import type { ErrorReason } from '../../schema/reasons.js';

const NO_BYTES = new Uint8Array(0);

/**
 * The result of a command or a wait. The record is reused, so read it before the next call. Numbers
 * that do not apply are 0, and `blob` is then empty. Results are stored, so the set of fields is
 * fixed: each accessor keeps its value in a field that its kind of result does not otherwise use.
 */
export class Outcome {
  code = 0;
  /** The command this answers (CommandKind): it selects the fields that are meaningful. */
  kind = 0;
  /** True if an earlier entry had the effect: the result was stored, or the wait already queued. */
  replay = false;
  /**
   * Cluster time in ms of the entry that had the effect: C of the safe deadline. For a repeated
   * Release or SessionClose under another request id, that of the entry which answers.
   */
  entryTime = 0;

  /** Lease id (Acquire) or session id (SessionOpen, SessionTakeOver): four signed words. */
  id0 = 0;
  id1 = 0;
  id2 = 0;
  id3 = 0;
  /** Session secret (SessionOpen, SessionTakeOver). */
  secret0 = 0;
  secret1 = 0;
  secret2 = 0;
  secret3 = 0;

  /** Fencing token of the grant; for LockBusy the holder's token, 0 when nobody holds. */
  token = 0;
  /** Revision of the effect; for Queued, the wait's ticket. */
  revision = 0;
  /** Deadline in cluster time, ms; for LockBusy the holder's. */
  deadline = 0;
  /** Granted TTL in ms. ShortenGrace: the time that the grace period still lasts. */
  ttlMs = 0;
  /** Queued: waiters ahead, not counting the holder; 0 on a replay. */
  ahead = 0;
  /** StaleLease: how the lease ended (LeaseEnd). Cancel: its target's result code. */
  cause = 0;
  /** LockBusy: cluster time at which the holder was granted, and its principal's number. */
  holderSince = 0;
  holderPrincipal = 0;
  /** LockBusy: the holder's metadata. BadRequest, Limit: the field's name. Deadlock: the cycle. */
  blob: Uint8Array = NO_BYTES;
  /** Explains a BadRequest or Limit. It is not stored, so a replay has none. */
  message = '';
  /** The reason of a BadRequest that is never stored. See badRequestReason for the others. */
  reason: ErrorReason | null = null;

  /** ModeMismatch: the lock's capacity, 0 if it is not a semaphore. */
  get capacity(): number {
    return this.ttlMs;
  }
  set capacity(value: number) {
    this.ttlMs = value;
  }

  /** Deadlock: the number of owners in the cycle. */
  get cycleLength(): number {
    return this.ttlMs;
  }
  set cycleLength(value: number) {
    this.ttlMs = value;
  }

  /** LockBusy, ModeMismatch: which name of a set caused the refusal. */
  get nameIndex(): number {
    return this.cause;
  }
  set nameIndex(value: number) {
    this.cause = value;
  }

  /** WrongShard: the shard to ask. The epoch is in `revision`, and the checked one in `token`. */
  get nextShard(): number {
    return this.ttlMs;
  }
  set nextShard(value: number) {
    this.ttlMs = value;
  }

  /** WrongShard: the owner. */
  get ownerShard(): number {
    return this.deadline;
  }
  set ownerShard(value: number) {
    this.deadline = value;
  }

  /** A grant: the lease ends this many ms after it, 0 for never. */
  get holdMsMax(): number {
    return this.holderSince;
  }
  set holdMsMax(value: number) {
    this.holderSince = value;
  }

  /** A grant: true under a policy with best-effort fencing. */
  get isBestEffort(): boolean {
    return this.holderPrincipal !== 0;
  }
  set isBestEffort(value: boolean) {
    this.holderPrincipal = value ? 1 : 0;
  }

  reset(): void {
    this.code = 0;
    this.kind = 0;
    this.replay = false;
    this.entryTime = 0;
    this.id0 = 0;
    this.id1 = 0;
    this.id2 = 0;
    this.id3 = 0;
    this.secret0 = 0;
    this.secret1 = 0;
    this.secret2 = 0;
    this.secret3 = 0;
    this.token = 0;
    this.revision = 0;
    this.deadline = 0;
    this.ttlMs = 0;
    this.ahead = 0;
    this.cause = 0;
    this.holderSince = 0;
    this.holderPrincipal = 0;
    this.blob = NO_BYTES;
    this.message = '';
    this.reason = null;
  }
}
