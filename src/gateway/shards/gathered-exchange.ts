/**
 * Serves the requests that name no shard although several may have a part of the answer: a list of
 * a spread prefix, and a request id without its lock. A program that was written without shards
 * sends these. Every shard is asked, because this node's map may be behind.
 */
import { liveShards, shardName } from '../../schema/shards/layout.js';
import type { Json } from '../../views/event-json.js';
import type { HttpCaller } from '../http/requests/authentication.js';
import { type HttpCall, NO_ROUTING } from '../http/requests/http-call.js';
import { deadlineOf } from '../http/requests/request-head.js';
import type { Hop, HopReply } from './hop.js';
import { RoutingError } from './placement.js';
import type { HopFailure } from './remote-hops.js';
import { type ExchangeParts, RoutedExchange } from './routed-exchange.js';
import type { RoutedRequest } from './routed-request.js';

interface Part {
  readonly exchange: RoutedExchange;
  readonly reply: HopReply | RoutingError;
  /** Null unless the shard has answered with 200. */
  readonly json: Json | null;
}

interface Page {
  readonly locks: readonly (Json & { readonly name: string })[];
  readonly next_cursor: string | null;
}

/** True if asking every shard can replace this refusal. */
export function canGather(
  { route, shard, idShards }: RoutedRequest,
  { detail }: RoutingError,
): boolean {
  if (shard !== null || idShards.length > 0) return false;
  if (route.id === 'list') return detail['field'] === 'shard';
  return detail['field'] === 'name' && ['lookup', 'cancel', 'explain-request'].includes(route.id);
}

function compareNames(left: string, right: string): number {
  return Buffer.compare(Buffer.from(left), Buffer.from(right));
}

/** The page ends where the first shard's page does, because that shard may have the next name. */
export function mergePages(pages: ReadonlyMap<string, Page>, limit: number): Page {
  const [end] = [...pages.values()].flatMap((page) => page.next_cursor ?? []).sort(compareNames);
  const all = [...pages]
    .flatMap(([shard, { locks }]) => locks.map((lock) => ({ ...lock, shard })))
    .filter(({ name }) => end === undefined || compareNames(name, end) <= 0)
    .sort((left, right) => compareNames(left.name, right.name))
    // A lock that has moved between two answers can be in both.
    .filter(({ name }, at, sorted) => name !== sorted[at - 1]?.name);
  const locks = all.slice(0, limit);
  return { locks, next_cursor: (all.length > limit ? locks.at(-1)?.name : end) ?? null };
}

/** The shard's answer with a real result, if any. A cancel leaves CANCELLED in every shard. */
function decisive(parts: readonly Part[]): Part | undefined {
  const isKnown = ({ json }: Part): boolean => json !== null && json['state'] !== 'unknown';
  const isCancelled = ({ json }: Part): boolean => json?.['code'] === 'CANCELLED';
  return parts.find((part) => isKnown(part) && !isCancelled(part));
}

export class GatheredExchange {
  private readonly untilMs: number;
  /** The exchange whose answer is given. */
  private chosen: RoutedExchange;

  constructor(
    private readonly parts: ExchangeParts,
    private readonly call: HttpCall,
    private readonly caller: HttpCaller,
    private readonly request: RoutedRequest,
    /** What the caller is told if this node cannot pass its credentials on. */
    private readonly refusal: RoutingError,
  ) {
    this.untilMs = performance.now() + deadlineOf(call.head);
    this.chosen = this.exchangeAt(parts.map().self, request.hop);
  }

  get shard(): number {
    return this.chosen.shard;
  }

  lost(failure: HopFailure): RoutingError {
    return this.chosen.lost(failure);
  }

  async run(): Promise<HopReply | RoutingError> {
    const { route, hop } = this.request;
    if (route.id === 'list') return this.list();
    const read = { method: 'GET', query: '', body: Buffer.alloc(0), headers: {} } as const;
    const path = route.id === 'explain-request' ? hop.path.replace(/\/explain$/, '') : hop.path;
    const lookups = await this.askAll(route.id === 'lookup' ? hop : { ...hop, ...read, path });
    const found = decisive(lookups);
    if (route.id === 'lookup') return this.choose(lookups);
    if (found !== undefined) return this.choose([await this.ask(found.exchange.shard, hop)]);
    // No shard has a result, so cancel in all of them: the request may still arrive at any.
    const isComplete = lookups.every(({ json }) => json !== null);
    return this.choose(isComplete ? await this.askAll(hop) : lookups);
  }

  private async list(): Promise<HopReply | RoutingError> {
    const { hop } = this.request;
    const all = await this.askAll(hop);
    const failed = all.filter(({ json }) => json === null);
    if (failed.length > 0) return this.choose(failed);
    const own = all.find(({ exchange }) => exchange.shard === this.shard) as Part;
    const map = this.parts.map();
    const pages = new Map(
      all.map(({ exchange, json }) => [shardName(map, exchange.shard), json as unknown as Page]),
    );
    const limit = Number(new URLSearchParams(hop.query).get('limit') ?? Number.POSITIVE_INFINITY);
    const text = JSON.stringify({ ...own.json, ...mergePages(pages, limit) });
    return { ...(own.reply as HopReply), text };
  }

  /** Prefers a real result, then a shard's failure, because that shard may have the result. */
  private choose(parts: readonly Part[]): HopReply | RoutingError {
    const { exchange, reply } = (decisive(parts) ??
      parts.find(({ json }) => json === null) ??
      parts.find(({ json }) => json?.['state'] !== 'unknown') ??
      parts[0]) as Part;
    this.chosen = exchange;
    const isMisdirected = reply instanceof RoutingError && 'addresses' in reply.detail;
    return isMisdirected ? this.refusal : reply;
  }

  private askAll(hop: Hop): Promise<Part[]> {
    return Promise.all(liveShards(this.parts.map()).map(({ number }) => this.ask(number, hop)));
  }

  private async ask(shard: number, hop: Hop): Promise<Part> {
    const exchange = this.exchangeAt(shard, hop);
    const reply = await exchange.run();
    const isOk = !(reply instanceof RoutingError) && reply.status === 200;
    return { exchange, reply, json: isOk ? JSON.parse(reply.text) : null };
  }

  private exchangeAt(shard: number, given: Hop): RoutedExchange {
    const { parts, call, caller, request, untilMs } = this;
    const hop = { ...given, routing: { ...NO_ROUTING, partial: true as const } };
    const leftMs = untilMs - performance.now();
    return new RoutedExchange(
      parts,
      call,
      caller,
      { ...request, hop },
      { shard, isFixed: true },
      leftMs,
    );
  }
}
