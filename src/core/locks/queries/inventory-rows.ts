/** The rows of the inventory. The client's declarations include it, so it imports no core file. */
import type { LeaseOptions } from '../../../schema/primitives.js';

/** A session's id as four big-endian words, signed. */
export type IdWords = readonly [number, number, number, number];

/** Times are cluster time in ms. */
export interface ListedSession {
  readonly id: IdWords;
  readonly ttlMs: number;
  readonly renewedAt: number;
  readonly deadline: number;
  /** Not a count, which would require walking all of the session's leases. */
  readonly hasLeases: boolean;
  readonly principal: number;
  readonly metadata: Uint8Array | null;
}

/** Times are cluster time in ms. */
export interface ListedWait {
  readonly name: Uint8Array;
  readonly place: number;
  readonly since: number;
  readonly until: number;
  /** Null for a wait without a session. */
  readonly session: IdWords | null;
  readonly principal: number;
  readonly metadata: Uint8Array | null;
  readonly options?: LeaseOptions;
}
