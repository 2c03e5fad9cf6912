/** The answer of one node to a `history` request, and the position at which it reads. */
import type { PackValue } from '../msgpack/writer.js';

/**
 * A place in a query's answer. It means the same at every member, because all have the same log.
 * The answer has the spans in the order of their ends, and then those that outlast the range.
 */
export type HistoryPosition = {
  /** The first revision of an entry; 0 for the first entry within the range. */
  readonly revision: number;
  /** True if the range ends before that entry, and the spans that are open there are wanted. */
  readonly is_open: boolean;
  /** How many of the spans at this place were returned already. */
  readonly skip: number;
  /** Spans that began up to this revision were returned before a gap. */
  readonly after: number;
  /** A checksum of the names that the caller may see, among which `skip` counts; 0 at first. */
  readonly scope: number;
  /** The replay that a node has kept at this place; 0 for none. Any other node starts a new one. */
  readonly job: number;
};

export const FIRST_POSITION: HistoryPosition = {
  revision: 0,
  is_open: false,
  skip: 0,
  after: 0,
  scope: 0,
  job: 0,
};

export type HistoryPart = {
  /**
   * more: ask again at `next`. done: the answer is complete. busy: the node has not got there yet,
   * so ask it again. lacks: it has not this part of the past, but it has that from `next` on.
   * stale: it has no leader, and the rest is newer than what it has.
   */
  readonly state: 'more' | 'done' | 'busy' | 'lacks' | 'stale';
  /** Span rows. */
  readonly spans: readonly PackValue[];
  readonly next: HistoryPosition;
  /** The time of `next`, in ms since 1970. */
  readonly next_ms: number;
  /** When the cluster was created, if that was after the start of the range; otherwise 0. */
  readonly created_ms: number;
  /** True if no other shard had any of the names in the time that this part covers. */
  readonly is_sole_owner: boolean;
  /** If not `is_sole_owner`, the shards of that time that have been removed since. */
  readonly removed_shards: readonly string[];
};

/** A part without spans. */
export function emptyPart(
  state: HistoryPart['state'],
  next: HistoryPosition,
  nextMs = 0,
): HistoryPart {
  const shards = { is_sole_owner: false, removed_shards: [] };
  return { state, spans: [], next, next_ms: nextMs, created_ms: 0, ...shards };
}
