/** The limits of the log thread and the snapshot store. */
import { assertLimit } from '../limits.js';
import { BATCH_BYTES_MAX } from '../replica/limits.js';

/** Heap of the log thread, whose records are not on it. Full: the node ends. */
export const LOG_THREAD_HEAP_MIB_MAX = 256;

/** A durable commit that takes longer than this ends the node. */
export const LOG_SILENCE_MS_MAX = 20_000;
/** The shared ring that carries append requests to the log thread; a power of two. */
export const LOG_RING_BYTES = 4 << 20;
/** Bytes that the log thread puts into one transaction before it commits. */
export const LOG_GROUP_BYTES_MAX = 16 << 20;
/** Blocks of 4 KiB in the write-ahead tail. When it is full, its records go into LMDB. */
export const TAIL_BLOCKS = 256;
/** A group that needs more blocks than this goes straight into LMDB. */
export const TAIL_FRAME_BLOCKS_MAX = 16;
/** The tail's records also go into LMDB after this long without a request. */
export const TAIL_SILENCE_MS = 500;

/** Rows of a snapshot that are read between two turns. */
export const SNAPSHOT_ROWS_AT_ONCE = 500;
/** A leader makes no snapshot while chunks of the last one are read at least this often. */
export const SNAPSHOT_PINNED_MS = 15_000;
/** Interval at which a backup polls for its snapshot. */
export const BACKUP_ROUND_MS = 200;

assertLimit((LOG_RING_BYTES & (LOG_RING_BYTES - 1)) === 0, 'the ring is a power of two');
assertLimit(BATCH_BYTES_MAX <= LOG_RING_BYTES / 4, 'a typical batch fits the ring');
assertLimit(TAIL_BLOCKS <= 256, 'the number of a block of the tail fits one byte');
