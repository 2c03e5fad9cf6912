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
/**
 * While the journal is short, a change stays this long. A shard that is being added then still gets
 * it, and a script can repeat a removal at each shard.
 */
export const CHANGE_KEPT_MS = 60_000;
export const SHORT_JOURNAL_CHANGES = 512;
export const PAGE_REQUESTS_MAX = 128;
/** A merge puts this many facts into effect in one step. */
export const STORED_AT_ONCE_MAX = 256;

/** A write that did not take effect. */
export interface Conflict {
  /** `discarded`: what authorised it was revoked. `overridden`: a concurrent write has won. */
  readonly cause: 'discarded' | 'overridden';
  readonly shard: string;
  readonly principal: string;
  readonly keys: readonly string[];
  /** Cluster time. */
  readonly at: number;
  /** From feature level 11: the id of its change. */
  readonly id?: string;
}

/** The client address of a member, and its HTTP address: '' without one, null until it is known. */
export type MemberAddress = readonly [client: string, http: string | null];

/**
 * A shard's own progress. It is either *starting* (`isOn` is false) or *exchanging*. It goes from
 * the first state to the second once (start.ts), and only a restore takes it back.
 */
export interface SyncRecord {
  /**
   * At feature level 10, the tokens for the other shards are derived from it. It is '' until the
   * first report, and again from level 11, where no secret is stored.
   */
  readonly secret: string;
  /**
   * False while starting: the shard collects the others' changes without putting them into effect,
   * and notes only its own narrowings, as pending records. True once it has caught up with every
   * other shard. From then on it journals its own changes, and has no pending record.
   */
  readonly isOn: boolean;
  /**
   * Every change that the shard has or has had. It never falls, and `change.seen <= seen` for each
   * change in the journal, because a change is taken only after all that it has seen.
   */
  readonly seen: Vector;
  /**
   * The changes that have left the journal, or that came with the configuration which a starting
   * shard was given. `settled <= seen`, and the journal has the changes between the two.
   */
  readonly settled: Vector;
  /**
   * How many changes this shard has ever put into its journal. `record.position <= position` for
   * each of them. Positions order the journal by arrival, and mean nothing in another shard.
   */
  readonly position: number;
  /**
   * True while the journal has changes that are not in effect. While exchanging, that lasts only
   * until the report that follows them in the same entry. While starting, it lasts until the end.
   */
  readonly isBehind: boolean;
  /**
   * The facts that this shard cannot change now without cutting off members or exposing tokens, as
   * of the leader's last report. An example is `setting/tls` while a member has no certificate.
   */
  readonly unsafe: readonly string[];
  /**
   * The deferred facts: those of `unsafe` to which the last merge gave another value. While there
   * are any, each report merges again, this shard forgets nothing, and the others keep the changes
   * that write them. It is empty while starting.
   */
  readonly held: readonly string[];
  /** The members' addresses as of the last report. When they change, the layout follows. */
  readonly members: readonly MemberAddress[];
  /** The last CONFLICTS_MAX, the oldest first. They are for the operator, and decide nothing. */
  readonly conflicts: readonly Conflict[];
  /** While starting after a restore: the changes that the backup had seen. Otherwise empty. */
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

/** What another shard says of itself. SyncRecord explains the fields. */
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
  /** Its feature level, once that is 11 or more. From then on, no backup has its token. */
  readonly level?: number;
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
  /** From feature level 11: it is from a backup, and was made again during the start. */
  readonly isRepeated?: true;
  /** From feature level 12: the request of a removal. */
  readonly by?: Pick<SharedChange, 'request' | 'principal'>;
}

/** The digest of a request, and when or after how many ms it may be forgotten. */
export type TimedRequest = readonly [digest: string, ms: number];

/** Requests whose changes have left the journal. Pages are named by rising numbers. */
export interface RequestPage {
  /** The latest cluster time of its requests. */
  readonly until: number;
  readonly requests: readonly TimedRequest[];
}

/** By each other shard's cluster id: the hash of the token that the leader presents there. */
export type LinkKeys = Readonly<Record<string, string>>;

export interface SyncRecords {
  /** There is one, whose name is ''. */
  readonly sync: SyncRecord;
  readonly peer: PeerRecord;
  readonly change: JournalRecord;
  readonly pending: PendingRecord;
  /** By a token's id: the number of its revocation. The oldest is dropped first. */
  readonly revoked: number;
  /** These two exist from feature level 11. There is one record of keys, whose name is ''. */
  readonly requests: RequestPage;
  readonly keys: LinkKeys;
}

/** The content of a shard_report. */
export interface SyncReport {
  readonly unsafe: readonly string[];
  readonly members?: readonly MemberAddress[];
  readonly peer?: PeerReport;
  /** What that shard has forgotten, and ids of tokens that it has revoked. */
  readonly settled?: Vector;
  readonly revoked?: readonly string[];
  /** From feature level 11: requests that it remembers, each with the ms that it has left. */
  readonly requests?: readonly TimedRequest[];
  /** From feature level 11: the keys for the leader's new secret. */
  readonly keys?: LinkKeys;
}
