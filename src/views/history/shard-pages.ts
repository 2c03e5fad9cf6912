/**
 * Reads a page of history from all shards, one after the other, because a lock leaves its past
 * behind when it moves. A shard that has had the locks all the time makes the others irrelevant.
 */
import {
  type AnySpan,
  byStart,
  type Cursor,
  cursorText,
  firstCursor,
  type GapJson,
  type PageJson,
  readCursor,
} from './page.js';

export interface Shards {
  nameOf(number: number): string;
  /** Resolves with a shard's page, or with the reason why none of its members answers. */
  read(number: number, cursor: Cursor, limit: number): Promise<PageJson | string>;
  nowMs(): number;
  /** True once the page should be returned, even if it is not full. */
  isLate(): boolean;
  /** Why the cursor may lack a shard, if it may. */
  readonly doubt?: string;
}

function unreachable(shards: Shards, cursor: Cursor, message: string): GapJson {
  const untilMs = Math.min(shards.nowMs(), cursor.untilMs ?? Infinity);
  const period = { since_ms: Math.min(cursor.atMs, untilMs), until_ms: untilMs };
  return { ...period, reason: 'unreachable', message };
}

/** The id of a session outside main ends in the number of its shard. */
export function withShardId(span: AnySpan, number: number): AnySpan {
  const { session_id: id } = span;
  const suffix = number === 0 ? '' : number.toString(16).padStart(2, '0');
  return { ...span, session_id: typeof id === 'string' ? id + suffix : null };
}

/** `first.shards` has the likeliest owner first. */
export async function readFromShards(
  shards: Shards,
  first: Cursor,
  limit: number,
): Promise<PageJson> {
  const spans: AnySpan[] = [];
  let gaps = shards.doubt ? [unreachable(shards, first, shards.doubt)] : [];
  let createdMs: number | null = null;
  let cursor = first;
  do {
    const [number = 0, ...others] = cursor.shards;
    const shard = shards.nameOf(number);
    const page = await shards.read(number, { ...cursor, shards: [] }, limit - spans.length);
    if (typeof page === 'string') {
      gaps.push({ ...unreachable(shards, cursor, page), shard });
      cursor = firstCursor(cursor, others);
      continue;
    }
    spans.push(...page.spans.map((span) => ({ ...withShardId(span, number), shard })));
    const isNew = (gap: GapJson): boolean =>
      gap.reason !== 'shard_removed' || !gaps.some((known) => known.shard === gap.shard);
    gaps.push(...page.gaps.filter(isNew).map((gap) => ({ shard, ...gap })));
    createdMs ??= page.created_ms;
    const next = page.next_cursor === null ? null : readCursor(page.next_cursor);
    if (next !== null) cursor = { ...next, shards: cursor.shards };
    else cursor = firstCursor(cursor, page.covers_all_shards ? [] : others);
    if (next === null && page.covers_all_shards) gaps = [];
  } while (cursor.shards.length > 0 && spans.length < limit && !shards.isLate());
  return {
    since_ms: cursor.sinceMs,
    until_ms: cursor.untilMs,
    spans: spans.sort(byStart),
    gaps,
    created_ms: createdMs,
    next_cursor: cursor.shards.length === 0 ? null : cursorText(cursor),
    covers_all_shards: true,
  };
}
