/** The modes of a lock, and the feature levels of what goes beyond an exclusive lock. */

/** The feature level of modes, sets, owners, hold limits, take-over and policies. */
export const FEATURE_LEVEL_PRIMITIVES = 6;
/**
 * The feature level of `unfinished` and `unused` at the end of a lease, and a conversion's `token`.
 */
export const FEATURE_LEVEL_UNFINISHED = 7;

/** How a lock is held. */
export const Mode = { Exclusive: 0, Shared: 1, Semaphore: 2 } as const;
export type Mode = (typeof Mode)[keyof typeof Mode];
/** The public names of the modes, by number. */
export const MODE_NAMES = ['exclusive', 'shared', 'semaphore'] as const;

/** The level of workload identity, policies on delays, and revocation that reaches waits. */
export const FEATURE_LEVEL_ISOLATION = 8;

/** From this level on, an acquire may have a `wait_ms` of WAIT_UNLIMITED_MS. */
export const FEATURE_LEVEL_UNLIMITED_WAITS = 10;
