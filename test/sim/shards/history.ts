/** What the clients of a run with shards have seen. Times are true time. */

export interface CallRecord {
  readonly what: string;
  /** The locks whose shards it needs. Null for a session or a list, which may need any. */
  readonly names: readonly string[] | null;
  readonly startUs: number;
  readonly endUs: number;
  /** How long it took beyond its deadline, on its own clock. */
  readonly overdueMs: number;
  /** OK, or the code of its error. */
  readonly code: string;
}

/** A holder relies on its lease until its safe deadline, or until it lets go. */
export interface Belief {
  readonly name: string;
  readonly token: number;
  untilUs: number;
}

/** A linearizable get or list. */
export interface ReadRecord {
  readonly covered: readonly string[];
  /** The names that it showed as in use, in its order. */
  readonly shown: readonly string[];
  readonly startUs: number;
  readonly endUs: number;
}

/** A watch from its start or its snapshot to its end or its next snapshot. */
export interface WatchRecord {
  /** A name or a prefix, and the names that it covers. */
  readonly target: string;
  readonly covered: readonly string[];
  readonly openedUs: number;
  /** The time of its first item. Every later event is due. */
  begunUs: number;
  readonly events: { readonly name: string; readonly revision: number }[];
  /** The code that ended it; COMPACTED also for a new snapshot. Null while it is open. */
  end: string | null;
}

/** The names of a shard that was stopped or cut off. */
export interface Outage {
  readonly names: readonly string[];
  readonly fromUs: number;
}

export class ShardsHistory {
  readonly calls: CallRecord[] = [];
  readonly beliefs: Belief[] = [];
  readonly reads: ReadRecord[] = [];
  readonly watches: WatchRecord[] = [];
  outage: Outage | null = null;
}
