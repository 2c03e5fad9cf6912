/** client.history(): who held and who waited for some locks at a time. */
import { HISTORY_PAGE_SPANS_MAX, REQUEST_DEADLINE_MAX_MS } from '../limits.js';
import { SPAN_ROW } from '../schema/rows/span-rows.js';
import { shardName } from '../schema/shards/layout.js';
import {
  isUnknownCommand,
  MEMBER_PATIENCE_MS,
  type Members,
  readFromMembers,
  type Subject,
} from '../views/history/member-pages.js';
import {
  type Cursor,
  firstCursor,
  type GapJson,
  type PageJson,
  readCursor,
} from '../views/history/page.js';
import { readFromShards, withShardId } from '../views/history/shard-pages.js';
import { BadTime, type GivenTimes, readRange } from '../views/history/time-range.js';
import { checkInteger, checkOptions, shown } from './arguments.js';
import { checkDeadline } from './call-options.js';
import { badRequest, ErrorCode, HoldfastError, isHoldfastError } from './errors.js';
import { checkName, checkPrefix } from './options.js';
import { viewOf } from './row-reader.js';
import type { HistorySpan } from './row-views.js';
import type { Router } from './shards/router.js';
import type { Shard } from './shards/shard.js';
import type { MemberCalls } from './streams/member-calls.js';
import type { TimeLeft } from './time/time-left.js';

/** A number is in ms since 1970. A text is `03:12`, `2h`, a date or ISO 8601, in the local zone. */
export type HistoryTime = Date | number | string;

/** One lock or a prefix, and a moment or a range. Without a time, it is the last hour. */
export interface HistoryQuestion {
  readonly name?: string;
  readonly prefix?: string;
  /** A text covers its smallest unit: `03:12` means that whole minute. */
  readonly at?: HistoryTime;
  /** Default: an hour before the end. */
  readonly since?: HistoryTime;
  /** Default: the present. */
  readonly until?: HistoryTime;
  /** The most spans in the answer, 1 … 1,000, the default. */
  readonly limit?: number;
  /** `nextCursor` of the previous answer to this question. The cursor includes the range. */
  readonly after?: string | null;
  /** Milliseconds until the call is failed, 1 … 60,000, the default. */
  readonly deadlineMs?: number;
}

/** A time for which the answer may lack holds and waits. */
export interface HistoryGap {
  readonly sinceMs: number;
  readonly untilMs: number;
  readonly reason: GapJson['reason'];
  readonly message: string;
  readonly shard?: string;
}

export interface History {
  /** The range, in ms since 1970. A null end is the present. */
  readonly sinceMs: number;
  readonly untilMs: number | null;
  /** The holds, waits and delays that overlap it, in the order of their starts. */
  readonly spans: readonly HistorySpan[];
  /** Without gaps and without a cursor, no other hold or wait overlaps the range. */
  readonly gaps: readonly HistoryGap[];
  /** When the cluster was created, if that was after the start of the range. */
  readonly createdMs: number | null;
  /** Null unless there may be more spans than `limit`. */
  readonly nextCursor: string | null;
}

const OPTIONS: readonly (keyof HistoryQuestion)[] = [
  ...(['name', 'prefix', 'at', 'since', 'until'] as const),
  ...(['limit', 'after', 'deadlineMs'] as const),
];
const RETRY_MS = 50;
const TOO_LATE = 'history: no answer within the deadline; give a shorter range, or a lower limit';
const NO_MAP = 'the list of the shards cannot be read, so one may not have been asked';
const TOO_OLD = 'no member that answers knows this query: upgrade the cluster';

/** Throws BAD_REQUEST. */
export function checkSubject({ name, prefix }: HistoryQuestion): Subject {
  if (name !== undefined && prefix === undefined) return { name: checkName(name) };
  if (prefix !== undefined && name === undefined) return { prefix: checkPrefix(prefix) };
  throw badRequest('name', 'history: give either a name or a prefix');
}

function cursorOf(question: HistoryQuestion): Cursor {
  const { after = null } = question;
  const cursor = typeof after === 'string' ? readCursor(after) : null;
  if (cursor !== null) return cursor;
  if (after !== null) throw badRequest('cursor', 'after is not the nextCursor of a history');
  const times: GivenTimes = {};
  for (const field of ['at', 'since', 'until'] as const) {
    const time = question[field];
    const value = time instanceof Date ? time.getTime() : time;
    if (value !== undefined && typeof value !== 'number' && typeof value !== 'string') {
      throw badRequest(field, `${field} is ${shown(time)}, wanted a Date, a number or a text`);
    }
    times[field] = value;
  }
  try {
    return firstCursor(readRange(times, { nowMs: Date.now(), isUtc: false }));
  } catch (error) {
    throw error instanceof BadTime
      ? badRequest(error.field, `${error.field}: ${error.message}`)
      : error;
  }
}

/** Reads the pages of one question, over connections that last from one page to the next. */
export class HistoryPages {
  readonly #calls = new Map<Shard, { calls: MemberCalls; ids?: number[] }>();

  constructor(
    private readonly router: Router,
    private readonly subject: Subject,
    /** How long a request is repeated that exceeds the caller's `rate`. */
    private readonly limitedMs = REQUEST_DEADLINE_MAX_MS,
  ) {}

  /** With `isLate`, a page may be returned before it is full. */
  async read(
    cursor: Cursor,
    limit: number,
    left: TimeLeft,
    isLate = () => false,
  ): Promise<PageJson> {
    const { router, subject } = this;
    const { mapCache } = router;
    const ask = (shard: Shard, from: Cursor, most: number): Promise<PageJson> =>
      this.#readShard(shard, from, most, left, isLate);
    const isFirst = cursor.shards.length === 0 && cursor.nodeId === 0;
    if (cursor.shards.length === 0 && (router.isPinned || !mapCache.isSharded || !isFirst)) {
      const page = await ask(router.home, cursor, limit);
      // Shards may have been added since this client has last heard of the map.
      const isComplete = page.covers_all_shards && page.next_cursor === null;
      if (router.isPinned) {
        return { ...page, spans: page.spans.map((span) => withShardId(span, router.home.number)) };
      }
      if (!isFirst || isComplete || !router.home.leader.addresses.isShard) return page;
    }
    const doubt = isFirst && !(await this.#loadMap(left)) ? NO_MAP : '';
    const owner = router.ownerOf('name' in subject ? subject.name : subject.prefix);
    const numbers = [...new Set([owner, ...router.live].map(({ number }) => number))];
    const read = (number: number, from: Cursor, most: number): Promise<PageJson | string> => {
      const shard = mapCache.numbered(number);
      if (shard === undefined) return Promise.resolve('the shard was removed');
      return ask(shard, from, most).catch((error: unknown) => {
        if (isHoldfastError(error, 'NO_QUORUM') && !left.isOver) return error.message;
        throw error;
      });
    };
    const nameOf = (number: number): string => shardName(mapCache.layout, number);
    const shards = { nameOf, read, nowMs: Date.now, isLate, doubt };
    return readFromShards(shards, isFirst ? { ...cursor, shards: numbers } : cursor, limit);
  }

  close(): void {
    for (const [{ audits }, { calls }] of this.#calls) audits.closeMembers(calls);
  }

  /** A shard that is down must not hide the others, so a map that cannot be read is no failure. */
  async #loadMap(left: TimeLeft): Promise<boolean> {
    const { router } = this;
    const briefly = router.timeLeft(Math.min(left.ms, MEMBER_PATIENCE_MS));
    return router
      .any((shard) => router.mapCache.load(shard, briefly, true))
      .then(Boolean, () => false);
  }

  async #readShard(
    shard: Shard,
    cursor: Cursor,
    limit: number,
    left: TimeLeft,
    isLate: () => boolean,
  ) {
    const known = this.#calls.get(shard) ?? { calls: shard.audits.openMembers() };
    this.#calls.set(shard, known);
    known.ids ??= await known.calls.ids();
    const { mapCache } = this.router;
    const isOver = (): boolean => left.isOver || mapCache.isClosed;
    const members: Members = {
      ids: known.ids,
      ask: async (nodeId, operation) => {
        for (const patience = this.router.timeLeft(Math.min(left.ms, this.limitedMs)); ; ) {
          if (isOver()) throw new HoldfastError(ErrorCode.DeadlinePassed, { message: TOO_LATE });
          try {
            const deadlineMs = Math.min(left.ms, MEMBER_PATIENCE_MS);
            return (await known.calls.ask(nodeId, operation, deadlineMs)).fields[0];
          } catch (error) {
            const pauseMs = isOverRate(error) ? Math.max(error.retryAfterMs, RETRY_MS) : Infinity;
            if (pauseMs + RETRY_MS >= patience.ms) throw error;
            await mapCache.pause(pauseMs);
          }
        }
      },
      failureOf: (error) =>
        isHoldfastError(error) && !isOver() && !isOverRate(error) ? failureOf(error) : null,
      nowMs: Date.now,
      isLate,
    };
    return readFromMembers(members, this.subject, cursor, limit).catch((error: unknown) => {
      mapCache.checkOpen();
      const isOld = isHoldfastError(error) && isUnknownCommand(failureOf(error));
      throw isOld
        ? new HoldfastError(ErrorCode.NoQuorum, { message: TOO_OLD, outcome: 'none' })
        : error;
    });
  }
}

function isOverRate(error: unknown): error is HoldfastError {
  return isHoldfastError(error, 'LIMIT') && error.details.field === 'rate';
}

/** A member that is silent until the deadline of one request has failed like one that is down. */
function failureOf({ number, message, details }: HoldfastError) {
  const code = number === ErrorCode.DeadlinePassed ? ErrorCode.NoQuorum : number;
  return { code, message, field: details.field };
}

export async function history(given: HistoryQuestion, router: Router): Promise<History> {
  const question = checkOptions('history', given, OPTIONS);
  const { limit = HISTORY_PAGE_SPANS_MAX, deadlineMs = REQUEST_DEADLINE_MAX_MS } = question;
  checkInteger('limit', limit, 1, HISTORY_PAGE_SPANS_MAX, 'limit');
  const pages = new HistoryPages(router, checkSubject(question));
  const left = router.timeLeft(checkDeadline(deadlineMs));
  const page = await pages.read(cursorOf(question), limit, left).finally(() => pages.close());
  return {
    sinceMs: page.since_ms,
    untilMs: page.until_ms,
    spans: page.spans.map(({ shard, ...values }) => ({
      ...viewOf<HistorySpan>(SPAN_ROW, values, { nowMs: 0 }),
      ...(typeof shard === 'string' && { shard }),
    })),
    gaps: page.gaps.map(({ since_ms: sinceMs, until_ms: untilMs, ...why }) => ({
      sinceMs,
      untilMs,
      ...why,
    })),
    createdMs: page.created_ms,
    nextCursor: page.next_cursor,
  };
}
