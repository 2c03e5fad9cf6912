/**
 * The interfaces through which a replica does I/O. Each has a real and a simulated implementation,
 * and both pass the same conformance tests.
 */

import type { LockMachine } from '../core/locks/lock-machine.js';
import type { HardState, Loss } from '../core/raft/effects.js';
import type { Entry, Message } from '../core/raft/message.js';
import type { AuditRow } from '../wire/client/audit.js';
import type { HistoryPart, HistoryPosition } from '../wire/client/history.js';
import type { PackValue } from '../wire/msgpack/writer.js';
import type { Origin } from './base/origin.js';
import type { TokenVerifier } from './base/signed-token.js';

/** One write to the log. Requests are carried out strictly in order. */
export interface AppendRequest {
  /** Rises by one with each request; comes back in onDurable. */
  readonly appendId: number;
  /**
   * Index of an installed snapshot, 0 for none. The log is emptied and continues after it. This
   * precedes the truncation and the entries.
   */
  readonly resetTo: number;
  /** First index to truncate before appending, 0 for none. */
  readonly truncateFrom: number;
  /** Consecutive entries; the log borrows their bytes until onDurable(appendId). */
  readonly entries: readonly Entry[];
  /** Term and vote to store before the entries, or null when unchanged. */
  readonly hardState: HardState | null;
  /** The commit index known now: stored as a hint for the next start, never trusted as more. */
  readonly commitIndex: number;
}

/** What the log found when it was opened. */
export interface LogState {
  readonly hardState: HardState;
  /** First index stored, 1 until segments are dropped; lastIndex + 1 when empty. */
  readonly firstIndex: number;
  /** Last index stored; when empty that of the snapshot before it, 0 without one. */
  readonly lastIndex: number;
  /** Pairs: an index at which a new term starts, and that term, ascending. */
  readonly termStarts: readonly { readonly index: number; readonly term: number }[];
  /** Every entry that changes the members, the oldest first. */
  readonly memberships: readonly Entry[];
  /** The newest entries, consecutive up to lastIndex, bounded by LOG_WINDOW_*. */
  readonly tail: readonly Entry[];
  /** Highest commit index that was stored beside an entry; 0 when none. */
  readonly commitIndex: number;
}

/** Called by a log on the main thread, never from inside append or read. */
export interface LogEvents {
  /** All requests up to this one are on disk: fdatasync has returned. */
  onDurable(appendId: number): void;
  /** Entries from `fromIndex` on, at least one, bounded by bytes; empty when cut meanwhile. */
  onRead(readId: number, entries: readonly Entry[]): void;
}

/** The durable log. A device failure ends the node (I10) and is never returned to the caller. */
export interface LogPort {
  append(request: AppendRequest): void;
  /** Reads entries fromIndex … toIndex, stopping early at `bytesMax`; answers with onRead. */
  read(readId: number, fromIndex: number, toIndex: number, bytesMax: number): void;
  close(): Promise<void>;
}

/** A snapshot that is written but not yet published. */
export interface SnapshotDraft {
  readonly index: number;
  readonly digest: string;
  readonly bytes: number;
}

/** Another node's snapshot: verified, durable, and the newest of this node. */
export interface FetchedSnapshot {
  readonly index: number;
  readonly term: number;
  readonly bytes: number;
  /** The state at that index. Ownership passes to the receiver. */
  readonly machine: LockMachine;
}

/** Called by a SnapshotPort on the main thread, never from inside its methods. */
export interface SnapshotEvents {
  /** Null if the job failed; the reason has been logged. */
  onDraft(draft: SnapshotDraft | null): void;
  /** The snapshot at `index` is published, and the log begins with `firstIndex`. */
  onKept(index: number, firstIndex: number): void;
  /** The draft is gone. */
  onDiscarded(): void;
  /** Null: nothing was fetched; the leader offers again. */
  onFetched(snapshot: FetchedSnapshot | null): void;
}

/**
 * Makes, keeps and fetches snapshots: long work on other threads, one job at a time. The caller
 * waits for a job's event before it asks for the next.
 */
export interface SnapshotPort {
  /** Another node has read chunks of the newest snapshot in the last seconds. */
  readonly isPinned: boolean;
  /** `live` will soon be copied. Each call does a small part of what can be done beforehand. */
  prepareCopy?(live: LockMachine): void;
  /**
   * Writes a draft of the state at `index` by replaying the log, then calls onDraft. If `live` is
   * given, it may be copied during the call instead.
   * @param isUrgent somebody waits for it, so it does not yield the CPU to other work
   */
  make(index: number, live: LockMachine | null, isUrgent: boolean): void;
  /** Publishes the draft at `index`; the log before `logFrom` may then be dropped. */
  keep(index: number, logFrom: number): void;
  /** The draft at `index` is wrong: its digest is not `digest`. */
  discard(index: number, digest: string): void;
  /** Fetches the newest snapshot of a node, of at least `index`: onFetched. */
  fetch(nodeId: number, index: number): void;
}

export interface HistoryRequest {
  readonly readId: number;
  /** First revision wanted. */
  readonly from: number;
  /** First bytes of the names. */
  readonly prefix: Uint8Array;
  /** If given, a name must also begin with one of these. */
  readonly within?: readonly Uint8Array[] | undefined;
  /** Rows wanted at most. */
  readonly limit: number;
  /** Index and revision of the applied state: `from` is at or below. */
  readonly appliedIndex: number;
  readonly revision: number;
}

/** Events that are no longer in memory, read from disk. */
export interface HistoryPage {
  readonly rows: readonly AuditRow[];
  /** The first revision that the page does not cover; `from` when there was not time enough. */
  readonly next: number;
  /** The events that it covers, which are fewer than its revisions if those have jumped. */
  readonly visits?: number;
}

/** Asks for the holds, waits and delays of some locks that overlap a range of time. */
export interface SpanQuery {
  /** One lock, or with `isPrefix` some prefixes that do not overlap. */
  readonly names: readonly Uint8Array[];
  readonly isPrefix: boolean;
  /** In ms since 1970, both included. */
  readonly sinceMs: number;
  readonly untilMs: number;
  readonly position: HistoryPosition;
  /** The number of this node's shard. */
  readonly shard: number;
}

/** The end of the applied log. */
export interface LogHead {
  readonly index: number;
  /** The last entries up to `index`. All earlier ones are sealed. */
  readonly unsealed: readonly Uint8Array[];
  /** The time of day minus the cluster time, at `index`. */
  readonly offsetMs: number;
  /** False if later entries may be committed. */
  readonly isCurrent: boolean;
}

export interface SpanRequest {
  readonly query: SpanQuery;
  /** Spans wanted at most. */
  readonly limit: number;
  readonly head: Omit<LogHead, 'unsealed'>;
  /** The data of an applied entry, if it is still in memory. It is valid during the call only. */
  entryAt(index: number): Uint8Array | undefined;
}

export interface SpanPage {
  readonly part: HistoryPart;
  /** The numbers of the shards that existed in the time that the part covers. */
  readonly shards: readonly number[];
  /** The number of entries and events that were replayed for this page. */
  readonly work: number;
  /** True if the query is refused, because its locks have too many spans at a time. */
  readonly hasTooMany?: boolean;
}

/** Called by a HistoryPort on the main thread, never from inside its methods. */
export interface HistoryEvents {
  /** Null: it cannot be read. `resumesAt` is then the next revision that may be, or 0. */
  onHistory(readId: number, page: HistoryPage | null, resumesAt?: number): void;
  onSpans(page: SpanPage): void;
}

/** Reads committed events from snapshots and log: long work on another thread. */
export interface HistoryPort {
  /** The first revision after the last gap; without a history, one that has no event yet. */
  readonly oldestRevision: number;
  /** The first revision before any gap. Absent if that is `oldestRevision`. */
  readonly earliestRevision?: number;
  read(request: HistoryRequest): void;
  /** Works on a query for a short time, and then calls onSpans. Only one may be under way. */
  findSpans(request: SpanRequest): void;
}

/** Sends to the other replicas. Lossy by contract: raft repeats what matters. */
export interface PeerPort {
  send(message: Message): void;
  /** The feature level that a member has announced on the link that is up; 0 without a link. */
  levelOf(nodeId: number): number;
  /** Whether the link on which this node sends to a member is up. Absent if that is not known. */
  reaches?(nodeId: number): boolean;
  /** End of turn: one write for each peer that got messages. */
  flush(): void;
}

/** Elapsed time that never steps: µs since an arbitrary start, as a double. */
export interface ClockPort {
  nowUs(): number;
}

export interface EntropyPort {
  /** Writes 16 random bytes at `offset`. */
  fill16(target: Uint8Array, offset: number): void;
}

/** What authentication and the audit of callers need from outside the replica. */
export interface SecurityPort {
  /** True when this node enforced authentication before it was started. */
  readonly wasAuthEnabled: boolean;
  /** For a node that joined: the index of the membership that it joined with. */
  readonly joinedIndex?: number;
  /** True while new callers cannot verify this node, because its certificate has expired. */
  readonly isCertificateExpired?: boolean;
  /** True if this node admits nobody while authentication is off. */
  readonly isAuthRequired?: boolean;
  /** True while a joining node may still stop over its settings, so no quorum may rely on it. */
  readonly mayRefuseCluster?: boolean;
  /** True if the cluster admits nobody until `init --auth` has added its token. */
  readonly startsClosed?: boolean;
  /** Absent: no JSON Web Token is valid. */
  readonly verifier?: TokenVerifier;
  /** The members that are not known to encrypt their data, this node included. */
  unencryptedMembers?(): readonly number[];
  /** A change of the bindings has given an open connection to another principal. */
  onPrincipalChanged?(before: string, now: string, origin: Origin): void;
  /** As `submit`, for the last uses of tokens. Their loss is no loss of an audit note. */
  submitUses?(operation: PackValue[]): void;
  /** The SHA-256 of a bearer token, in hexadecimal. */
  hashToken(token: Uint8Array): string;
  /** The wall clock. Only the expiry of tokens depends on it, and the audit stream shows it. */
  unixMs(): number;
  /** One of these, or of this node's listeners, that is outside loopback; null for none. */
  exposedAddress(memberAddresses: readonly string[]): string | null;
  /** The members that are not known to use TLS, this node included. */
  plainMembers(): readonly number[];
  /** Has the leader log an operation as the cluster's own, later than this call. */
  submit(operation: PackValue[]): void;
  /** `cause` is for the operator, and holds no secret. */
  onUnauthenticated(cause: string, origin: Origin): void;
  /** A caller without a token was refused because of its `certificateFault`. */
  onBadCertificate?(origin: Origin): void;
}

/** The answer of a `shard_exchange`, or why there is none. `code` is null if no node replied. */
export type ShardReply = Uint8Array | { readonly code: number | null; readonly message: string };

/** Sends `shard_exchange` to a client address. */
export interface ShardLinkPort {
  /** Calls `then` once and within a bounded time, but never from inside this call. */
  ask(address: string, request: Uint8Array, then: (reply: ShardReply) => void): void;
  /** Logs a text, unless this process has logged it before. It must not contain a caller's text. */
  warnOnce?(text: string): void;
}

/** Schedules a turn. Requests made before it runs are coalesced. */
export interface TurnPort {
  /** After the events that are readable now have been handled. */
  soon(): void;
  /** After about this many µs, unless soon() comes first. */
  after(us: number): void;
}

/** The socket side of one client connection. */
export interface Transport {
  /** Bytes handed to flush() that the peer has not taken yet. */
  readonly backlogBytes: number;
  /** Writes what the connection's out buffer holds, in one write, and empties it. */
  flush(): void;
  /** Flushes, then closes. Idempotent. */
  close(): void;
  pauseReading(): void;
  resumeReading(): void;
  /**
   * Gives the connection one of its port's places, unless it has one. Returns null, or the limit
   * that it would exceed. Absent if the transport is bounded in another way.
   */
  takePlace?(kind: CallerKind): number | null;
  /** Closes `old` at once and takes its place. False if `old` has no place on this port. */
  inheritPlace?(old: Transport): boolean;
  /** Dials the leader for this connection. Absent if the transport cannot be relayed. */
  relay?(leaderId: number, events: RelayEvents): RelayLink;
}

/** Streams may fill only a share of a port. Successors, members and operators have reserves. */
export type CallerKind = 'stream' | 'client' | 'successor' | 'member' | 'operator';

/** Neither method is called inside a call of the replica, or after `RelayLink.end`. */
export interface RelayEvents {
  onAccepted(): void;
  /** The leader has not accepted the relay, or either side has closed it. */
  onEnd(): void;
}

export interface RelayLink {
  /** Flushes the client's connection, reports it as closed, and passes all later bytes on. */
  start(): void;
  /** Closes the leader's side, and after start() the client's too. Idempotent. */
  end(): void;
}

/** Remembers across restarts that this node lacks entries which it has acknowledged. */
export interface LossPort {
  /** The loss that was on disk when the node started. */
  readonly stored: Loss | undefined;
  /** The record is durable when this returns, unless the disk refuses it. */
  store(loss: Loss): void;
}
