/**
 * The compile-time limits, with the relations between them checked at load. Anything that decides
 * an outcome is a replicated setting instead (schema/settings.ts). The lock machine uses only the
 * sizes of operation version 1, which change only with that version.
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
export const CREDENTIAL_BYTES_MAX = 1_024;
/** Bytes of the name of a principal, role or tenant, and of a list of roles, verbs or settings. */
export const ACCESS_NAME_BYTES_MAX = 64;
export const ACCESS_LIST_BYTES_MAX = 1_024;
/** Bytes of a `host:port`: a name of 253 bytes, or an IPv6 address in brackets. */
export const ADDRESS_BYTES_MAX = 260;
/** Bytes of a zone label. */
export const ZONE_BYTES_MAX = 64;
/** Array and map nesting that a decoder follows before it refuses. */
export const NESTING_DEPTH_MAX = 8;

/** Operations and bytes after which an open batch is closed without waiting for its gap. */
export const BATCH_OPERATIONS_MAX = 4_096;
export const BATCH_BYTES_MAX = 1 << 20;
/** Batches that a leader proposes before the oldest of them is applied. Full: stop reading. */
export const BATCHES_IN_FLIGHT_MAX = 64;
/** Operations after which a turn begins no further entry, and yields to sockets and timers. */
export const APPLY_OPERATIONS_MAX = 16_384;
/**
 * Time after which a turn stops applying, even inside an entry, so that heartbeats are answered.
 */
export const APPLY_US_MAX = 10_000;
/** Steps of the lock machine (commands, or records in a loop) between two reads of the clock. */
export const APPLY_SLICE_STEPS = 64;
/** Events buffered before the replica records them; few enough to stay in the CPU cache. */
export const APPLY_EVENTS_MAX = 32;
/** Committed entries that a follower may leave unapplied until its acknowledgement is sent. */
export const APPLY_PUT_OFF_ENTRIES_MAX = 2;
/** … and for how long. */
export const APPLY_PUT_OFF_US_MAX = 10_000;
/** The longest that an open batch waits for more operations under load. */
export const BATCH_GAP_US_MAX = 5_000;
/** … and while a large batch is in flight, which keeps the nodes busy meanwhile. */
export const BATCH_BUSY_GAP_US_MAX = 15_000;

/** Client connections a node accepts. Full: the new one is closed with OVERLOADED. */
export const CONNECTIONS_MAX = 10_000;
/** Requests undecided on one connection. Full: stop reading that connection. */
export const CONNECTION_REQUESTS_MAX = 16_384;
/** Bytes of unsent replies on one connection. Past it: stop reading; past twice it: close. */
export const CONNECTION_OUT_BYTES_MAX = 8 << 20;
/** Queued acquires awaiting a result on one connection. Full: LIMIT `waits`. */
export const CONNECTION_WAITS_MAX = 16_384;
/** Requests waiting for a decision over all connections of a node. Full: OVERLOADED. */
export const PENDING_REQUESTS_MAX = 65_536;
/** Extra capacity above that bound for renewals and releases. */
export const PENDING_RESERVE = 16_384;
/** Reads waiting for their read point on one node. Full: OVERLOADED. */
export const PENDING_READS_MAX = 16_384;
/** Requests of high priority have a bucket of this multiple of a rate, and of at least so many. */
export const PRIORITY_RATE_FACTOR = 4;
export const PRIORITY_RATE_LEAST = 1_000;
/** Buckets of rate limits that a node starts within a second. Full: the older ones are refilled. */
export const RATE_BUCKETS_MAX = 100_000;
/** A session with fewer stored results may use the reserve above `sessionResultsMax`. */
export const LIGHT_SESSION_RESULTS_MAX = 16;
/** Bytes of records after which a page of principals, roles or quotas ends. */
export const ACCESS_PAGE_BYTES = 32 * 1_024;
/** Equal refusals, and equal privileged reads, make one audit event in this time on each node. */
export const NOTE_REFUSAL_MS = 1_000;
export const NOTE_READ_MS = 60_000;
/** Different audit notes of one principal in that time. More: merged without name and address. */
export const NOTE_NAMES_MAX = 32;
/** Audit notes that a node keeps until the leader has logged them. Full: counted as dropped. */
export const NOTES_WAITING_MAX = 4_096;
/** Names or slots that one page visits, and the cost of each against the turn's byte budget. */
export const LIST_VISITS_MAX = 10_000;
export const LIST_VISIT_BYTES = 64;
/** Rows of a search, and sessions whose clients one request asks for. */
export const SEARCH_ROWS_DEFAULT = 50;
export const SEARCH_ROWS_MAX = 100;
/** Work that a search does in one turn, and the cost of a unit against the turn's byte budget. */
export const SEARCH_WORK_MAX = 32_768;
export const SEARCH_WORK_BYTES = 8;
/** Bytes of read replies that one turn encodes, and the minimum cost of a reply. */
export const READ_BYTES_PER_TURN = 512 * 1_024;
export const READ_BYTES_LEAST = 4_096;
/** Time after which a turn answers no further read; likewise for the events of watches. */
export const READ_US_MAX = 5_000;
/** Time after which a turn writes to no further connection. The next turn continues. */
export const FLUSH_US_MAX = 10_000;
/** Read rounds of one node that are not confirmed. Full: reads gather for the next one. */
export const READ_ROUNDS_MAX = 64;
/** Rounds that a leader tracks for all nodes. Full: a further one is aborted. */
export const LEADER_READ_ROUNDS_MAX = 1_024;
/** A read round is repeated after this long, or longer on slow links: a message may be lost. */
export const READ_ROUND_MS_MAX = 250;
/** Waiters that a get shows. */
export const GET_WAITERS_MAX = 100;
/** Events that a node keeps for watches, bytes of their names, and how many it starts with. */
export const WATCH_EVENTS_KEPT = 131_072;
export const WATCH_NAME_BYTES_KEPT = 8 << 20;
export const WATCH_EVENTS_LEAST = 1_024;
/** Watches of one connection and of one node. Full: LIMIT `watches`. */
export const CONNECTION_WATCHES_MAX = 1_024;
export const WATCHES_MAX = 50_000;
/** Unread bytes at which delivery to a watcher pauses. */
export const WATCH_OUT_BYTES_MAX = 1 << 20;
/** Event rows in one part of a watch. */
export const WATCH_ROWS_MAX = 512;
/** Events and snapshot rows that one turn visits for watches that are catching up. */
export const WATCH_CATCH_UP_MAX = 16_384;
/** Interval of progress notifications on an idle watch. */
export const WATCH_PROGRESS_MS = 5_000;
/** Bytes that a turn copies to live watches, and the least for one message. The rest catch up. */
export const WATCH_BYTES_PER_TURN = 2 << 20;
export const WATCH_BYTES_LEAST = 128;
/** Events that one page of the audit stream shows, when its caller names no limit, and at most. */
export const AUDIT_ROWS_DEFAULT = 256;
export const AUDIT_ROWS_MAX = 512;
/** How long a page of the audit stream may wait for its first event. */
export const AUDIT_WAIT_MS_MAX = 30_000;
/** Pages of the audit stream that one node has not answered. Full: OVERLOADED. */
export const AUDIT_READS_MAX = 1_024;
/** Events that one turn visits for audit pages. */
export const AUDIT_VISITS_MAX = 8_192;
/** Events that an explain request visits, newest first, and how many it returns. */
export const EXPLAIN_VISITS_MAX = 16_384;
export const EXPLAIN_EVENTS_MAX = 16;
/** Newest events sampled for hot locks and principals, and how many ranks are reported. */
export const HOT_EVENTS_MAX = 1_024;
export const HOT_RANKS_MAX = 3;
/** Older segments and snapshots that a node retains for the audit stream. */
export const HISTORY_BYTES_KEPT = 512 << 20;
/** Time that the history thread spends on one page before it returns a partial one. */
export const HISTORY_SLICE_MS = 500;
/** Delay of a history reply after the machine ran out of file descriptors or memory. */
export const HISTORY_REST_MS = 250;
/** The history thread exits after being idle this long. */
export const HISTORY_IDLE_MS = 30_000;
/** Replay cursors that the history thread caches. */
export const HISTORY_CURSORS_MAX = 2;
/** A guard's refusals are reported this often for one lock, at most. */
export const REFUSAL_REPORT_MS = 1_000;
/** Locks of which one process keeps refusals until then. Full: counted as dropped, not reported. */
export const REFUSED_LOCKS_MAX = 1_024;
/** Requests whose body or answer a write proxy holds. Full: OVERLOADED, the body is not kept. */
export const PROXY_REQUESTS_MAX = 128;
/** Changed records per table that may stay unhashed; most change again before a digest is read. */
export const DIGEST_LEFT_MAX = 1 << 17;
/** A digest flush hashes this many more records each turn, and all the rest after so many turns. */
export const DIGEST_RECORDS_STEP = 1_024;
export const DIGEST_TURNS_MAX = 128;
/** Time after which a turn hashes no further records for it. */
export const DIGEST_US_MAX = 15_000;
/** Slots that the memory scrub rehashes per tick. */
export const MEMORY_SCRUB_SLOTS_PER_TICK = 16;
/** Default read rate of the disk scrub. */
export const SCRUB_BYTES_PER_SECOND = 4 << 20;
/** Pause between scrub passes, and delay before the first. */
export const SCRUB_PAUSE_MS = 3_600_000;
export const SCRUB_START_MS = 60_000;
/** Extra delay per node id. A pass seals a segment, which a majority should not do at once. */
export const SCRUB_STAGGER_MS = 10_000;
/** Minimum time between the starts of two passes, also for requested ones. */
export const SCRUB_SPACING_MS = 2_000;
/** How often a pass checks whether the node is behind, and the threshold in entries. */
export const SCRUB_POLL_MS = 2_000;
export const SCRUB_BEHIND_ENTRIES = 1_024;
/** The node also counts as behind when an operation is undecided for this long. */
export const SCRUB_BEHIND_MS = 500;
/** Delay before suspected damage is read again. */
export const SCRUB_REST_MS = 1_000;
/** Scrub faults that a node keeps in memory. Further ones are only logged. */
export const SCRUB_FAULTS_KEPT = 64;
/** Body bytes of one HTTP request. */
export const HTTP_BODY_BYTES_MAX = 64 * 1_024;
/** Bytes of the request line and all headers, on the node:http engine. More: status 431. */
export const HTTP_HEADER_BYTES_MAX = 64 * 1_024;
/** A request that has not arrived completely after this long gets status 408. */
export const HTTP_RECEIVE_MS_MAX = 60_000;
/** Pipelined requests that wait on one connection. Further ones: OVERLOADED. */
export const HTTP_PIPELINED_MAX = 1_024;
/** Connections of the node:http engine. Full: the new one is closed. */
export const HTTP_CONNECTIONS_MAX = 40_000;
/** Refused HTTP connections whose request is awaited, and for how long. Full: the oldest closes. */
export const REFUSED_WAITING_MAX = 256;
export const REFUSED_WAIT_MS = 1_000;
/** An idle connection stays open this long: a load balancer (60 to 600 s) must close it first. */
export const HTTP_KEEP_ALIVE_MS = 620_000;
/** HTTP requests that one node has not answered, waits included. Full: OVERLOADED. */
export const HTTP_CALLS_MAX = 8_192;
/** Extra capacity above that bound for renewals and releases. */
export const HTTP_CALLS_RESERVE = 2_048;
/** Credentials for which a gateway keeps upstreams. Full: idle ones are closed, else OVERLOADED. */
export const HTTP_CALLERS_MAX = 1_024;
export const HTTP_CALLER_IDLE_MS = 60_000;
/** HTTP requests whose refusal waits for a linearizable read. Full: OVERLOADED. */
export const HTTP_CONFIRMING_MAX = 1_024;
/** Attached sessions that a gateway upstream remembers. Full: all are attached again. */
export const HTTP_ATTACHED_MAX = 10_000;
/** Streams of events that one node serves over HTTP. Full: OVERLOADED. */
export const HTTP_STREAMS_MAX = 10_000;
/** How long a former leader may still answer forwarded requests. */
export const FORWARD_LINGER_MS = 2_000;
/** Once another node leads, requests to a silent former leader are abandoned after this long. */
export const FORWARD_SILENCE_MS = 300;
/** A forwarded request is abandoned this long after its own deadline. */
export const FORWARD_SLACK_MS = 1_000;
/** /readyz requires that a follower has applied what the leader had committed this long ago. */
export const READY_AGE_MS_MAX = 1_500;
/** The `age_ms` of a node that has not caught up with a leader since it started. */
export const AGE_MS_UNKNOWN = 2 ** 31 - 1;
/** Cluster health: a member's time to answer, and how long a result and a connection are kept. */
export const MEMBER_POLL_MS_MAX = 2_000;
export const MEMBER_POLL_REUSE_MS = 500;
export const MEMBER_POLL_IDLE_MS = 30_000;
/** A member with more committed entries to apply is shown as behind. */
export const MEMBER_LAG_ENTRIES_MAX = 5_000;
/** A frame must be complete this long after its first byte, or the connection is closed. */
export const FRAME_TIMEOUT_MS = 30_000;
/** A client that leaves its replies unread this long, past the bound on them, is disconnected. */
export const UNREAD_MS_MAX = 120_000;
/** Connections that may each hold a large incomplete frame before their hello was accepted. */
export const EARLY_FRAMES_MAX = 32;
/** From this size on, such a frame counts as large. A hello is smaller. */
export const EARLY_FRAME_BYTES = 4_096;
/** The time from accepting a connection to the end of its TLS handshake. */
export const TLS_HANDSHAKE_MS_MAX = 10_000;
/** Unfinished TLS handshakes on one port. Full: an older one is closed. */
export const TLS_HANDSHAKES_MAX = 512;
/** TLS handshakes that one port starts between two turns, since each takes about 1 ms of CPU. */
export const TLS_HANDSHAKES_PER_TURN = 4;
/** A connection closed by the node is read to its end this long, so that a last reply arrives. */
export const CLOSE_LINGER_MS = 2_000;
/** An idle connection is probed by TCP after this long: half-open ones go away. */
export const KEEPALIVE_MS = 30_000;

/** Time from receipt that a request may take when its caller names none, and at most. */
export const REQUEST_DEADLINE_DEFAULT_MS = 10_000;
export const REQUEST_DEADLINE_MAX_MS = 60_000;

/** The raft clock: one tick, and the default timers counted in it (50 ms, 300 to 600 ms). */
export const TICK_MS = 10;
export const HEARTBEAT_TICKS = 5;
export const ELECTION_TICKS_MIN = 30;
export const ELECTION_TICKS_MAX = 2 * ELECTION_TICKS_MIN;
/** The election timeout doubles with each further term without a leader, this many times. */
export const ELECTION_DOUBLINGS_MAX = 4;
/** Election timeouts that a transfer or a forwarded read may take on slow disks and links. */
export const SLOW_EXCHANGE_TIMEOUTS_MAX = 16;
/** Voters and learners of one shard. */
export const MEMBERS_MAX = 9;
/** A learner that lacks more entries is not made a voter: a majority would wait for it. */
export const PROMOTE_BEHIND_ENTRIES_MAX = 1_000;
/** Append messages and bytes sent to one follower and not yet acknowledged. */
export const INFLIGHT_APPENDS_MAX = 64;
export const INFLIGHT_BYTES_MAX = 8 << 20;
/** Bytes of entries deferred for one follower. Full: they are sent. */
export const DEFERRED_BYTES_MAX = 64 * 1_024;
/** … and for how long. This is also the commit delay when a non-deferred voter fails. */
export const DEFERRED_TICKS_MAX = 2;
/** Thrifty replication is on while batches are at most this far apart. */
export const THRIFTY_GAP_US_MAX = 20_000;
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
/** Heap of the log thread, whose records are not on it. Full: the node ends. */
export const LOG_THREAD_HEAP_MIB_MAX = 256;
/** Body bytes of one frame on the peer port. */
export const PEER_FRAME_BYTES_MAX = 8 << 20;
/** Bytes queued for one peer. Past it messages are dropped; raft sends again. */
export const PEER_OUT_BYTES_MAX = 32 << 20;
/** Connections on the peer port at once, and body bytes of one frame before its hello passed. */
export const PEER_CONNECTIONS_MAX = 64;
export const PEER_HANDSHAKE_BYTES_MAX = 64 * 1_024;
/** Timeout of a connect, a hello or a bootstrap reply. */
export const PEER_HANDSHAKE_MS_MAX = 2_000;
/** Pause before a peer is dialled again: doubled from the least to the greatest, with jitter. */
export const PEER_BACKOFF_MS_MIN = 20;
export const PEER_BACKOFF_MS_MAX = 500;
/** Probe interval of a peer link, and the unanswered probes after which it reconnects. */
export const PEER_PROBE_MS = 1_000;
export const PEER_PROBES_LOST_MAX = 3;

/** Bytes of one log segment (one LMDB environment) before the next is opened. */
export const SEGMENT_BYTES_MAX = 64 << 20;
/** A durable commit that takes longer than this ends the node. */
export const LOG_SILENCE_MS_MAX = 20_000;
/** Appends handed to the log thread and not yet durable. */
export const LOG_APPENDS_MAX = 256;
/** From here on nothing more is proposed, and a leader's entries are dropped as if lost. */
export const LOG_APPENDS_PAUSE = 192;
/** The shared ring that carries append requests to the log thread; a power of two. */
export const LOG_RING_BYTES = 4 << 20;
/** Bytes that the log thread puts into one transaction before it commits. */
export const LOG_GROUP_BYTES_MAX = 16 << 20;
/** Bytes that must stay free on the log's disk; a node that would go below ends. */
export const LOG_FREE_BYTES_MIN = 64 << 20;
/** Below this a node is low on disk: it gives up leadership and does not count for new leases. */
export const LOG_FREE_BYTES_LOW = 128 << 20;
/** A low node recovers, and may be handed leadership, at this much free space. */
export const LOG_FREE_BYTES_RECOVERED = 160 << 20;
/** Interval of free space checks, and the pause after a failure to create the ballast. */
export const SPACE_POLL_MS = 250;
/** The same interval while at least this many bytes are free. */
export const SPACE_POLL_AMPLE_MS = 2_000;
export const SPACE_AMPLE_BYTES = 8 * 2 ** 30;
export const BALLAST_PAUSE_MS = 60_000;
/** How long a voter's report of its free space is valid. */
export const SPACE_REPORT_TICKS_MAX = 100;
/** Interval between a low leader's attempts to transfer leadership. */
export const LOW_HAND_OVER_TICKS = 1_000;

/** Bytes of one chunk of a snapshot, and chunks of one snapshot. */
export const SNAPSHOT_CHUNK_BYTES_MAX = (1 << 20) + 16 * 1_024;
export const SNAPSHOT_CHUNKS_MAX = 16_384;
/** Bytes after which a chunk that is being written is closed, at the end of the row. */
export const SNAPSHOT_CHUNK_BYTES = 1 << 20;
/** Rows of a snapshot that are read between two turns. */
export const SNAPSHOT_ROWS_AT_ONCE = 500;
/** Timeout for one chunk of a snapshot transfer. */
export const SNAPSHOT_ANSWER_MS_MAX = 10_000;
/** A leader makes no snapshot while chunks of the last one are read at least this often. */
export const SNAPSHOT_PINNED_MS = 15_000;
/** Interval at which a backup polls for its snapshot. */
export const BACKUP_ROUND_MS = 200;
/** Entries, or bytes of entries, applied since the last snapshot after which the next is made. */
export const SNAPSHOT_ENTRIES = 100_000;
export const SNAPSHOT_LOG_BYTES = 256 << 20;
/** Memory of a state that is copied for a snapshot in one turn. More: the log is replayed. */
export const STATE_IMAGE_BYTES_MAX = 40 << 20;
/** Entries before a snapshot that stay in the log for followers that are a little behind. */
export const LOG_TAIL_ENTRIES = 10_000;

/**
 * Cluster time that one turn may add, so that a stalled leader does not expire leases on waking.
 */
export const CLOCK_STEP_MS_MAX = 1_000;
/** While a record has a deadline, an idle leader appends at least this often. */
export const PULSE_MS = 200;
/** Entries that a leader keeps in flight while more leases are overdue than one entry expires. */
export const SWEEPS_IN_FLIGHT_MAX = 4;
/** How often a node renews the implicit sessions of its waiting connections. */
export const KEEP_WAITS_MS = 3_000;
/** Waits that one keep-alive names: it must fit an operation. */
export const KEEP_WAITS_PLACES_MAX = 2_000;
/** Waits that one tick visits for keep-alives; the next tick continues. */
export const KEEP_WAITS_VISITS_MAX = 32_768;

function assertLimit(holds: boolean, relation: string): void {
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
assertLimit(
  BATCH_BYTES_MAX + OPERATION_BYTES_MAX < APPEND_BYTES_MAX,
  'a full batch fits an append message',
);
assertLimit(2 * APPEND_BYTES_MAX < PEER_FRAME_BYTES_MAX, 'an append message fits a peer frame');
assertLimit(
  SNAPSHOT_CHUNK_BYTES + 8 * METADATA_BYTES_MAX < SNAPSHOT_CHUNK_BYTES_MAX,
  'the row that closes a chunk fits it',
);
assertLimit(SNAPSHOT_CHUNK_BYTES_MAX < PEER_FRAME_BYTES_MAX / 2, 'a chunk fits a peer frame');
assertLimit(
  SNAPSHOT_ANSWER_MS_MAX < SNAPSHOT_PINNED_MS,
  'a snapshot is not replaced under a node that still fetches it',
);
assertLimit(
  LOG_FREE_BYTES_MIN + SEGMENT_BYTES_MAX <= LOG_FREE_BYTES_LOW,
  'a low node is not full: it can still write a segment',
);
assertLimit(LOG_FREE_BYTES_LOW < LOG_FREE_BYTES_RECOVERED, 'the low-disk threshold has hysteresis');
assertLimit(
  SPACE_REPORT_TICKS_MAX > ELECTION_TICKS_MAX,
  'a lost quorum is not mistaken for full disks',
);
assertLimit(SEGMENT_BYTES_MAX < SNAPSHOT_LOG_BYTES, 'a low node makes snapshots more often');
assertLimit(LOG_TAIL_ENTRIES < SNAPSHOT_ENTRIES, 'a snapshot frees more log than stays');
assertLimit(
  HTTP_CALLS_MAX + HTTP_CALLS_RESERVE < CONNECTION_REQUESTS_MAX,
  'the HTTP gateway never reaches the request limit of its connection',
);
assertLimit(
  HTTP_CALLS_MAX + HTTP_CALLS_RESERVE + HTTP_STREAMS_MAX + CONNECTIONS_MAX < HTTP_CONNECTIONS_MAX,
  'requests, streams and WebSockets are refused with an answer before connections are dropped',
);
assertLimit(HTTP_BODY_BYTES_MAX > OPERATION_BYTES_MAX, 'an operation fits a body');
assertLimit(
  (WATCH_EVENTS_KEPT & (WATCH_EVENTS_KEPT - 1)) === 0,
  'the event capacity is a power of two',
);
assertLimit(
  (WATCH_EVENTS_LEAST & (WATCH_EVENTS_LEAST - 1)) === 0,
  'the initial event capacity is a power of two',
);
assertLimit(
  WATCH_NAME_BYTES_KEPT % WATCH_EVENTS_KEPT === 0,
  'the names kept are a whole number of bytes an event',
);
assertLimit(
  WATCH_ROWS_MAX * (NAME_BYTES_MAX + 64) < FRAME_BYTES_MAX / 2,
  'a part of a watch is at most half a frame',
);
assertLimit(
  AUDIT_ROWS_MAX *
    (NAME_BYTES_MAX + REQUEST_ID_BYTES_MAX + OWNER_BYTES_MAX + METADATA_BYTES_MAX + 192) <
    FRAME_BYTES_MAX,
  'a page of the audit stream fits a frame, with an actor and a reason in each row',
);
assertLimit(AUDIT_WAIT_MS_MAX < REQUEST_DEADLINE_MAX_MS, 'a page can wait within its deadline');
assertLimit(HEARTBEAT_TICKS * 4 < ELECTION_TICKS_MIN, 'three heartbeats may be lost');
assertLimit(BATCH_BUSY_GAP_US_MAX < PULSE_MS * 1_000, 'a batch that waits delays no pulse');
assertLimit(PULSE_MS < CLOCK_STEP_MS_MAX, 'a pulse never runs into the clock cap');
assertLimit((LOG_RING_BYTES & (LOG_RING_BYTES - 1)) === 0, 'the ring is a power of two');
assertLimit(APPEND_BYTES_MAX <= LOG_WINDOW_BYTES, 'the newest entry stays in memory');
assertLimit(BATCH_BYTES_MAX <= LOG_RING_BYTES / 4, 'a typical batch fits the ring');
assertLimit(BATCHES_IN_FLIGHT_MAX < LOG_APPENDS_PAUSE, 'the log queue holds every batch in flight');
assertLimit(LOG_APPENDS_PAUSE + 32 < LOG_APPENDS_MAX, 'terms and votes still fit a full log queue');

/** Node ids are from 1 to this. */
export const NODE_ID_MAX = 0xffff;
/** The size of a membership record. */
export const MEMBERS_BYTES_MAX = 8 * 1_024;
/** Correlation numbers are from 1 to this. 0 marks a notice to the whole connection. */
export const CORRELATION_MAX = 2 ** 32 - 1;
