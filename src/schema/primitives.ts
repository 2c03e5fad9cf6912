/** What a lease or a wait has beyond an ordinary exclusive lock (docs/reference/semantics.md). */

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

/** A number is 0 where it does not apply. Times are in ms. */
export interface LeaseOptions {
  readonly mode: number;
  readonly permits: number;
  readonly capacity: number;
  /** The number of names; 1 unless it is a set. */
  readonly setSize: number;
  readonly owner: Uint8Array | null;
  readonly lockDelayMs: number;
  readonly holdMsMax: number;
  readonly holdMsMin: number;
  /** Only a wait asks. */
  readonly asksYield: boolean;
  readonly isBestEffort: boolean;
}

export const DEFAULT_OPTIONS: LeaseOptions = {
  mode: Mode.Exclusive,
  permits: 0,
  capacity: 0,
  setSize: 1,
  owner: null,
  lockDelayMs: 0,
  holdMsMax: 0,
  holdMsMin: 0,
  asksYield: false,
  isBestEffort: false,
};

/** The options of the lease or wait that an event concerns. */
export interface EventOptions extends LeaseOptions {
  /** Granted: the token that an upgrade or a take-over replaces. */
  readonly previousToken?: number;
  /** Ended and ShareEnded: the cluster time at which the lease's delay ends. */
  readonly unavailableUntil?: number;
}
