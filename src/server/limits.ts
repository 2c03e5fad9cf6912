/** The limits of a node's background work: history, scrubs and checks of free space. */

/** Audit notes that a node keeps until the leader has logged them. Full: counted as dropped. */
export const NOTES_WAITING_MAX = 4_096;
/** Tenants that have metrics of their own. The others share one label. */
export const METRIC_TENANTS_MAX = 50;
/** Older segments and snapshots that a node retains for the audit stream. */
export const HISTORY_BYTES_KEPT = 512 << 20;
/** The history thread exits after being idle this long. */
export const HISTORY_IDLE_MS = 30_000;
/** Damage in the history is logged once in this time, however many reads meet it. */
export const HISTORY_FAULT_LOG_MS = 60_000;
/** Entries, and their bytes, that a history query takes from memory. More: the log is sealed. */
export const HISTORY_UNSEALED_ENTRIES_MAX = 4_096;
export const HISTORY_UNSEALED_BYTES_MAX = 1 << 20;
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

/** Interval of free space checks, and the pause after a failure to create the ballast. */
export const SPACE_POLL_MS = 250;
/** The same interval while at least this many bytes are free. */
export const SPACE_POLL_AMPLE_MS = 2_000;
export const SPACE_AMPLE_BYTES = 8 * 2 ** 30;
export const BALLAST_PAUSE_MS = 60_000;
/** A disk with fewer free inodes is low. Snapshots and log segments are new files. */
export const FREE_INODES_LOW = 256;

/** How long a leader waits for a node of another shard, and keeps an unused connection to it. */
export const SHARD_LINK_ANSWER_MS = 2_000;
export const SHARD_LINK_IDLE_MS = 5_000;

/** A node does not start with a lower limit on open files, and warns below the second value. */
export const OPEN_FILES_LEAST = 768;
export const OPEN_FILES_AMPLE = 65_536;
/** A node keeps a 16th of its open files for its disk, threads and peers, within these bounds. */
export const OWN_FILES_LEAST = 192;
export const OWN_FILES_MAX = 2_048;
/** A full port accepts extra connections for probes and refusals: a 16th of the files left. */
export const SPARE_CONNECTIONS_LEAST = 32;
export const SPARE_CONNECTIONS_MAX = 1_024;
/** With a lower limit on open files, uWebSockets.js is not used: it cannot count connections. */
export const UWS_OPEN_FILES_LEAST = 8_192;
