/** The limits of a replica: batches, the work of one turn, reads, watches and waits. */
import {
  APPEND_BYTES_MAX,
  assertLimit,
  ELECTION_TICKS_MAX,
  FRAME_BYTES_MAX,
  LOG_APPENDS_PAUSE,
  NAME_BYTES_MAX,
  OPERATION_BYTES_MAX,
} from '../limits.js';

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
/** How long a follower may leave those entries unapplied. */
export const APPLY_PUT_OFF_US_MAX = 10_000;
/** The longest that an open batch waits for more operations under load. */
export const BATCH_GAP_US_MAX = 5_000;
/** The longest wait while a large batch is in flight, which keeps the nodes busy meanwhile. */
export const BATCH_BUSY_GAP_US_MAX = 15_000;

/** A node sends heartbeats between sockets once its ticks are this far beyond their interval. */
export const BUSY_SLACK_TICKS = 2;
/** Those heartbeats stop after this long without a tick, so that a stuck leader is replaced. */
export const BUSY_BEATS_MS_MAX = 3_000;

/** Connections of the client port, if the limit on open files allows. Full: LIMIT `connections`. */
export const CONNECTIONS_MAX = 10_000;
/** Client connections that a follower relays to the leader. Full: OVERLOADED. */
export const RELAYS_MAX = 2_048;
/** Relays that are connecting to the leader's peer port at once. Full: the next one waits. */
export const RELAY_DIALS_MAX = 24;
/** A client pings a late leader every 150 ms, so a connection that is silent for longer is dead. */
export const REPLACED_SILENCE_MS = 450;
/** When an operation has waited this long for its commit, the leader admits less new work. */
export const SHED_WAIT_MS = 1_000;
/** How often the leader adjusts the number of undecided operations that it allows. */
export const SHED_REVIEW_MS = 250;
/** That number is at least this, so that one request per connection is deferred, not refused. */
export const SHED_PENDING_LEAST = CONNECTIONS_MAX;
/** Steps of a compaction's lag. Each halves the rate of new work. */
export const COMPACTION_LAG_MAX = 6;
/** The rate of new work when the compaction's lag is at COMPACTION_LAG_MAX. */
export const THROTTLE_BYTES_PER_S_LEAST = 256 * 1_024;
/** New work may be this far ahead of that rate. More: OVERLOADED. */
export const THROTTLE_DEBT_MS_MAX = 1_000;
/** In overload, a tenant is served while it uses less than this part of what is allowed. */
export const LIGHT_TENANT_SHARE = 1 / 16;
/** How long a member's report of its lag is valid. */
export const LAG_REPORT_MS_MAX = 3_000;
/** Bytes of unsent replies on one connection. Past it: stop reading; past twice it: close. */
export const CONNECTION_OUT_BYTES_MAX = 8 << 20;
/** Queued acquires awaiting a result on one connection. Full: LIMIT `waits`. */
export const CONNECTION_WAITS_MAX = 16_384;
/** Reads waiting for their read point on one node. Full: OVERLOADED. */
export const PENDING_READS_MAX = 16_384;
/** Further places, for the read of the shard map before a change of the configuration. */
export const OPERATOR_READS_RESERVE = 64;
/** Requests of high priority have a bucket of this multiple of a rate, and of at least so many. */
export const PRIORITY_RATE_FACTOR = 4;
export const PRIORITY_RATE_LEAST = 1_000;
/** Buckets of rate limits that a node starts within a second. Full: the older ones are refilled. */
export const RATE_BUCKETS_MAX = 100_000;
/** A bucket owes at most this many seconds of its rate. */
export const RATE_DEBT_S_MAX = 60;
/** Seconds of its rate that a tenant has as credit for acquiring sets. It refills in a minute. */
export const SET_CREDIT_S = 10;
/** Watches that catch up, audit pages and lists of own leases get at least this rate. */
export const BULK_RATE_LEAST = 1_000;
/** A tenant's unapplied operations may cost its rate ÷ the share, but at least the second value. */
export const UNAPPLIED_RATE_SHARE = 20;
export const UNAPPLIED_COST_LEAST = 64;
/** The unapplied operations of a tenant without a rate may cost this. Full: LIMIT `operations`. */
export const UNAPPLIED_COST_UNRATED = 8_192;
/** A session with fewer stored results may use the reserve above `sessionResultsMax`. */
export const LIGHT_SESSION_RESULTS_MAX = 16;
/** Near the bound on stored results, a caller with this many recent requests is never slowed. */
export const QUIET_REQUESTS = 8;
/** Callers whose recent requests are counted for that pacing. Further callers are not slowed. */
export const BUSY_CALLERS_MAX = 65_536;
/** Bytes of records after which a page of principals, roles or quotas ends. */
export const ACCESS_PAGE_BYTES = 32 * 1_024;
/** Equal refusals, and equal privileged reads, make one audit event in this time on each node. */
export const NOTE_REFUSAL_MS = 1_000;
export const NOTE_READ_MS = 60_000;
/** Different audit notes of one principal in that time. More: merged without name and address. */
export const NOTE_NAMES_MAX = 32;
/** Names or slots that one page visits, and the cost of each against the turn's byte budget. */
export const LIST_VISITS_MAX = 10_000;
export const LIST_VISIT_BYTES = 64;
/** Work that a search does in one turn, and the cost of a unit against the turn's byte budget. */
export const SEARCH_WORK_MAX = 32_768;
export const SEARCH_WORK_BYTES = 8;
/** The work per turn for a caller with a rate, whose searches should not delay other callers. */
export const SEARCH_WORK_RATED_MAX = 4_096;
/** Bytes of read replies that one turn encodes, and the minimum cost of a reply. */
export const READ_BYTES_PER_TURN = 512 * 1_024;
export const READ_BYTES_LEAST = 4_096;
/** Time after which a turn answers no further read; likewise for the events of watches. */
export const READ_US_MAX = 5_000;
/** Time after which a turn writes to no further connection. The next turn continues. */
export const FLUSH_US_MAX = 10_000;
/** Read rounds of one node that are not confirmed. Full: reads gather for the next one. */
export const READ_ROUNDS_MAX = 64;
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
/** Streams of one session on one node. Full: the oldest ends with LIMIT `watches`. */
export const SESSION_WATCHERS_MAX = 4;
/** Unread bytes at which delivery to a watcher pauses. */
export const WATCH_OUT_BYTES_MAX = 1 << 20;
/** Event rows in one part of a watch. */
export const WATCH_ROWS_MAX = 512;
/** Events and snapshot rows that one turn visits for watches that are catching up. */
export const WATCH_CATCH_UP_MAX = 16_384;
/** A watch is charged this cost for making the history replay from an earlier revision. */
export const WATCH_SWEEP_COST = 500;
/** Events after which a turn pauses an entry, so that watches get them before the ring wraps. */
export const WATCH_ENTRY_EVENTS_MAX = 6_144;
/** Bytes that a turn copies to live watches, and the least for one message. The rest catch up. */
export const WATCH_BYTES_PER_TURN = 2 << 20;
export const WATCH_BYTES_LEAST = 128;
/** Pages of the audit stream that one node has not answered. Full: OVERLOADED. */
export const AUDIT_READS_MAX = 1_024;
/** History queries that one node has not answered. Full: OVERLOADED. */
export const HISTORY_QUERIES_MAX = 256;
/** The history thread waits this long for the caller of a query that is half done. */
export const HISTORY_RETURN_US = 1_000_000;
/** Events that one turn visits for audit pages. */
export const AUDIT_VISITS_MAX = 8_192;
/** Newest events sampled for hot locks and principals, and how many ranks are reported. */
export const HOT_EVENTS_MAX = 1_024;
export const HOT_RANKS_MAX = 3;
/** A digest flush hashes this many more records each turn, and all the rest after so many turns. */
export const DIGEST_RECORDS_STEP = 1_024;
export const DIGEST_TURNS_MAX = 128;
/** A turn stops hashing records for the digest after this time. */
export const DIGEST_US_MAX = 15_000;
/** Changed records are hashed during this last part of the log before a snapshot is due. */
export const HASH_AHEAD_SHARE = 1 / 64;
/** In that part, each entry hashes this many records per table, and one more per so many bytes. */
export const HASH_AHEAD_ENTRY_RECORDS = 128;
export const HASH_AHEAD_RECORD_BYTES = 16;
/** The most records of each table that one turn hashes ahead. */
export const HASH_AHEAD_RECORDS_MAX = 4_096;
/** The memory and the worker for a copy of the state are prepared during this last part. */
export const PREPARE_COPY_SHARE = 1 / 16;

/** A learner that lacks more entries is not made a voter: a majority would wait for it. */
export const PROMOTE_BEHIND_ENTRIES_MAX = 1_000;
/** How long a change of the membership waits for the remaining voters to store an entry. */
export const CHANGE_CONFIRM_MS = 15_000;
/** How long a membership change waits for a voter to catch up, or to link with the others. */
export const CHANGE_SETTLE_MS = 3_000;
/** Thrifty replication is on while batches are at most this far apart. */
export const THRIFTY_GAP_US_MAX = 20_000;

/** How long a voter's report of its free space is valid. */
export const SPACE_REPORT_TICKS_MAX = 100;
/** Interval between a low leader's attempts to transfer leadership. */
export const LOW_TRANSFER_TICKS = 1_000;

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

assertLimit(
  BATCH_BYTES_MAX + OPERATION_BYTES_MAX < APPEND_BYTES_MAX,
  'a full batch fits an append message',
);
assertLimit(
  SPACE_REPORT_TICKS_MAX > ELECTION_TICKS_MAX,
  'a lost quorum is not mistaken for full disks',
);
assertLimit(
  (WATCH_EVENTS_KEPT & (WATCH_EVENTS_KEPT - 1)) === 0,
  'the event capacity is a power of two',
);
assertLimit(
  (WATCH_EVENTS_LEAST & (WATCH_EVENTS_LEAST - 1)) === 0,
  'the initial event capacity is a power of two',
);
assertLimit(
  Number.isInteger(Math.log2(WATCH_NAME_BYTES_KEPT / WATCH_EVENTS_KEPT)),
  'the bytes of names kept for an event are a power of two',
);
assertLimit(
  WATCH_ROWS_MAX * (NAME_BYTES_MAX + 64) < FRAME_BYTES_MAX / 2,
  'a part of a watch is at most half a frame',
);
assertLimit(BATCH_BUSY_GAP_US_MAX < PULSE_MS * 1_000, 'a batch that waits delays no pulse');
assertLimit(PULSE_MS < CLOCK_STEP_MS_MAX, 'a pulse never runs into the clock cap');
assertLimit(BATCHES_IN_FLIGHT_MAX < LOG_APPENDS_PAUSE, 'the log queue holds every batch in flight');

/** Connections to a node that each principal with `settings` or `auth` may have beyond a quota. */
export const OPERATOR_CONNECTIONS_RESERVE = 8;
/** Only operators may take the last places in the table of disabled names. */
export const OPERATOR_DISABLED_RESERVE = 32;

/** A leader asks each other shard for changes this often; more often after one. */
export const SYNC_POLL_MS = 500;
export const SYNC_POLL_MS_LEAST = 50;
/** A change that its client sends to every shard is passed on only after this time. */
export const SYNC_HEAD_START_MS = 1_000;
/** A node whose state is older than this does not answer another shard. */
export const SYNC_AGE_MS_MAX = 1_500;
export const SYNC_PAGE_BYTES = 128 * 1_024;
/** How many differing records are named, and how many revoked tokens one report carries. */
export const SYNC_NAMES_MAX = 16;
export const SYNC_NAME_BYTES_MAX = 96;
export const SYNC_REVOKED_MAX = 256;
/** While this many changes wait for another shard, only those that narrow access are taken. */
export const SYNC_JOURNAL_MAX = 4_096;
/** Tenants share this many more, of disabled names and made in one shard. Full: LIMIT `changes`. */
export const SYNC_TENANT_CHANGES_MAX = 1_024;
/** The journal may have this many times as many, with those that only a merge still needs. */
export const SYNC_RETAINED_FACTOR = 4;

/** A follower whose state is older than this adds nothing to the failures that are tolerated. */
export const STALLED_AGE_MS = 5_000;
/** A node that has waited this long for a disk write adds nothing to the tolerated failures. */
export const DISK_SLOW_MS = 2_000;
/** Once such writes add up to this, a follower is not ready, provided that the others are quick. */
export const DISK_LASTING_MS = 5_000;
/** A disk counts as sound again after this long without such a write. */
export const DISK_RECOVERED_MS = 10_000;

/** If the known clocks of the voters disagree, a new leader waits this long for the other ones. */
export const VOTER_CLOCKS_WAIT_MS = 200;
