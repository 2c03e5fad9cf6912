/** The limits of Raft and the lock tables. */

/** Rounds that a leader tracks for all nodes. Full: a further one is aborted. */
export const LEADER_READ_ROUNDS_MAX = 1_024;
/** Changed records per table that may stay unhashed; most change again before a digest is read. */
export const DIGEST_LEFT_MAX = 1 << 17;

/** The election timeout doubles with each further term without a leader, this many times. */
export const ELECTION_DOUBLINGS_MAX = 4;
/** Election timeouts that a transfer or a forwarded read may take on slow disks and links. */
export const SLOW_EXCHANGE_TIMEOUTS_MAX = 16;
/** Append messages and bytes sent to one follower and not yet acknowledged. */
export const INFLIGHT_APPENDS_MAX = 64;
export const INFLIGHT_BYTES_MAX = 8 << 20;
/** Bytes of entries deferred for one follower. Full: they are sent. */
export const DEFERRED_BYTES_MAX = 64 * 1_024;
/** … and for how long. This is also the commit delay when a non-deferred voter fails. */
export const DEFERRED_TICKS_MAX = 2;
