/**
 * Serves GET /v1/history for one cluster or shard. This node's replica is asked first, and the
 * other members, with the caller's credentials, for what it lacks.
 */
import { HISTORY_PAGE_SPANS_MAX } from '../../../limits.js';
import { ERROR_CODE_MIN, ErrorCode } from '../../../schema/errors.js';
import { SPAN_ROW } from '../../../schema/rows/span-rows.js';
import {
  MEMBER_PATIENCE_MS,
  type Members,
  readFromMembers,
  type Subject,
} from '../../../views/history/member-pages.js';
import { type Cursor, firstCursor, readCursor } from '../../../views/history/page.js';
import { BadTime, readRange } from '../../../views/history/time-range.js';
import { valuesJson } from '../../../views/row-json.js';
import type { Reply } from '../../../wire/client/reply-decoder.js';
import type { PackValue } from '../../../wire/msgpack/writer.js';
import type { LeaderUpstream } from '../../upstream/leader-upstream.js';
import type { UpstreamPool } from '../../upstream/upstream-pool.js';
import { detailOf, messageOf } from '../api/refusals.js';
import { BadParameter, type Values } from '../api/requests.js';
import { answerError, answerJson, answerRefusal, type NodeInfo } from '../requests/answer.js';
import type { HttpCall } from '../requests/http-call.js';

export interface HistoryAsk {
  readonly subject: Subject;
  readonly cursor: Cursor;
  readonly limit: number;
}

/** A member's error reply to a history query. `reply` is null if it has not answered. */
class Refusal extends Error {
  constructor(readonly reply: Reply | null) {
    super(reply === null ? 'it does not answer' : messageOf(reply) || 'it has refused the query');
  }
}

/** A time without a zone is in UTC, because the node does not know that of the caller. */
export function readHistoryAsk(values: Values): HistoryAsk | BadParameter {
  const text = (key: string): string | undefined => values.get(key) as string | undefined;
  const [name, prefix, after] = [text('name'), text('prefix'), text('cursor')];
  if ((name === undefined) === (prefix === undefined)) {
    return new BadParameter('name', 'give either a name or a prefix');
  }
  const subject = name === undefined ? { prefix: prefix ?? '' } : { name };
  const limit = Number(values.get('limit') ?? HISTORY_PAGE_SPANS_MAX);
  if (limit < 1 || limit > HISTORY_PAGE_SPANS_MAX) {
    return new BadParameter('limit', `give 1 to ${HISTORY_PAGE_SPANS_MAX}`);
  }
  if (after !== undefined) {
    const cursor = readCursor(after);
    return cursor ? { subject, cursor, limit } : new BadParameter('cursor', 'give a next_cursor');
  }
  // A plus sign that was not escaped arrives as a space.
  const time = (key: string) => text(key)?.replace(/(T[\d:.]+) (\d\d(:?\d\d)?)$/, '$1+$2');
  try {
    const times = { at: time('at'), since: time('since'), until: time('until') };
    const cursor = firstCursor(readRange(times, { nowMs: Date.now(), isUtc: true }));
    return { subject, cursor, limit };
  } catch (error) {
    if (error instanceof BadTime) return new BadParameter(error.field, error.message);
    throw error;
  }
}

class GatewayMembers implements Members {
  readonly nowMs = Date.now;
  private readonly remote = new Map<number, LeaderUpstream>();
  private readonly untilMs: number;

  constructor(
    readonly ids: readonly number[],
    private readonly call: HttpCall,
    private readonly pool: UpstreamPool,
    private readonly deadlineMs: number,
  ) {
    this.untilMs = performance.now() + deadlineMs;
  }

  isLate(): boolean {
    return this.call.isOver || performance.now() >= this.untilMs - this.deadlineMs / 2;
  }

  ask(nodeId: number, operation: PackValue[]): Promise<unknown> {
    const remote = nodeId === this.ids[0] ? null : this.connect(nodeId);
    const leftMs = (this.untilMs - performance.now()) / 2;
    const deadlineMs = Math.ceil(Math.max(1, Math.min(MEMBER_PATIENCE_MS, leftMs)));
    const timer = remote && setTimeout(() => remote.end(), deadlineMs);
    return new Promise((resolve, reject) => {
      (remote ?? this.pool.local).send(operation, deadlineMs, 0, 0, {
        onReply: (reply) =>
          reply.code >= ERROR_CODE_MIN ? reject(new Refusal(reply)) : resolve(reply.fields[0]),
        onLost: () => reject(new Refusal(null)),
      });
    }).finally(() => clearTimeout(timer ?? undefined));
  }

  failureOf(error: unknown): ReturnType<Members['failureOf']> {
    if (!(error instanceof Refusal)) return null;
    const { reply, message } = error;
    const field = reply ? (detailOf(reply, [])['field'] as string | undefined) : undefined;
    const isSilent = reply === null || reply.code === ErrorCode.DeadlinePassed;
    return { code: isSilent ? ErrorCode.NoQuorum : reply.code, message, field };
  }

  close(): void {
    for (const upstream of this.remote.values()) upstream.end();
  }

  private connect(nodeId: number): LeaderUpstream {
    const known = this.remote.get(nodeId);
    if (known?.isRetired === false) return known;
    known?.end();
    const upstream = this.pool.toMember(nodeId);
    if (upstream === null) throw new Refusal(null);
    this.remote.set(nodeId, upstream);
    return upstream;
  }
}

/** Resolves with the status. A page is returned after half of the deadline, even if it is empty. */
export async function answerHistory(
  call: HttpCall,
  pool: UpstreamPool,
  { subject, cursor, limit }: HistoryAsk,
  deadlineMs: number,
  nodeInfo: () => NodeInfo,
): Promise<number> {
  const members = new GatewayMembers(pool.memberIds, call, pool, deadlineMs);
  try {
    const page = await readFromMembers(members, subject, cursor, limit);
    const spans = page.spans.map((values) => valuesJson(SPAN_ROW, values, { nowMs: 0 }));
    answerJson(call, nodeInfo(), 200, { ...page, spans });
    return 200;
  } catch (error) {
    if (!(error instanceof Refusal)) throw error;
    if (error.reply !== null) return answerRefusal(call, nodeInfo(), error.reply, {});
    return answerError(call, nodeInfo(), ErrorCode.NoQuorum, 'no member has answered in time');
  } finally {
    members.close();
  }
}
