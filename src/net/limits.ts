/** The limits of sockets, TLS handshakes and peer links. */
import { assertLimit } from '../limits.js';
import { SNAPSHOT_PINNED_MS } from '../storage/limits.js';

/** Bytes of the request line and all headers, on the node:http engine. More: status 431. */
export const HTTP_HEADER_BYTES_MAX = 64 * 1_024;
/** Refused HTTP connections whose request is awaited, and for how long. Full: the oldest closes. */
export const REFUSED_WAITING_MAX = 256;
export const REFUSED_WAIT_MS = 1_000;
/** Places beyond the client port's bound: for reconnections, forwarded requests, and the CLI. */
export const SUCCESSOR_PLACES = 16;
export const MEMBER_PLACES = 16;
export const OPERATOR_PLACES = 16;
/** Sockets that I/O threads have yet to close, beyond a port's bound. More: it refuses callers. */
export const CLOSING_SOCKETS_MAX = 32;
/** A frame must be complete this long after its first byte, or the connection is closed. */
export const FRAME_TIMEOUT_MS = 30_000;
/** A client that leaves its replies unread this long, past the bound on them, is disconnected. */
export const UNREAD_MS_MAX = 120_000;
/** Connections that may each hold a large incomplete frame before their hello was accepted. */
export const EARLY_FRAMES_MAX = 32;
/** From this size on, such a frame counts as large. A hello is smaller. */
export const EARLY_FRAME_BYTES = 9_216;
/** The time from accepting a connection to the end of its TLS handshake, but for a peer. */
export const TLS_HANDSHAKE_MS_MAX = 10_000;
/** Unfinished TLS handshakes on one port and thread. Full: an older one is closed. */
export const TLS_HANDSHAKES_MAX = 512;
/** TLS handshakes that one port starts between two turns, since each takes about 1 ms of CPU. */
export const TLS_HANDSHAKES_PER_TURN = 4;
/** Time for a port's pipelined requests in one round of the event loop. Past it: reading waits. */
export const INPUT_MS_PER_ROUND = 20;
/** A connection's first read of a round does not wait if it is this short, as a renewal is. */
export const INPUT_EXEMPT_BYTES = 256;
/** A connection closed by the node is read to its end this long, so that a last reply arrives. */
export const CLOSE_LINGER_MS = 2_000;
/** An idle connection is probed by TCP after this long: half-open ones go away. */
export const KEEPALIVE_MS = 30_000;

/** The most I/O threads that a node may be given. */
export const IO_THREADS_MAX = 16;
/** Connections of one I/O thread. Full: the new one stays on the main thread. */
export const IO_SLOTS = 65_536;
/** Each of the two rings of an I/O thread, a power of two. Full: reading or writing waits. */
export const IO_RING_BYTES = 256 * 1_024;
/** The bytes of one record in a ring. Longer data takes several. */
export const RECORD_BYTES_MAX = 64 * 1_024;
/** Input that an I/O thread queues beside its full ring. Past it: the thread reads no socket. */
export const IO_QUEUE_BYTES_MAX = 512 * 1_024;
/** An I/O thread that leaves an order in its ring for this long has failed. */
export const IO_STALL_MS_MAX = 5_000;

/** Bytes queued for one peer. Past it messages are dropped; raft sends again. */
export const PEER_OUT_BYTES_MAX = 32 << 20;
/** Connections on the peer port at once, and body bytes of one frame before its hello passed. */
export const PEER_CONNECTIONS_MAX = 224;
export const PEER_HANDSHAKE_BYTES_MAX = 64 * 1_024;
/** Timeout of a connect, a hello or a bootstrap reply. */
export const PEER_HANDSHAKE_MS_MAX = 2_000;
/** Pause before a peer is dialled again: doubled from the least to the greatest, with jitter. */
export const PEER_BACKOFF_MS_MIN = 20;
export const PEER_BACKOFF_MS_MAX = 500;
/** How long a member without a known address gets to call, before the operator is warned. */
export const PEER_ADDRESS_WAIT_MS = 5_000;
/** Probe interval of a peer link, and the unanswered probes after which it reconnects. */
export const PEER_PROBE_MS = 1_000;
export const PEER_PROBES_LOST_MAX = 3;
/** A peer counts as silent when a probe is this late, and until a balancer must have noticed. */
export const PEER_LATE_MS = 300;
export const PEER_SILENT_MS_MAX = 15_000;

/** Timeout for one chunk of a snapshot transfer. */
export const SNAPSHOT_ANSWER_MS_MAX = 10_000;

assertLimit(
  SNAPSHOT_ANSWER_MS_MAX < SNAPSHOT_PINNED_MS,
  'a snapshot is not replaced under a node that still fetches it',
);
assertLimit(3 * RECORD_BYTES_MAX <= IO_RING_BYTES, 'an empty ring takes a record and padding');
