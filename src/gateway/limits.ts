/** The limits of the HTTP gateway, forwarding and the health report. */
import { assertLimit, CONNECTION_REQUESTS_MAX, OPERATION_BYTES_MAX } from '../limits.js';
import { CONNECTIONS_MAX } from '../replica/limits.js';

/** Body bytes of one HTTP request. */
export const HTTP_BODY_BYTES_MAX = 64 * 1_024;
/** A request that has not arrived completely after this long gets status 408. */
export const HTTP_RECEIVE_MS_MAX = 60_000;
/** The fast path takes a request of this size, and waits this long for its body. */
export const HTTP_SIMPLE_BYTES_MAX = 32 * 1_024;
export const HTTP_SIMPLE_WAIT_MS = 100;
/** Bytes that may be pipelined behind a wait on the fast path. More: the connection is closed. */
export const HTTP_BEHIND_WAIT_BYTES_MAX = 1 << 20;
/** Pipelined requests that wait on one connection. Further ones: OVERLOADED. */
export const HTTP_PIPELINED_MAX = 1_024;
/** Connections of the node:http engine, if the limit on open files allows. Full: OVERLOADED. */
export const HTTP_CONNECTIONS_MAX = 40_000;
/** How often a node with uWebSockets.js checks how many of its open files are in use. */
export const UWS_CHECK_MS = 20;
/** An idle connection stays open this long: a load balancer (60 to 600 s) must close it first. */
export const HTTP_KEEP_ALIVE_MS = 620_000;
/** HTTP requests that one node has not answered, waits included. Full: OVERLOADED. */
export const HTTP_CALLS_MAX = 8_192;
/** Extra capacity above that bound for renewals and releases. */
export const HTTP_CALLS_RESERVE = 2_048;
/** Shares of the connections to other shards at which watches and waits get OVERLOADED. */
export const HOPS_WATCHES_SHARE = 0.5;
export const HOPS_LASTING_SHARE = 0.75;
/** Credentials for which a gateway keeps upstreams. Full: idle ones are closed, else OVERLOADED. */
export const HTTP_CALLERS_MAX = 1_024;
/** Further ones for requests of high priority, such as renewals. */
export const HTTP_CALLERS_RESERVE = 256;
export const HTTP_CALLER_IDLE_MS = 60_000;
/** HTTP requests whose refusal waits for a linearizable read. Full: OVERLOADED. */
export const HTTP_CONFIRMING_MAX = 1_024;
/** Attached sessions that a gateway upstream remembers. Full: all are attached again. */
export const HTTP_ATTACHED_MAX = 10_000;
/** Streams of events that one node serves over HTTP. Full: OVERLOADED. */
export const HTTP_STREAMS_MAX = 10_000;
/** Session streams may exceed HTTP_STREAMS_MAX by this share, so watches cannot block waits. */
export const SESSION_STREAMS_SHARE = 1 / 4;
/** A session's stream shows this often that its node is in touch with the leader. */
export const SESSION_PROGRESS_MS = 2_000;
/** Results that a session's stream sends to a reader that has fallen behind. More: it ends. */
export const SESSION_UNREAD_RESULTS_MAX = 4_096;
/** Request ids in one `POST /v1/requests/cancel`. More: BAD_REQUEST. */
export const HTTP_CANCELS_MAX = 256;
/** Items in one `POST /v1/batch`. More: BAD_REQUEST. */
export const HTTP_BATCH_ITEMS_MAX = 256;
/** Unanswered items of batches at one node. Full: further batches are queued. */
export const HTTP_BATCH_RUNNING_MAX = 1_024;
/** Batches in that queue. Full: OVERLOADED. */
export const HTTP_BATCHES_QUEUED_MAX = 1_024;
/** Acquires of batches that a node is passing to one other shard, and likewise releases. */
export const HTTP_BATCH_PROXIED_MAX = 64;
/** Further such items, which are queued. Full: OVERLOADED. */
export const HTTP_BATCH_PROXIED_QUEUED_MAX = 2_048;
/** An item that a move has delayed for this long gets UNKNOWN_OUTCOME, and frees its batch. */
export const HTTP_BATCH_DETOUR_MS = 250;
/** How long a former leader may still answer forwarded requests. */
export const FORWARD_LINGER_MS = 2_000;
/** Once another node leads, requests to a silent former leader are abandoned after this long. */
export const FORWARD_SILENCE_MS = 300;
/** The same while no leader is known. This node may be cut off, and another may serve a retry. */
export const FORWARD_LEADERLESS_MS = 1_000;
/** A forwarded request is abandoned this long after its own deadline. */
export const FORWARD_SLACK_MS = 1_000;
/** After this long without a connection, the next node of another shard is tried. */
export const HOP_CONNECT_MS = 2_000;
/** An idle connection to another shard is closed before any engine there would close it. */
export const HOP_IDLE_MS = 5_000;
/** The nodes of a shard that is in use are probed this often, and each probe may take this long. */
export const PROBE_GAP_MS = 500;
export const PROBE_MS = 1_000;
/** The hops in progress leave a node after this many failed probes, which take at most 2.5 s. */
export const PROBE_FAILURES = 2;
/** After a hop has had no answer for this long, its shard is probed at the shorter gap. */
export const HOP_LATE_MS = 300;
export const PROBE_HURRIED_GAP_MS = 100;
/** A node whose probe is this late is passed over if it is new, or another has a higher term. */
export const PROBE_LATE_MS = 150;
/** In the same term, a node is left once the leader was heard this long after its probe began. */
export const PROBE_OVERTAKEN_MS = 600;
/** A request with wait_ms that another shard has not answered by then is taken to be queued. */
export const HOP_QUEUED_MS = 250;
/** A stale map and a detour take four hops. Each further four follow a pause, which doubles. */
export const HOPS_AT_ONCE = 4;
export const HOP_PAUSE_MS = 25;
export const HOP_PAUSE_MS_MAX = 500;
/** /readyz requires that a follower has applied what the leader had committed this long ago. */
export const READY_AGE_MS_MAX = 1_500;
/** Cluster health: a member's time to answer, and how long a result and a connection are kept. */
export const MEMBER_POLL_MS_MAX = 2_000;
export const MEMBER_POLL_REUSE_MS = 500;
export const MEMBER_POLL_IDLE_MS = 30_000;
/** A member with more committed entries to apply is shown as behind. */
export const MEMBER_LAG_ENTRIES_MAX = 5_000;

assertLimit(
  HTTP_CALLS_MAX + HTTP_CALLS_RESERVE < CONNECTION_REQUESTS_MAX,
  'the HTTP gateway never reaches the request limit of its connection',
);
assertLimit(
  HTTP_CALLS_MAX +
    HTTP_CALLS_RESERVE +
    HTTP_STREAMS_MAX * (1 + SESSION_STREAMS_SHARE) +
    CONNECTIONS_MAX <
    HTTP_CONNECTIONS_MAX,
  'requests, streams and WebSockets are refused with an answer before connections are dropped',
);
assertLimit(HTTP_BODY_BYTES_MAX > OPERATION_BYTES_MAX, 'an operation fits a body');
