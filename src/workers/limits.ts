/** The limits of the history and compaction threads. */

/** Time that the history thread spends on one page before it returns a partial one. */
export const HISTORY_SLICE_MS = 500;
/** Delay of a history reply after the machine ran out of file descriptors or memory. */
export const HISTORY_REST_MS = 250;
/** Replay cursors that the history thread caches. */
export const HISTORY_CURSORS_MAX = 2;
/** Holds and waits that the locks of one history query may have at a time. More: BAD_REQUEST. */
export const HISTORY_OPEN_SPANS_MAX = 100_000;
/** Entries and events after which a part of a history query ends, so that others get a turn. */
export const HISTORY_PART_WORK = 1_000_000;
/** Entries and events that a history query may always replay for times outside its range. */
export const HISTORY_OUTER_WORK = 200_000;
/** Above this state size, a history query estimates early starts, and loads no second state. */
export const HISTORY_SPARE_STATE_BYTES = 64 << 20;

/** Memory of a state that is copied for a snapshot in one turn. More: the log is replayed. */
export const STATE_IMAGE_BYTES_MAX = 40 << 20;
/** Memory for that copy that one turn makes resident beforehand. */
export const STATE_IMAGE_PREPARE_BYTES = 512 * 1_024;
