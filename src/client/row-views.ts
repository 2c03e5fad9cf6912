/** The types of what reads return. `npm run docs` generates this file from src/schema/rows. */

/** `exclusive`: one holder. `shared`: any number of readers. `semaphore`: permits of a capacity. */
export type LockMode = 'exclusive' | 'shared' | 'semaphore';

/** The type of an event. */
export type EventType =
  /** A lease was granted, upgraded or taken over. place: the waiter’s, if it waited. */
  | 'granted'
  /** A lease ended, and the lock has no other holder. cause: how it ended. */
  | 'ended'
  /** An acquire joined the queue. place: the waiter’s. */
  | 'queued'
  /** A waiter left the queue without a grant. place: the waiter’s. cause: the result code. */
  | 'left'
  /** A name or a prefix was disabled. place: 1 for a prefix. */
  | 'disabled'
  /** A name or a prefix was enabled. place: 1 for a prefix. */
  | 'enabled'
  /** An admin command or a privileged read was rejected. cause: the error code. */
  | 'refused'
  /**
   * A guard rejected a token. place: the highest token that the resource had seen. cause:
   * STALE_TOKEN.
   */
  | 'fenced'
  /** An operator ended a session. cause: forced. */
  | 'expelled'
  /** The membership changed. place: the node. cause: added (1), promoted (2) or removed (3). */
  | 'members'
  /** A principal, token or role, or authentication, was changed. */
  | 'access'
  /** A setting, quota or policy was changed. */
  | 'settings'
  /** A principal made a privileged read. The name is its prefix. */
  | 'read'
  /** A restore ended every lease, and bumped the revision. */
  | 'restored'
  /** An operator shortened the grace period of a restore. place: the ms that are left. */
  | 'grace'
  /** A lease ended, and others still hold the lock. cause: how it ended. */
  | 'share_ended'
  /** An exclusive lease became shared. */
  | 'downgraded'
  /** The lock delay or minimum hold of a lease is over. cause: expired or forced. */
  | 'delay_ended'
  /** A waiter asks the holders to give way. place: the waiter’s. */
  | 'yield_requested'
  /**
   * The shard map changed. The revision may have jumped. place: the revision of the previous event.
   * cause: layout (1), given (2), copied (3), attached (4) or paused (5).
   */
  | 'shards'
  /**
   * A new leader raised the revision to the floor that the clock gives. place: the revision of the
   * previous event.
   */
  | 'jumped';

/** The options of a lease or wait. Each is absent where it does not apply. */
export interface TermsView {
  /** How it holds or wants the lock; absent means exclusive. */
  readonly mode?: LockMode;
  /** The permits that it takes of a semaphore. */
  readonly permits?: number;
  /** The most permits that it allows all holders together. */
  readonly capacity?: number;
  /** The number of locks in its set; their names are not shown. */
  readonly setSize?: number;
  /** Who acquired, for deadlock detection. */
  readonly owner?: string;
  /** How long the lock stays unavailable after an unfinished end. */
  readonly lockDelayMs?: number;
  /** The longest hold, over all renewals. */
  readonly holdMsMax?: number;
  /** How long the lock stays taken, even if released earlier. */
  readonly holdMsMin?: number;
  /** True if this waiter asks the holders to give way. */
  readonly askYield?: boolean;
  /** True under a policy with best-effort fencing. */
  readonly bestEffort?: boolean;
}

/** The options of an event’s lease or wait. */
export interface EventTermsView extends TermsView {
  /** Granted: the token that an upgrade or a take-over replaces. */
  readonly previousToken?: number;
  /** Ended, share_ended: when the delay of the lease is over. Cluster time, ms. */
  readonly unavailableUntilMs?: number;
}

/** A holder of a lock. */
export interface HolderView extends TermsView {
  /** The fencing token of the lease. */
  readonly token: number;
  /** When it was granted. Cluster time, ms. */
  readonly sinceMs: number;
  /** When it ends unless it is renewed. Cluster time, ms. */
  readonly deadlineMs: number;
  /** When it was last renewed itself. Cluster time, ms. */
  readonly lastRenewedMs: number;
  /** The principal that it belongs to. */
  readonly principal: number;
  /** True if a session keeps it alive. */
  readonly inSession: boolean;
  /** The metadata that its client gave. */
  readonly metadata: Uint8Array | null;
  /** The name of the process with its session; needs the verb inventory. */
  readonly client?: string;
  /** The name of its principal; needs the verb audit. */
  readonly principalName?: string;
}

/** A queued acquire. */
export interface WaiterView extends TermsView {
  /** The revision at which it was queued; smaller is earlier, not a rank. */
  readonly place: number;
  /** When it was queued. Cluster time, ms. */
  readonly sinceMs: number;
  /** When it runs out, or its session does. Cluster time, ms. */
  readonly untilMs: number;
  /** The principal that it belongs to. */
  readonly principal: number;
  /** The metadata that its client gave. */
  readonly metadata: Uint8Array | null;
  /** The name of the process with its session; needs the verb inventory. */
  readonly client?: string;
  /** The name of its principal; needs the verb audit. */
  readonly principalName?: string;
}

/** One lock. Compare its times only with its `clusterTimeMs`. */
export interface LockSummary {
  /** The name of the lock. */
  readonly name: string;
  /** The revision of its last grant or end; 0 for none. */
  readonly revision: number;
  /** The oldest holder. */
  readonly holder: HolderView | null;
  /** The number of waiters in the queue. */
  readonly waiters: number;
  /** Whether the resource must check this lock’s tokens. */
  readonly fencing: string;
  /** How it is in use; null without a holder, delay or capacity. */
  readonly mode: LockMode | null;
  /** The least of the holders and delays, else the first waiter’s. */
  readonly capacity?: number;
  /** How many of them holders and delays have. */
  readonly permitsTaken?: number;
  /** The number of holders. */
  readonly holderCount: number;
  /** The oldest 100, oldest first; in a list of locks, only the oldest. */
  readonly holders: readonly HolderView[];
  /** When its oldest delay is over. Cluster time, ms. */
  readonly unavailableUntilMs?: number;
  /** The option that caused that delay. */
  readonly delay?: 'lock_delay' | 'hold_ms_min';
  /** True while a waiter asks the holders to give way. */
  readonly yieldRequested?: true;
  /** When the state was read. Cluster time, ms. */
  readonly clusterTimeMs: number;
  /** With shards: the one whose times, revisions and numbers of principals these are. */
  readonly shard?: string;
}

/** The rule that disables a lock. */
export interface DisabledView {
  /** The name of a lock, or a prefix of names. */
  readonly name: string;
  /** True if the name is a prefix. */
  readonly isPrefix: boolean;
  /** The revision at which it was made. */
  readonly revision: number;
  /** When it was made. Cluster time, ms. */
  readonly sinceMs: number;
  /** The principal that made it. */
  readonly principal: number;
  /** The name that the operator gave. */
  readonly actor: string;
  /** The reason that the operator gave. */
  readonly reason: string;
}

/** One committed event. */
export interface LockEvent extends EventTermsView {
  /** What happened. */
  readonly type: EventType;
  /** The revision of the event. */
  readonly revision: number;
  /** The lock or prefix; empty if the event has none. */
  readonly name: string;
  /** The fencing token concerned, or 0. */
  readonly token: number;
  /** The revision at which the waiter was queued, or 0; see also the type. */
  readonly place: number;
  /** How a lease ended, a result code, or a change of the membership. */
  readonly cause: string | null;
  /** Whose lease, wait or session it is; otherwise who asked. */
  readonly principal: number;
  /** The time of its log entry. Cluster time, ms. */
  readonly clusterTimeMs: number;
  /** With shards: the one whose times, revisions and numbers of principals these are. */
  readonly shard?: string;
}

/** One committed event, with what caused it. */
export interface AuditEvent extends LockEvent {
  /** Cluster id and revision; the same for ever, and no other event’s. */
  readonly id: string;
  /** The version of this form. */
  readonly schema: number;
  /**
   * The leader’s wall clock in ms since 1970, for information only; absent below feature level 10.
   */
  readonly wallTimeMs?: number;
  /** The index of its log entry. */
  readonly logIndex: number;
  /** The principal that caused it; 0 is the cluster, as for an expiry. */
  readonly actor: number;
  /** The command that caused it; null if time did. */
  readonly command: string | null;
  /** Its free-form id; the client shows bytes as `hex:` and digits. */
  readonly requestId: string | null;
  /** The sequence of the command in its session. */
  readonly sequence: number | null;
  /** Its session, or the one that was expelled. 32 hexadecimal digits. */
  readonly sessionId: string | null;
  /** The trace of the command. 32 hexadecimal digits. */
  readonly traceId: string | null;
  /** The name that the operator gave, or the kind of guard. */
  readonly askedBy: string | null;
  /** The reason that the operator gave. */
  readonly reason: string | null;
  /** How many stale tokens or attempts were refused. */
  readonly refusals: number | null;
  /**
   * The fields of a change of access or settings, by their names in HTTP; `operation`, `node_id`
   * and `address` of a privileged read or a refused attempt; never a secret.
   */
  readonly detail: Readonly<Record<string, string | number>> | null;
  /** The name of the principal, if it has one. */
  readonly principalName: string | null;
  /** The name of the actor, if it has one. */
  readonly actorName: string | null;
}

/** One hold, wait or delay of one lock. */
export interface HistorySpan extends TermsView {
  /** A delay keeps the lock taken after a hold. */
  readonly kind: 'hold' | 'wait' | 'delay';
  /** The name of the lock. */
  readonly name: string;
  /** Of the lease; 0 for a wait that got none. */
  readonly token: number;
  /** The revision at which it began. */
  readonly revision: number;
  /** When it began, in ms since 1970 by the leader’s clock. */
  readonly startMs: number;
  /** When it ended; null if it goes on, or `cause` is unknown. */
  readonly endMs: number | null;
  /** From the start to the end, outages included. */
  readonly durationMs: number | null;
  /** How it ended, such as released, expired, granted or wait_timeout; null if it goes on. */
  readonly cause: string | null;
  /** True if a time was computed from cluster time. */
  readonly isEstimated: boolean;
  /** The principal that it belongs to. */
  readonly principal: number;
  /** The name that the principal had then. */
  readonly principalName: string | null;
  /** Its session. 32 hexadecimal digits. */
  readonly sessionId: string | null;
  /** The name of the process; needs the verb inventory. */
  readonly client: string | null;
  /** The metadata that its client gave. */
  readonly metadata: Uint8Array | null;
  /** With shards: the one whose times, revisions and numbers of principals these are. */
  readonly shard?: string;
}

/** A live session. */
export interface ListedSession {
  /** The id of the session. 32 hexadecimal digits. */
  readonly id: string;
  /** Its time to live. */
  readonly ttlMs: number;
  /** When it was last renewed itself. Cluster time, ms. */
  readonly lastRenewedMs: number;
  /** When it ends unless it is renewed. Cluster time, ms. */
  readonly deadlineMs: number;
  /** True if it holds a lock; explain names the latest ones. */
  readonly hasLeases: boolean;
  /** The principal that it belongs to. */
  readonly principal: number;
  /** The metadata that its client gave. */
  readonly metadata: Uint8Array | null;
  /** When the state was read. Cluster time, ms. */
  readonly clusterTimeMs: number;
  /** With shards: the one whose times, revisions and numbers of principals these are. */
  readonly shard?: string;
}

/** A queued acquire. A set is listed once for each name. */
export interface ListedWait extends WaiterView {
  /** The name of the lock. */
  readonly name: string;
  /** Its session, if it has one. 32 hexadecimal digits. */
  readonly sessionId: string | null;
  /** When the state was read. Cluster time, ms. */
  readonly clusterTimeMs: number;
  /** With shards: the one whose times, revisions and numbers of principals these are. */
  readonly shard?: string;
}

/** The client at the other end of a connection. */
export interface ListedCaller {
  /** The node that has the connection. */
  readonly nodeId: number;
  /** Its number, counted from the start of that node. */
  readonly connection: number;
  /** An IP address, or "http" or "websocket" for the HTTP port. */
  readonly address: string;
  /** The name from the client’s handshake. */
  readonly clientName: string | null;
  /** The principal that it belongs to. */
  readonly principal: number;
}

/** A connection of one node. */
export interface ListedConnection extends ListedCaller {
  /** Its requests that are not decided yet. */
  readonly unanswered: number;
  /** Its queued acquires. */
  readonly waits: number;
  /** Its watches. */
  readonly watches: number;
  /** The bytes that are buffered for the client. */
  readonly unsentBytes: number;
}

/** A watch at one node. */
export interface ListedWatch extends ListedCaller {
  /** The name of a lock, or a prefix of names. */
  readonly name: string;
  /** True if the name is a prefix. */
  readonly isPrefix: boolean;
  /** Every event below this revision has been sent. */
  readonly nextRevision: number;
  /** True while the client reads too slowly. */
  readonly isBlocked: boolean;
}
