/** Serves GET /v1/history from all shards, with one hop for each page of a shard. */
import { liveShards, shardName } from '../../schema/shards/layout.js';
import { ownershipOf } from '../../schema/shards/table.js';
import { type Cursor, cursorText, type PageJson } from '../../views/history/page.js';
import { readFromShards } from '../../views/history/shard-pages.js';
import { BadParameter, withQuery } from '../http/api/requests.js';
import type { NodeInfo } from '../http/requests/answer.js';
import type { HttpCaller } from '../http/requests/authentication.js';
import { type HttpCall, NO_ROUTING } from '../http/requests/http-call.js';
import { deadlineOf } from '../http/requests/request-head.js';
import { type HistoryAsk, readHistoryAsk } from '../http/routes/history-route.js';
import type { HopReply } from './hop.js';
import { badParameter, RoutingError } from './placement.js';
import type { HopFailure } from './remote-hops.js';
import { type ExchangeParts, RoutedExchange } from './routed-exchange.js';
import type { RoutedRequest } from './routed-request.js';

const UNAVAILABLE = 503;

/** A shard has refused the query itself, so the caller gets that answer. */
class Refused extends Error {
  constructor(readonly reply: HopReply) {
    super(reply.text);
  }
}

export class HistoryExchange {
  /** The spans name their shards themselves, and their ids need no further mark. */
  readonly shard = 0;
  private readonly untilMs: number;

  constructor(
    private readonly parts: ExchangeParts,
    private readonly call: HttpCall,
    private readonly caller: HttpCaller,
    private readonly request: RoutedRequest,
    private readonly nodeInfo: () => NodeInfo,
  ) {
    this.untilMs = performance.now() + deadlineOf(call.head);
  }

  lost(failure: HopFailure): RoutingError {
    return this.exchangeAt(this.parts.map().self, this.request.hop.query).lost(failure);
  }

  async run(): Promise<HopReply | RoutingError> {
    const { hop, route } = this.request;
    const values = withQuery(new Map(), hop.query, route.query);
    const ask = values instanceof BadParameter ? values : readHistoryAsk(values);
    if (ask instanceof BadParameter) return badParameter(ask.field, ask.message);
    const map = this.parts.map();
    const { owner } = ownershipOf(map.tables, Buffer.from(Object.values(ask.subject).join()));
    const live = liveShards(map).map(({ number }) => number);
    const all = live.sort((one, other) => Number(other === owner) - Number(one === owner));
    const cursor = ask.cursor.shards.length > 0 ? ask.cursor : { ...ask.cursor, shards: all };
    const lateMs = this.untilMs - deadlineOf(this.call.head) / 2;
    const shards = {
      nameOf: (number: number) => shardName(map, number),
      read: (number: number, from: Cursor, limit: number) => this.read(ask, number, from, limit),
      nowMs: Date.now,
      isLate: () => this.call.isOver || performance.now() >= lateMs,
    };
    try {
      const text = JSON.stringify(await readFromShards(shards, cursor, ask.limit));
      return { status: 200, node: this.nodeInfo(), headers: [], text, error: null, rest: null };
    } catch (error) {
      if (error instanceof Refused) return error.reply;
      throw error;
    }
  }

  private async read(
    { subject }: HistoryAsk,
    shard: number,
    cursor: Cursor,
    limit: number,
  ): Promise<PageJson | string> {
    const query = new URLSearchParams({
      ...subject,
      cursor: cursorText(cursor),
      limit: `${limit}`,
    });
    const reply = await this.exchangeAt(shard, query.toString()).run();
    if (reply instanceof RoutingError) return reply.message;
    if (reply.status === UNAVAILABLE) return reply.error?.message ?? 'it does not answer';
    if (reply.status !== 200) throw new Refused(reply);
    return JSON.parse(reply.text);
  }

  private exchangeAt(shard: number, query: string): RoutedExchange {
    const { parts, call, caller, request, untilMs } = this;
    const hop = { ...request.hop, query, routing: { ...NO_ROUTING, partial: true as const } };
    const at = { shard, isFixed: true };
    return new RoutedExchange(
      parts,
      call,
      caller,
      { ...request, hop },
      at,
      untilMs - performance.now(),
    );
  }
}
