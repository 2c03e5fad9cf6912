/**
 * The limits of the protocol, and those that no single part owns. The others are in each part's own
 * limits.ts. Anything that decides an outcome is a replicated setting instead (schema/settings.ts).
 * The lock machine uses only the sizes of operation version 1, which change only with that version.
 */

/** Bytes a request id that the caller chose (free-form) may have. */
export const REQUEST_ID_BYTES_MAX = 64;
/** Bytes of a session id, a session secret and a lease id: 128 random bits. */
export const ID_BYTES = 16;
/** Bytes of a trace id, W3C Trace Context. */
export const TRACE_ID_BYTES = 16;
/** Bytes of a lock name, least and most (UTF-8, no control characters). */
export const NAME_BYTES_MIN = 1;
export const NAME_BYTES_MAX = 512;
/** Bytes of metadata that a lease, a wait or a session may carry. */
export const METADATA_BYTES_MAX = 1_024;
/** Bytes of an owner name (deadlock detection). */
export const OWNER_BYTES_MAX = 128;
/** Bytes of the guard kind in a refusal report. */
export const GUARD_KIND_BYTES_MAX = 64;
/** Names that one acquire may ask for together, as far as they fit an operation. */
export const NAME_SET_MAX = 64;
/** This value of `wait_ms` asks for a wait that lasts as long as its session. */
export const WAIT_UNLIMITED_MS = 2 ** 32 - 1;
/** Permits of one semaphore. */
export const CAPACITY_MAX = 1_000_000;
/** Sequences above the cumulative ack that one request may acknowledge individually. */
export const ACKNOWLEDGED_SINGLES_MAX = 64;

/** A revision, a token, a sequence and a stamp stay below this: exact in a double. */
export const SAFE_INTEGER_MAX = 2 ** 53 - 1;

/** A restore leaves the other half of the revisions to the cluster that it makes. */
export const RESTORED_REVISION_MAX = 2 ** 52;

/** Body bytes of one frame on the client port. */
export const FRAME_BYTES_MAX = 1 << 20;
/** Bytes of one operation inside a frame. */
export const OPERATION_BYTES_MAX = 32 * 1_024;
/** Operations one frame may carry. */
export const FRAME_OPERATIONS_MAX = 8_192;
/** Rows in one page of a list or the inventory, when its caller names no limit, and at most. */
export const LIST_ROWS_DEFAULT = 100;
export const LIST_ROWS_MAX = 250;
/** Bytes of a cursor of the inventory. */
export const INVENTORY_CURSOR_BYTES_MAX = 64;
/** Bytes of a client name, and of a credential. */
export const CLIENT_NAME_BYTES_MAX = 64;
export const CREDENTIAL_BYTES_MAX = 8_192;
/** Bytes of the name of a principal, role or tenant, and of a list of roles, verbs or settings. */
export const ACCESS_NAME_BYTES_MAX = 64;
export const ACCESS_LIST_BYTES_MAX = 1_024;
/** Bytes of a `host:port`: a name of 253 bytes, or an IPv6 address in brackets. */
export const ADDRESS_BYTES_MAX = 260;
/** Bytes of a zone label. */
export const ZONE_BYTES_MAX = 64;
/** Array and map nesting that a decoder follows before it refuses. */
export const NESTING_DEPTH_MAX = 8;

/** Requests undecided on one connection. Full: stop reading that connection. */
export const CONNECTION_REQUESTS_MAX = 16_384;
/** Requests waiting for a decision over all connections of a node. Full: OVERLOADED. */
export const PENDING_REQUESTS_MAX = 65_536;
/** Extra capacity above that bound for renewals and releases. */
export const PENDING_RESERVE = 16_384;
/** Rows of a search, and sessions whose clients one request asks for. */
export const SEARCH_ROWS_DEFAULT = 50;
export const SEARCH_ROWS_MAX = 100;
/** Interval of progress notifications on an idle watch. */
export const WATCH_PROGRESS_MS = 5_000;
/** Events that one page of the audit stream shows, when its caller names no limit, and at most. */
export const AUDIT_ROWS_DEFAULT = 256;
export const AUDIT_ROWS_MAX = 512;
/** Holds and waits in one reply of a node, and in one page of a lock's history. */
export const HISTORY_SPANS_MAX = 256;
export const HISTORY_PAGE_SPANS_MAX = 1_000;
/** How long a page of the audit stream may wait for its first event. */
export const AUDIT_WAIT_MS_MAX = 30_000;
/** Events that an explain request visits, newest first, and how many it returns. */
export const EXPLAIN_VISITS_MAX = 16_384;
export const EXPLAIN_EVENTS_MAX = 16;
/** The `age_ms` of a node that has not caught up with a leader since it started. */
export const AGE_MS_UNKNOWN = 2 ** 31 - 1;

/** Time from receipt that a request may take when its caller names none, and at most. */
export const REQUEST_DEADLINE_DEFAULT_MS = 10_000;
export const REQUEST_DEADLINE_MAX_MS = 60_000;

/** The raft clock: one tick, and the default timers counted in it (50 ms, 300 to 600 ms). */
export const TICK_MS = 10;
export const HEARTBEAT_TICKS = 5;
export const ELECTION_TICKS_MIN = 30;
export const ELECTION_TICKS_MAX = 2 * ELECTION_TICKS_MIN;
/** Voters and learners of one shard. */
export const MEMBERS_MAX = 9;
/** Bytes of entries in one append message. At least one entry is always sent. */
export const APPEND_BYTES_MAX = 2 << 20;
/** Entries in one append message. */
export const APPEND_ENTRIES_MAX = 256;
/**
 * Applied entries and bytes kept in memory for followers; older ones are read from disk. The byte
 * limit is small so that under load entries are freed in the young generation.
 */
export const LOG_WINDOW_ENTRIES = 4_096;
export const LOG_WINDOW_BYTES = 4 << 20;
/** Body bytes of one frame on the peer port. */
export const PEER_FRAME_BYTES_MAX = 8 << 20;

/** Bytes of one log segment (one LMDB environment) before the next is opened. */
export const SEGMENT_BYTES_MAX = 64 << 20;
/** Appends handed to the log thread and not yet durable. */
export const LOG_APPENDS_MAX = 256;
/** From here on nothing more is proposed, and a leader's entries are dropped as if lost. */
export const LOG_APPENDS_PAUSE = 192;
/** Bytes that must stay free on the log's disk; a node that would go below ends. */
export const LOG_FREE_BYTES_MIN = 64 << 20;
/** Below this a node is low on disk: it gives up leadership and does not count for new leases. */
export const LOG_FREE_BYTES_LOW = 128 << 20;
/** A low node recovers, and may be handed leadership, at this much free space. */
export const LOG_FREE_BYTES_RECOVERED = 160 << 20;

/** Bytes of one chunk of a snapshot, and chunks of one snapshot. */
export const SNAPSHOT_CHUNK_BYTES_MAX = (1 << 20) + 16 * 1_024;
export const SNAPSHOT_CHUNKS_MAX = 16_384;
/** Bytes after which a chunk that is being written is closed, at the end of the row. */
export const SNAPSHOT_CHUNK_BYTES = 1 << 20;
/** Entries, or bytes of entries, applied since the last snapshot after which the next is made. */
export const SNAPSHOT_ENTRIES = 100_000;
export const SNAPSHOT_LOG_BYTES = 256 << 20;
/** A log that spans this time and has these bytes gets a snapshot, which bounds a history query. */
export const SNAPSHOT_SPAN_MS = 600_000;
export const SNAPSHOT_SPAN_BYTES = 8 << 20;
/** Entries before a snapshot that stay in the log for followers that are a little behind. */
export const LOG_TAIL_ENTRIES = 10_000;

/** Node ids are from 1 to this. */
export const NODE_ID_MAX = 0xffff;
/** The size of a membership record. */
export const MEMBERS_BYTES_MAX = 8 * 1_024;
/** Correlation numbers are from 1 to this. 0 marks a notice to the whole connection. */
export const CORRELATION_MAX = 2 ** 32 - 1;

/** Checks a relation between limits when their module is loaded. */
export function assertLimit(holds: boolean, relation: string): void {
  if (!holds) throw new Error(`limits contradict each other: ${relation}`);
}

assertLimit(OPERATION_BYTES_MAX < FRAME_BYTES_MAX, 'an operation fits a frame');
assertLimit(
  (NAME_SET_MAX / 2) * NAME_BYTES_MAX + METADATA_BYTES_MAX + OWNER_BYTES_MAX < OPERATION_BYTES_MAX,
  'the largest acquire fits an operation',
);
assertLimit(
  LIST_ROWS_MAX * (NAME_BYTES_MAX + METADATA_BYTES_MAX + 128) < FRAME_BYTES_MAX / 2,
  'a full page of locks, or of the inventory, is at most half a frame',
);
assertLimit(2 * APPEND_BYTES_MAX < PEER_FRAME_BYTES_MAX, 'an append message fits a peer frame');
assertLimit(
  SNAPSHOT_CHUNK_BYTES + 8 * METADATA_BYTES_MAX < SNAPSHOT_CHUNK_BYTES_MAX,
  'the row that closes a chunk fits it',
);
assertLimit(SNAPSHOT_CHUNK_BYTES_MAX < PEER_FRAME_BYTES_MAX / 2, 'a chunk fits a peer frame');
assertLimit(
  LOG_FREE_BYTES_MIN + SEGMENT_BYTES_MAX <= LOG_FREE_BYTES_LOW,
  'a low node is not full: it can still write a segment',
);
assertLimit(LOG_FREE_BYTES_LOW < LOG_FREE_BYTES_RECOVERED, 'the low-disk threshold has hysteresis');
assertLimit(SEGMENT_BYTES_MAX < SNAPSHOT_LOG_BYTES, 'a low node makes snapshots more often');
assertLimit(LOG_TAIL_ENTRIES < SNAPSHOT_ENTRIES, 'a snapshot frees more log than stays');
assertLimit(
  AUDIT_ROWS_MAX *
    (NAME_BYTES_MAX + REQUEST_ID_BYTES_MAX + OWNER_BYTES_MAX + METADATA_BYTES_MAX + 224) <
    FRAME_BYTES_MAX,
  'a page of the audit stream fits a frame, with an actor and a reason in each row',
);
assertLimit(
  HISTORY_SPANS_MAX * (NAME_BYTES_MAX + 2 * METADATA_BYTES_MAX) < FRAME_BYTES_MAX,
  'a part of a history fits a frame, with metadata and names in each span',
);
assertLimit(AUDIT_WAIT_MS_MAX < REQUEST_DEADLINE_MAX_MS, 'a page can wait within its deadline');
assertLimit(HEARTBEAT_TICKS * 4 < ELECTION_TICKS_MIN, 'three heartbeats may be lost');
assertLimit(APPEND_BYTES_MAX <= LOG_WINDOW_BYTES, 'the newest entry stays in memory');
assertLimit(LOG_APPENDS_PAUSE + 32 < LOG_APPENDS_MAX, 'terms and votes still fit a full log queue');

/** A node of a replaced cluster counts as stopped after this silence. A live one calls sooner. */
export const OLD_NODE_SILENT_MS = 3_000;
/** The same for an old shard, which calls each address in turn and may wait for a timeout. */
export const OLD_SHARD_SILENT_MS = 15_000;
