/** The limits of the history and compaction threads. */

/** Time that the history thread spends on one page before it returns a partial one. */
export const HISTORY_SLICE_MS = 500;
/** Delay of a history reply after the machine ran out of file descriptors or memory. */
export const HISTORY_REST_MS = 250;
/** Replay cursors that the history thread caches. */
export const HISTORY_CURSORS_MAX = 2;

/** Memory of a state that is copied for a snapshot in one turn. More: the log is replayed. */
export const STATE_IMAGE_BYTES_MAX = 40 << 20;
/** Memory for that copy that one turn makes resident beforehand. */
export const STATE_IMAGE_PREPARE_BYTES = 512 * 1_024;
