/**
 * The snapshot policy, the log growth since the last snapshot, and the phase of the current job.
 * Only one job runs at a time, so compactions and installs never race.
 */
import {
  LOG_TAIL_ENTRIES,
  SEGMENT_BYTES_MAX,
  SNAPSHOT_ENTRIES,
  SNAPSHOT_LOG_BYTES,
  SNAPSHOT_SPAN_BYTES,
  SNAPSHOT_SPAN_MS,
} from '../../limits.js';
import type { CompactionPolicy } from '../base/options.js';
import {
  COMPACTION_LAG_MAX,
  HASH_AHEAD_ENTRY_RECORDS,
  HASH_AHEAD_RECORD_BYTES,
  HASH_AHEAD_RECORDS_MAX,
  HASH_AHEAD_SHARE,
  PREPARE_COPY_SHARE,
} from '../limits.js';

/** Flushing updates the digest, Making writes the draft, Ending publishes or discards it. */
export const Phase = { Idle: 0, Flushing: 1, Making: 2, Ending: 3, Fetching: 4 } as const;
export type Phase = (typeof Phase)[keyof typeof Phase];

export const DEFAULT_POLICY: CompactionPolicy = {
  entries: SNAPSHOT_ENTRIES,
  logBytes: SNAPSHOT_LOG_BYTES,
  tailEntries: LOG_TAIL_ENTRIES,
  spanMs: SNAPSHOT_SPAN_MS,
};

/** The thresholds of entries and time repeat after this many node ids. */
const STAGGER_STEPS = 8;
const STAGGER_SHARE = 0.04;
/** Number of distinct offsets for the first snapshot under heavy load. */
const TURNS = 5;
/** A snapshot is due by time only once the log is this many times the last snapshot's size. */
const SPAN_SNAPSHOTS = 4;

/**
 * Staggers the policy by node id, because otherwise all nodes would snapshot, and slow down, at the
 * same entry. The thresholds of entries and time are up to 28 % lower. The byte threshold, which
 * heavy load reaches every half minute, gets a different phase.
 */
export function staggeredPolicy(nodeId: number): CompactionPolicy {
  const share = 1 - STAGGER_SHARE * ((nodeId - 1) % STAGGER_STEPS);
  return {
    ...DEFAULT_POLICY,
    entries: Math.round(SNAPSHOT_ENTRIES * share),
    spanMs: Math.round(SNAPSHOT_SPAN_MS * share),
    firstShare: 1 - ((nodeId - 1) % TURNS) / TURNS,
  };
}

export class Compaction {
  phase: Phase = Phase.Idle;
  /** Index of the newest published snapshot, 0 for none. */
  snapshotIndex = 0;
  snapshotBytes = 0;
  /** The index of the draft in progress, and the live digest at that index. */
  draftIndex = 0;
  liveDigest = '';
  /** A backup or a low disk waits for a snapshot of this index or later; 0: neither does. */
  wantedIndex = 0;
  /** True from a snapshot that lagged until one that is not due to heavy load. */
  hasLagged = false;
  private entriesSince = 0;
  private bytesSince = 0;
  /** The cluster times of the first and the last of those entries. */
  private firstStampMs = 0;
  private lastStampMs = 0;
  /** Records of each table that applied entries have paid for, and that no turn has hashed yet. */
  private hashCredit = 0;
  /** Counting began at a start or an install, perhaps at the same entry as on another node. */
  private isFirstCount = true;

  constructor(readonly policy: CompactionPolicy) {}

  onApplied(bytes: number, stampMs = 0): void {
    if (this.entriesSince === 0) this.firstStampMs = stampMs;
    this.lastStampMs = stampMs;
    this.entriesSince += 1;
    this.bytesSince += bytes;
    if (Math.min(1 - this.shareOfEntries, this.shareOfBytesLeft) > HASH_AHEAD_SHARE) return;
    this.hashCredit += HASH_AHEAD_ENTRY_RECORDS + Math.floor(bytes / HASH_AHEAD_RECORD_BYTES);
  }

  /**
   * The records of each table to hash in this turn. An acquire of 48 bytes changes one record of a
   * table and pays for three, so the backlog shrinks at the same pace as the snapshot approaches.
   */
  takeHashCredit(): number {
    const records = Math.min(this.hashCredit, HASH_AHEAD_RECORDS_MAX);
    this.hashCredit -= records;
    return records;
  }

  /** True shortly before heavy load makes a snapshot due. */
  get isCopyNear(): boolean {
    return this.areBytesAhead && this.shareOfBytesLeft <= PREPARE_COPY_SHARE;
  }

  private get shareOfEntries(): number {
    return this.entriesSince / this.policy.entries;
  }

  private get areBytesAhead(): boolean {
    return this.bytesSince / this.policy.logBytes >= this.shareOfEntries;
  }

  /** The bytes of log from which the load counts as heavy. */
  private get heavyBytes(): number {
    const { logBytes, firstShare = 1 } = this.policy;
    return this.isFirstCount && this.areBytesAhead ? firstShare * logBytes : logBytes;
  }

  /** The bytes until a snapshot is due, as a part of the policy's. */
  private get shareOfBytesLeft(): number {
    return (Math.max(this.heavyBytes, this.snapshotBytes) - this.bytesSince) / this.policy.logBytes;
  }

  onSnapshot(index: number, bytes: number): void {
    this.snapshotIndex = index;
    this.snapshotBytes = bytes;
  }

  /** Also called for a draft that later fails, so that a failure is not retried at once. */
  restartCount(): void {
    this.entriesSince = 0;
    this.bytesSince = 0;
    this.hashCredit = 0;
    this.isFirstCount = false;
  }

  onInstalled(): void {
    this.restartCount();
    this.isFirstCount = true;
  }

  /** True if the byte threshold came before the entry threshold, which indicates heavy load. */
  get isHeavyLoad(): boolean {
    return this.bytesSince >= this.heavyBytes;
  }

  /**
   * How far the log has outgrown the snapshot in progress: 0 until the next one is due by bytes,
   * and COMPACTION_LAG_MAX from twice those bytes on.
   */
  get lag(): number {
    if (this.phase !== Phase.Making && this.phase !== Phase.Ending) return 0;
    const excess = this.bytesSince / Math.max(this.policy.logBytes, this.snapshotBytes) - 1;
    if (excess < 0) return 0;
    return Math.min(COMPACTION_LAG_MAX, 1 + Math.floor(excess * (COMPACTION_LAG_MAX - 1)));
  }

  /** True if a requested snapshot can be made at `appliedIndex`. */
  isWanted(appliedIndex: number): boolean {
    return this.wantedIndex > this.snapshotIndex && appliedIndex >= this.wantedIndex;
  }

  /**
   * True when the log has grown enough for a snapshot. The byte trigger waits for as many bytes as
   * the last snapshot has, which keeps log plus snapshot within twice the live data. A fetched
   * snapshot may be ahead of `appliedIndex`.
   * @param isLow the disk is low, so snapshot after every segment, whatever it costs
   */
  isDue(appliedIndex: number, isLow: boolean): boolean {
    if (appliedIndex <= this.snapshotIndex) return false;
    if (this.entriesSince >= this.policy.entries) return true;
    if (isLow && this.bytesSince >= SEGMENT_BYTES_MAX) return true;
    return (this.isHeavyLoad && this.bytesSince >= this.snapshotBytes) || this.spansLong;
  }

  /** True if a snapshot is due by time. A history query replays from one, so they must be close. */
  private get spansLong(): boolean {
    const { spanMs = Number.POSITIVE_INFINITY } = this.policy;
    if (this.lastStampMs - this.firstStampMs < spanMs) return false;
    return this.bytesSince >= Math.max(SNAPSHOT_SPAN_BYTES, SPAN_SNAPSHOTS * this.snapshotBytes);
  }
}
