/**
 * Reads a page of history from the members of one cluster or shard. Each part of the past comes
 * from whichever member has it.
 *
 * Invariant: every moment of the range that the cursor has passed was answered by a member, or lies
 * in a gap that a page has named.
 */
import { HISTORY_SPANS_MAX } from '../../limits.js';
import { Commands } from '../../schema/commands.js';
import { ErrorCode, errorRow } from '../../schema/errors.js';
import { SPAN_ROW } from '../../schema/rows/span-rows.js';
import { operationOf } from '../../wire/client/encode.js';
import type { HistoryPart } from '../../wire/client/history.js';
import { unpackRow } from '../../wire/client/rows.js';
import type { PackValue } from '../../wire/msgpack/writer.js';
import {
  type AnySpan,
  byStart,
  type Cursor,
  cursorText,
  type GapJson,
  type PageJson,
} from './page.js';

/** A member that takes longer for one request is left for another. */
export const MEMBER_PATIENCE_MS = 4_000;

export type Subject = { readonly name: string } | { readonly prefix: string };

export interface Failure {
  readonly code: number;
  readonly message: string;
  readonly field?: string | undefined;
}

/** The members of one cluster, as a client or a gateway reaches them. */
export interface Members {
  /** In the order in which to ask them. */
  readonly ids: readonly number[];
  /** Resolves with the first field of the reply. */
  ask(nodeId: number, operation: PackValue[]): Promise<unknown>;
  /** Describes a rejection of `ask`. Null for one that must end the query. */
  failureOf(error: unknown): Failure | null;
  nowMs(): number;
  /** True once the page should be returned, even if it is not full. */
  isLate(): boolean;
}

/** True if a node of 0.6.0 has refused a command that it does not know. */
export function isUnknownCommand({ code, field }: Failure): boolean {
  return code === ErrorCode.BadRequest && field === 'command';
}

class PageReader {
  private readonly spans: AnySpan[] = [];
  private readonly gaps: GapJson[] = [];
  private createdMs: number | null = null;
  /** The members that have failed are not asked again for this page. */
  private readonly failed = new Map<number, string>();
  private lastError: unknown;
  private isDone = false;

  constructor(
    private readonly members: Members,
    private readonly subject: Subject,
    private cursor: Cursor,
    private readonly limit: number,
  ) {}

  async read(): Promise<PageJson> {
    do await this.step();
    while (!this.isDone && this.spans.length < this.limit && !this.members.isLate());
    const { cursor } = this;
    return {
      since_ms: cursor.sinceMs,
      until_ms: cursor.untilMs,
      spans: this.spans.sort(byStart),
      gaps: this.gaps,
      created_ms: this.createdMs,
      next_cursor: this.isDone ? null : cursorText(cursor),
      covers_all_shards: cursor.isSoleOwner,
    };
  }

  /** Takes the next part from the first member that has it. */
  private async step(isRetry = false): Promise<void> {
    const { ids } = this.members;
    const { nodeId: last } = this.cursor;
    const lacking: HistoryPart[] = [];
    for (const nodeId of new Set([...ids.filter((id) => id === last), ...ids])) {
      const part = this.failed.has(nodeId) ? null : await this.ask(nodeId);
      if (part?.state === 'lacks' || part?.state === 'stale') lacking.push(part);
      else if (part !== null) return this.take(nodeId, part);
    }
    if (lacking.length > 0) return this.passGap(lacking);
    if (isRetry) throw this.lastError;
    // A member that has only just lost its leader answers at the second attempt.
    this.failed.clear();
    return this.step(true);
  }

  /** Null if the member has failed. */
  private async ask(nodeId: number): Promise<HistoryPart | null> {
    const { sinceMs, untilMs, position } = this.cursor;
    const { is_open: isOpen, after: afterRevision, ...place } = position;
    const limit = Math.min(HISTORY_SPANS_MAX, this.limit - this.spans.length);
    const fields = { ...this.subject, sinceMs, untilMs, ...place, isOpen, afterRevision, limit };
    try {
      return (await this.members.ask(nodeId, operationOf(Commands.History, fields))) as HistoryPart;
    } catch (error) {
      const failure = this.members.failureOf(error);
      if (failure === null) throw error;
      const isOld = isUnknownCommand(failure);
      if (!isOld && !errorRow(failure.code).retryable) throw error;
      this.failed.set(nodeId, isOld ? 'it runs an older version' : failure.message);
      this.lastError = error;
      return null;
    }
  }

  private take(nodeId: number, part: HistoryPart): void {
    const { cursor } = this;
    this.cursor = { ...cursor, nodeId, position: part.next };
    if (part.state === 'busy') return;
    this.spans.push(...part.spans.map((row) => unpackRow(SPAN_ROW, row)));
    this.createdMs ??= part.created_ms || null;
    for (const shard of part.removed_shards) {
      if (this.gaps.some((gap) => gap.shard === shard)) continue;
      const gap = this.gap(cursor.sinceMs, null, 'shard_removed', 'the shard was removed');
      this.gaps.push({ ...gap, shard });
    }
    const isSoleOwner = cursor.isSoleOwner && part.is_sole_owner;
    const atMs = cursor.isBeforeGap ? cursor.atMs : Math.max(cursor.atMs, part.next_ms);
    this.cursor = { ...this.cursor, atMs, isSoleOwner };
    if (part.state !== 'done') return;
    if (cursor.isBeforeGap) this.endOpenSpans();
    else this.isDone = true;
  }

  /** Moves the cursor on, once the spans that are open at the start of a gap are returned. */
  private endOpenSpans(): void {
    const open = this.cursor.position;
    const position = { ...open, is_open: false, skip: 0, after: open.revision - 1 };
    this.cursor = { ...this.cursor, position, isBeforeGap: false };
  }

  /** Skips a part that no member has, after reading the spans that are open where it begins. */
  private passGap(lacking: readonly HistoryPart[]): void {
    const { position, isBeforeGap, atMs, untilMs } = this.cursor;
    if (isBeforeGap) {
      this.endOpenSpans();
      return;
    }
    if (!position.is_open && position.after < position.revision - 1) {
      const open = { ...position, is_open: true, skip: 0 };
      this.cursor = { ...this.cursor, position: open, isBeforeGap: true };
      return;
    }
    const [resumed] = lacking
      .filter(({ next }) => next.revision > position.revision)
      .sort((one, other) => one.next_ms - other.next_ms);
    const endMs = resumed?.next_ms ?? null;
    // If no member has the open spans, they may have begun at any time, so the gap starts early.
    const startMs = position.is_open ? this.cursor.sinceMs : atMs;
    // If a clock was set back, a node may report a gap that ends before the range. Skip that.
    const isEarlier = position.revision === 0 && endMs !== null && endMs < startMs;
    if (!isEarlier) this.gaps.push(this.gap(startMs, endMs, ...this.reasonOf(lacking, endMs)));
    this.cursor = { ...this.cursor, isSoleOwner: false };
    this.isDone = resumed === undefined || resumed.next_ms > (untilMs ?? Number.POSITIVE_INFINITY);
    if (resumed === undefined) return;
    this.cursor = { ...this.cursor, position: resumed.next, atMs: Math.max(atMs, resumed.next_ms) };
  }

  private reasonOf(
    lacking: readonly HistoryPart[],
    endMs: number | null,
  ): [GapJson['reason'], string] {
    if (endMs === null && lacking.some(({ state }) => state === 'stale')) {
      return ['no_quorum', 'the members that answer have no leader, so their logs may be behind'];
    }
    if (this.failed.size === 0) return ['not_retained', 'no member has this part of the history'];
    const silent = [...this.failed].map(([nodeId, why]) => `node ${nodeId} (${why})`);
    return ['unreachable', `only members that did not answer may have it: ${silent.join(', ')}`];
  }

  private gap(sinceMs: number, endMs: number | null, reason: GapJson['reason'], message: string) {
    const untilMs = Math.min(endMs ?? this.members.nowMs(), this.cursor.untilMs ?? Infinity);
    return { since_ms: Math.min(sinceMs, untilMs), until_ms: untilMs, reason, message };
  }
}

/** Rejects with the error of `members.ask` if the query is refused, or no member answers. */
export function readFromMembers(
  members: Members,
  subject: Subject,
  cursor: Cursor,
  limit: number,
): Promise<PageJson> {
  return new PageReader(members, subject, cursor, limit).read();
}
