/**
 * What a shard stores about the exchange with the others. The records are in the access table, so
 * their property names and order are on disk and must never change.
 */
import type { Write } from './facts.js';
import type { SharedChange, Vector } from './journal.js';

/** Replicated behaviour: changing one of these needs a new feature level (I11). */
export const REVOKED_TOKENS_MAX = 4_096;
export const CONFLICTS_MAX = 16;
/** A change is cut into parts whose writes have about this many bytes. */
export const CHANGE_PART_BYTES = 8_192;
/** While the journal is short, a change stays this long, so that late copies are recognised. */
export const CHANGE_KEPT_MS = 60_000;
export const SHORT_JOURNAL_CHANGES = 512;

/** A write that did not take effect. */
export interface Conflict {
  /** `discarded`: what authorised it was revoked. `overridden`: a concurrent write has won. */
  readonly cause: 'discarded' | 'overridden';
  readonly shard: string;
  readonly principal: string;
  readonly keys: readonly string[];
  /** Cluster time. */
  readonly at: number;
}

/** The client address of a member, and its HTTP address: '' without one, null until it is known. */
export type MemberAddress = readonly [client: string, http: string | null];

export interface SyncRecord {
  /** The tokens for the other shards are derived from it. '' until the first report. */
  readonly secret: string;
  /** True once this shard has caught up with all others. Only then does it record its changes. */
  readonly isOn: boolean;
  readonly seen: Vector;
  /** The changes that are no longer in the journal. */
  readonly settled: Vector;
  /** How many changes this shard has put into its journal. */
  readonly position: number;
  /** True while the journal has changes that are not in effect yet. */
  readonly isBehind: boolean;
  /** The facts that this shard cannot change without harm now, and those of them that should. */
  readonly unsafe: readonly string[];
  readonly held: readonly string[];
  readonly members: readonly MemberAddress[];
  readonly conflicts: readonly Conflict[];
  /** From a restore until the shard has caught up: the changes that its backup had seen. */
  readonly restored: Vector;
}

export const FIRST_SYNC_RECORD: SyncRecord = {
  secret: '',
  isOn: false,
  seen: {},
  settled: {},
  position: 0,
  isBehind: false,
  unsafe: [],
  held: [],
  members: [],
  conflicts: [],
  restored: {},
};

/** What another shard says of itself. */
export interface PeerState {
  readonly isOn: boolean;
  readonly seen: Vector;
  /** A digest of the clusters that it takes for the shards. */
  readonly roster: string;
  readonly held: readonly string[];
  readonly restored: Vector;
}

/** What the leader knows of another shard. */
export interface PeerReport {
  readonly clusterId: string;
  /** `refused`: a node answers, but it has an earlier version or is not that shard now. */
  readonly contact: 'ok' | 'silent' | 'refused';
  readonly fault: string;
  /** The hash of the token that it presents here; '' until it is known. */
  readonly key: string;
  readonly state: PeerState | null;
  /** The first records that differ although no change is on its way, and how many there are. */
  readonly differing: readonly string[];
  readonly differingCount: number;
}

/** It is named by the shard's number. */
export interface PeerRecord extends PeerReport {
  /** The cluster time since which records differ; 0 if none do. */
  readonly differingSince: number;
}

export interface JournalRecord {
  readonly change: SharedChange;
  /** When this shard took it: its position in the journal, and the cluster time. */
  readonly position: number;
  readonly at: number;
  /** How many of its writes have been reported as conflicts. */
  readonly reported: number;
}

/** A narrowing that this shard passes on when it has caught up. It is named by the fact's key. */
export interface PendingRecord {
  readonly write: Write;
  /** From a backup: its change. It is dropped if the other shards know that change. */
  readonly of: Vector | null;
}

export interface SyncRecords {
  /** There is one, whose name is ''. */
  readonly sync: SyncRecord;
  readonly peer: PeerRecord;
  readonly change: JournalRecord;
  readonly pending: PendingRecord;
  /** By a token's id: the number of its revocation. The oldest is dropped first. */
  readonly revoked: number;
}

/** The content of a shard_report. */
export interface SyncReport {
  readonly unsafe: readonly string[];
  readonly members?: readonly MemberAddress[];
  readonly peer?: PeerReport;
  /** What that shard has forgotten, and ids of tokens that it has revoked. */
  readonly settled?: Vector;
  readonly revoked?: readonly string[];
}
