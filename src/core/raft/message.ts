/**
 * Raft messages and log entries. The numeric kinds are part of the wire and disk formats and must
 * never change.
 */

export const EntryKind = {
  /** A leader's first entry of its term (Raft §8, thesis §6.4). */
  NoOp: 1,
  /** A batch of lock operations, possibly empty (a pulse). */
  Batch: 2,
  /** A membership change; the body holds the membership record. */
  Membership: 3,
} as const;
export type EntryKind = (typeof EntryKind)[keyof typeof EntryKind];

/** One entry of the replicated log. `data` starts with the stamped header (wire/disk/entry.ts). */
export class Entry {
  constructor(
    /** Position in the log, from 1. */
    readonly index: number,
    readonly term: number,
    readonly kind: EntryKind,
    /** Immutable, and owned by the entry. */
    readonly data: Uint8Array,
  ) {}
}

export const MessageKind = {
  PreVote: 1,
  PreVoteReply: 2,
  Vote: 3,
  VoteReply: 4,
  Append: 5,
  AppendReply: 6,
  Heartbeat: 7,
  HeartbeatReply: 8,
  ReadIndex: 9,
  ReadIndexReply: 10,
  /** The leader tells the target of a transfer to campaign at once (thesis §3.10). */
  TimeoutNow: 11,
  /** A follower forwards a request to transfer leadership to `context`. */
  Transfer: 12,
  /** The leader offers a snapshot of `index` or later; it travels on a connection of its own. */
  SnapshotOffer: 13,
  /** The follower has installed one, of `index`. */
  SnapshotReply: 14,
} as const;
export type MessageKind = (typeof MessageKind)[keyof typeof MessageKind];

const NO_ENTRIES: readonly Entry[] = [];

/** All kinds have all fields, so that V8 sees one shape. Unused fields are 0, false or empty. */
export class Message {
  /** Sender's term; for PreVote the term it would campaign in. */
  term = 0;
  /**
   * Append: index before the first entry (prevLogIndex). AppendReply: the last index known to
   * match, or the refused prevLogIndex. Vote, PreVote: lastLogIndex. ReadIndexReply: the index.
   * HeartbeatReply: the age in ms of a replaced cluster's unlogged call, which Raft only carries.
   */
  index = 0;
  /**
   * Term of the entry at `index` (prevLogTerm, lastLogTerm). VoteReply, HeartbeatReply: the
   * sender's wall clock in ms, 0 if unknown, which Raft only carries.
   */
  logTerm = 0;
  /**
   * Leader's commit index, as far as this follower may know it. HeartbeatReply: the tag of the
   * shard that made the call, or 0 if the caller is known to be old. Raft only carries it.
   */
  commit = 0;
  reject = false;
  /**
   * AppendReply that rejects: the highest index that may match, and the term there. Append,
   * Heartbeat: the leader's uncapped commit index. HeartbeatReply: the lag of the sender's
   * compaction. In those three, Raft only carries both fields, and `hintTerm` tells of health.
   */
  hintIndex = 0;
  hintTerm = 0;
  /** Heartbeat, ReadIndex: number of the read round. Vote: 1 when it comes from a transfer. */
  context = 0;
  entries: readonly Entry[] = NO_ENTRIES;
  /** HeartbeatReply: free disk space of the sender in MiB, 0 if unknown. Raft only carries it. */
  freeMiB = 0;

  constructor(
    readonly kind: MessageKind,
    /** Node id of the sender, 1 … */
    readonly from: number,
    /** Node id of the receiver. */
    readonly to: number,
  ) {}
}
