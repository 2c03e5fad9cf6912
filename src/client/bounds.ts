/** The client's own limits and defaults. Those of the protocol are in src/limits.ts. */
import { CONNECTION_REQUESTS_MAX, PENDING_REQUESTS_MAX } from '../limits.js';

/** How long acquire and withLock wait for a lock when the caller names no wait_ms. */
export const WAIT_DEFAULT_MS = 10_000;
/** One request of an unlimited wait, if the cluster is of a version that limits every wait. */
export const WAIT_PART_MS = 3_600_000;
/** A session that is kept past its safe deadline is checked this often for waits that need it. */
export const OVERDUE_CHECK_MS = 1_000;
/** TTL of the session that a client opens for its own acquires. */
export const SHARED_SESSION_TTL_MS = 30_000;
/** Sessions with a shorter TTL that a client keeps in one shard, for further waits on a lock. */
export const SHORT_SESSIONS_MAX = 4;
/** A short session is closed after one to two of these periods without use. */
export const SHORT_SESSION_IDLE_MS = 10_000;
/** How long close() may take when the caller names no deadline. */
export const CLOSE_DEADLINE_DEFAULT_MS = 2_000;
/** A close waits this long for work that it has told to stop, but not past its own deadline. */
export const WORK_STOP_MS = 2_000;
/** The client warns when a reentrant acquire has waited this long for its turn. */
export const TURN_WARNING_MS = 10_000;
/** A close that waits for work or holders looks this often whether they have ended. */
export const CLOSE_LOOK_MS = 10;
/** The longest `drainTimeoutMs`. */
export const DRAIN_TIMEOUT_MS_MAX = 86_400_000;

/** An aborted acquire waits this long for the cluster; the rest is done in the background. */
export const ABORT_WAIT_MS = 1_500;

/** How long acquireInOrder first keeps a lock out of order, after a deadlock. It doubles. */
export const OUT_OF_ORDER_MS = 250;

/** Requests unanswered on one connection, without queued waits. Full: others wait in the client. */
export const IN_FLIGHT_MAX = 8_192;
/** One event loop turn's requests are written in parts of this size, so the node starts early. */
export const WRITE_REQUESTS_MAX = 512;
/** Requests that wait in the client for a connection. Full: OVERLOADED, outcome none. */
export const WAITING_REQUESTS_MAX = 65_536;
/** Sequences of one session in flight or unacknowledged. Full: the next acquire waits. */
export const SESSION_SEQUENCES_MAX = 1_024;
/** The pause after an `acknowledge` has failed. */
export const ACKNOWLEDGE_PAUSE_MS = 250;
/** Releases and cancels that are repeated in the background. Full: the new one is counted, lost. */
export const CLEANUP_TASKS_MAX = 65_536;

/** A renewal starts this share of the TTL after the last one, at the latest. */
export const RENEWAL_TTL_SHARE = 1 / 3;
/** Jitter takes up to this share off the renewal's interval. */
export const RENEWAL_JITTER_SHARE = 0.25;
/** A renewal unanswered for this share of the TTL puts its leases in jeopardy … */
export const JEOPARDY_TTL_SHARE = 1 / 9;
/** … and never later than this. */
export const JEOPARDY_MS_MAX = 2_000;

/** How many of a session's leases are checked after each renewal, in rotation. */
export const LEASES_CHECKED_MAX = 16;

/** A renewal is unanswered: the node has at least this long to answer a ping … */
export const SUSPECT_MS_MIN = 200;
/** … and at least this many of the connection's recent round trips. */
export const SUSPECT_ROUND_TRIPS = 2;

/** Share of first attempts that may be repeated after a refusal, and the floor a second. */
export const RETRY_SHARE = 0.1;
export const RETRIES_PER_SECOND = 1;
/** Unspent retries that are kept. */
export const RETRIES_KEPT_MAX = 128;
/** Full-jitter back-off between two attempts of a request: first and greatest ceiling. */
export const RETRY_BACKOFF_MS = 20;
export const RETRY_BACKOFF_MS_MAX = 2_000;
/** Full-jitter back-off between two searches for the leader: first and greatest ceiling. */
export const SEEK_BACKOFF_MS = 20;
export const SEEK_BACKOFF_MS_MAX = 500;
/** A node that has not answered hello after this is asked no longer in this search. */
export const HELLO_TIMEOUT_MS = 1_000;
/** On a slow path that timeout grows, up to this. */
export const HELLO_TIMEOUT_MS_MAX = 4_000;
/** A timer that comes this late shows that the process is overloaded, whatever the node does. */
export const BUSY_TURN_MS = 250;
/** In an overloaded process a handshake gets this many more turns, and this long in all. */
export const BUSY_TURNS_MAX = 8;
export const PATIENT_HELLO_MS_MAX = 15_000;
/** One search asks an endpoint that may be a load balancer again, at most this often. */
export const BALANCER_ASKS_MAX = 16;
/** A stream avoids an address for this long after a connection to it failed. */
export const ADDRESS_AVOID_MS = 30_000;
/** A search also dials the next node if the previous one has not answered after this long. */
export const SEEK_STAGGER_MS = 100;
/** A client that did not reach the leader at its own address resolves the members after this. */
export const LEARN_NAMES_MS = 2_000;

/** A connection that has been idle for this long may have been dropped by a NAT or a firewall. */
export const IDLE_MS = 1_000;
/**
 * The first call after that waits for this share of its deadline, up to the bound. A ping then has
 * as long again, before the call moves to a new connection.
 */
export const AFTER_IDLE_DEADLINE_SHARE = 1 / 6;
export const AFTER_IDLE_MS_MAX = 500;

/** A leader that owes an answer and sends nothing for this long is pinged, again and again. */
export const LATE_MS = 150;
/** If its answers are usually slow, the first ping waits for twice their time, up to this. */
export const LATE_MS_MAX = 800;
/** While only waits or a stream are open, the node is asked after this much silence. */
export const QUIET_MS = 1_500;
/** Other nodes are asked who leads when the pings have been unanswered this long, plus jitter. */
export const PROBE_AFTER_MS = 200;
export const PROBE_JITTER_MS = 100;
/** One of those nodes is asked this often, and a further one is dialled after the second time. */
export const ELECTION_POLL_MS = 75;
export const NEXT_FOLLOWER_MS = 300;
/** If they name no new leader for this long, the client seeks another path to the present one. */
export const OTHER_PATH_AFTER_MS = 450;
/** Once the leader has answered on that path, the old connection has this long to answer too. */
export const MOVE_GRACE_MS = 200;
/** A slow link lengthens such waits by two round trips, up to this. */
export const SLACK_MS_MAX = 2_000;
/** A search asks for a relay when the leader that a follower has named is silent this long. */
export const RELAY_AFTER_MS = 500;
/** The pause before a relayed client dials the leader itself. It doubles up to the bound. */
export const DIRECT_RETRY_MS = 1_000;
export const DIRECT_RETRY_MS_MAX = 8_000;
/** A stream leaves a node that does not answer for this long, */
export const STREAM_ANSWER_MS = 900;
/** or that knows no leader for this long. That time doubles up to the bound. */
export const STREAM_LEADERLESS_MS = 700;
export const STREAM_LEADERLESS_MS_MAX = 15_000;
/** A stream dials other nodes too when its next one has not answered after this. */
export const STREAM_STAGGER_MS = 250;

/** A connection with unanswered requests that heard nothing for this long is pinged … */
export const LIVENESS_PING_MS = 2_000;
/** … and given up when it heard nothing for this long. */
export const LIVENESS_SILENCE_MS = 5_000;

/** Items of one watch that its consumer has not taken. Full: the connection is given up a while. */
export const WATCH_EVENTS_WAITING_MAX = 16_384;

/** A holder that listens for yield requests and has no watch reads its lock at least this often. */
export const YIELD_POLL_MS = 1_000;

/** How often the event loop's delay is measured while a lease is held. */
export const LOOP_DELAY_TICK_MS = 100;
/** The measured delay halves in this time. */
export const LOOP_DELAY_HALF_LIFE_MS = 1_000;
/** One stall takes at most this share of a lease's period off its safe deadline. */
export const LOOP_DELAY_SHARE_MAX = 0.1;

/** A deadline that is further away than this gets its own timer only after this long. */
export const ALARM_DEFER_MS = 500;
/** The longest single timer; longer ones are armed again, so a suspend is noticed. */
export const TIMER_MS_MAX = 60_000;

function assertBound(holds: boolean, relation: string): void {
  if (!holds) throw new Error(`client bounds contradict each other: ${relation}`);
}

assertBound(IN_FLIGHT_MAX < CONNECTION_REQUESTS_MAX, 'a node never stops reading a client');
assertBound(WAITING_REQUESTS_MAX <= PENDING_REQUESTS_MAX, 'a node can hold what a client queues');
assertBound(
  RENEWAL_TTL_SHARE + JEOPARDY_TTL_SHARE < 1 / 2,
  'half the TTL is left when a renewal is found unanswered',
);
assertBound(LIVENESS_PING_MS * 2 < LIVENESS_SILENCE_MS, 'a dead connection had two pings');
assertBound(TIMER_MS_MAX < 2 ** 31, 'a timer fires when it was asked to');

/** Redirects that a request follows at once. A detour takes up to three. */
export const HOPS_WITHOUT_PAUSE = 3;
/** The least pause while a lock moves between shards, and the most that jitter adds to it. */
export const MOVING_BACKOFF_MS = 25;
export const MOVING_BACKOFF_MS_MAX = 400;
/** After this time without an answer from a shard, the others are asked. */
export const SHARD_SILENCE_MS = 250;
/** The least time between two reloads of one shard's map, and of all maps. */
export const MAP_RELOAD_GAP_MS = 100;
export const MAP_SURVEY_GAP_MS = 1_000;

/** An outage that is shorter than this, such as an election, causes no warning. */
export const OUTAGE_QUIET_MS = 5_000;
/** The least time between two warnings of one kind of cause. */
export const WARNING_GAP_MS = 60_000;
/** A failed handshake counts as the present state of its address for this long. */
export const FAILURE_CURRENT_MS = 2 * HELLO_TIMEOUT_MS_MAX;
/** How long a connection waits for `tls`, and then for `authToken`, if it has an earlier result. */
export const CREDENTIAL_PATIENCE_MS = 200;
