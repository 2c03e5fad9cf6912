/**
 * Routes the HTTP requests of a cluster with shards. It admits an authenticated request, forwards
 * it to its shard, and gives that shard's answer to the caller.
 */

import type { Readable } from 'node:stream';
import { assert } from '../../collections/assert.js';
import type { ShardState } from '../../core/locks/shards/shard-state.js';
import { AGE_MS_UNKNOWN, REQUEST_DEADLINE_MAX_MS } from '../../limits.js';
import { NO_CREDENTIALS } from '../../net/peers/node-socket.js';
import { isOperating } from '../../replica/quotas/operator-reserve.js';
import { isBeyondShare } from '../../replica/quotas/share.js';
import { ErrorCode } from '../../schema/errors.js';
import { liveShards, shardName } from '../../schema/shards/layout.js';
import { type OtherShard, summed } from '../../views/summed-principals.js';
import { BadParameter } from '../http/api/requests.js';
import { HttpHeader, type Route } from '../http/api/route.js';
import { namesShard, scopeOf } from '../http/api/route-scopes.js';
import { takesName, takesShard } from '../http/api/shard-parameters.js';
import type { SocketListener } from '../http/engines/engine.js';
import {
  answerError,
  answerJson,
  answerJsonText,
  answerOverloaded,
  NO_MAP_YET,
  type NodeInfo,
} from '../http/requests/answer.js';
import type { Authentication, HttpCaller } from '../http/requests/authentication.js';
import type { HttpCall } from '../http/requests/http-call.js';
import { keyFault } from '../http/requests/idempotency-key.js';
import { deadlineOf } from '../http/requests/request-head.js';
import type { InspectedReplica } from '../http/routes/node-routes.js';
import type { OperationRoutesOptions } from '../http/routes/operation-routes.js';
import { SocketSink } from '../http/streams/sinks.js';
import { beginSse } from '../http/streams/stream-routes.js';
import {
  HOPS_LASTING_SHARE,
  HOPS_WATCHES_SHARE,
  HTTP_CALLS_MAX,
  HTTP_CALLS_RESERVE,
} from '../limits.js';
import { tenantKeyOf } from '../upstream/caller-pools.js';
import { canGather, GatheredExchange } from './gathered-exchange.js';
import { HistoryExchange } from './history-exchange.js';
import type { HopReply } from './hop.js';
import { SHARD_ID_DIGITS, withShardIds, withShardName } from './ids.js';
import { ItemLanes } from './item-lanes.js';
import { openMerged } from './merged-stream.js';
import {
  badParameter,
  concerns,
  type Destination,
  place,
  RoutingError,
  recheckHop,
} from './placement.js';
import { HopFailure, RemoteHops } from './remote-hops.js';
import { type ExchangeParts, RoutedExchange } from './routed-exchange.js';
import { type RoutedRequest, readRequest } from './routed-request.js';
import { relay } from './stream-relay.js';

export interface ShardRouterOptions extends OperationRoutesOptions {
  readonly replica: OperationRoutesOptions['replica'] & InspectedReplica;
  /** This node's copy of the map. */
  readonly shards: () => ShardState;
}

export interface Arrival {
  readonly call: HttpCall;
  readonly caller: HttpCaller;
  readonly route: Route;
  readonly subject: string;
  /** This callback is set only if the request is an upgrade to a WebSocket. */
  readonly accept?: (listener: SocketListener) => void;
}

const NO_BODY = Buffer.alloc(0);

export class ShardRouter {
  /** The open WebSockets of streams. */
  socketCount = 0;
  private readonly parts: ExchangeParts;
  /** Each unanswered request has a callback here, which answers it when the node stops. */
  private readonly pending = new Set<() => void>();
  /**
   * The number of open requests and streams that went to another shard. Each takes a connection.
   */
  private proxied = 0;
  /** Connections to other shards that streams and waits hold. Some must remain for renewals. */
  private lasting = 0;
  private readonly proxiedByTenant = new Map<string, number>();
  private readonly itemLanes = new ItemLanes();
  private hasCaughtUp = false;

  constructor(
    private readonly options: ShardRouterOptions,
    private readonly nodeInfo: () => NodeInfo,
    private readonly authentication: Authentication,
    serve: ExchangeParts['serve'],
  ) {
    const remote = new RemoteHops(
      options.nodeId,
      () => options.credentials?.() ?? NO_CREDENTIALS,
      options.dials?.hops,
    );
    this.parts = { map: options.shards, remote, serve };
  }

  /** Answers pending writes with UNKNOWN_OUTCOME. */
  close(): void {
    this.itemLanes.close();
    for (const giveUp of this.pending) giveUp();
    this.parts.remote.close();
  }

  /**
   * True if the router handles the call. Without a map, it takes only those that may name a shard.
   */
  takes(
    { routing, head: { query, secret } }: Pick<HttpCall, 'routing' | 'head'>,
    route: Route,
    subject: string,
  ): boolean {
    if (routing !== null) return false;
    const isAsked = query !== '' && (takesName(route) || /(^|&)shard=/.test(query));
    if (isAsked || this.parts.map().isSharded) return takesShard(route);
    const mayHaveId = subject.length === SHARD_ID_DIGITS || secret !== '' || route.checksLeaseName;
    const isWatch = route.verb === 'watch';
    return mayHaveId === true && !isWatch && this.isStarting() && takesShard(route);
  }

  /** Answers and returns true if the call is a hop that was placed by an old map. */
  refusesHop(call: HttpCall, { identity }: HttpCaller, route: Route): boolean {
    const refusal = recheckHop(call, route, this.parts.map(), identity.rights);
    if (refusal !== null) this.refuse(call, refusal, '');
    return refusal !== null;
  }

  start(arrival: Arrival): void {
    const { call, route } = arrival;
    assert(call.routing === null, 'a hop is never passed on');
    if (route.method === 'GET') {
      this.admit(arrival, NO_BODY);
      return;
    }
    call.holdBody();
    call.readBody((body) => {
      if (body === null) answerError(call, this.nodeInfo(), ErrorCode.TooLarge);
      else this.admit(arrival, body);
    });
  }

  /** True until the node has caught up once. Its log may yet turn out to have a layout. */
  private isStarting(): boolean {
    this.hasCaughtUp ||= this.options.replica.health().ageMs !== AGE_MS_UNKNOWN;
    return !this.hasCaughtUp;
  }

  private read(
    { call, route, subject, accept }: Arrival,
    body: Buffer,
  ): RoutedRequest | BadParameter {
    const { head } = call;
    const fault = keyFault(route, head, this.options.engine.name === 'uws');
    if (fault !== '') return new BadParameter(HttpHeader.Key, fault);
    if (deadlineOf(head) > 0)
      return readRequest(call, { route, subject, isSocket: !!accept }, body);
    const message = `give 1 to ${REQUEST_DEADLINE_MAX_MS} ms, not '${head.deadline}'`;
    return new BadParameter(HttpHeader.Deadline, message);
  }

  private admit(arrival: Arrival, body: Buffer): void {
    const { call, caller, route } = arrival;
    const request = this.read(arrival, body);
    if (request instanceof BadParameter) {
      this.refuse(call, badParameter(request.field, request.message), '');
      return;
    }
    const { rights } = caller.identity;
    const name = request.hop.routing.lockName;
    if (name !== null && !concerns(rights, name)) {
      // This refuses the call, or retries it once this node has the caller's newest rules.
      this.authentication.authorize(call, caller, { verb: 'read', subject: route.id, name });
      return;
    }
    const map = this.parts.map();
    if (request.isMerged && map.isSharded && map.isAttached) {
      const release = this.reserve(arrival, request);
      if (release !== null) this.watchMerged(arrival, request).finally(release).catch(call.onError);
      return;
    }
    if (scopeOf(route) === 'all' && map.isSharded && request.shard === null) {
      const release = this.reserve(arrival, request);
      const exchange = new HistoryExchange(this.parts, call, caller, request, this.nodeInfo);
      if (release !== null)
        this.finish(arrival, exchange, request).finally(release).catch(call.onError);
      return;
    }
    const needsMap = name !== null || request.shard !== null || request.idShards.some(Boolean);
    const isEarly = needsMap && !map.isSharded && this.isStarting();
    const destination = isEarly
      ? new RoutingError(ErrorCode.ShardMoving, NO_MAP_YET)
      : place(request, map, rights, () => this.options.replica.syncStatus().syncing);
    const isRefused = destination instanceof RoutingError;
    if (isRefused && !canGather(request, destination)) {
      this.refuse(call, destination, request.key);
      return;
    }
    // A hop on this node meets the gateway's own limits.
    const isHere = !isRefused && destination.shard === map.self;
    const release = isHere ? () => undefined : this.reserve(arrival, request);
    if (release === null) return;
    if (!isRefused && !isHere && call.port.isItem) {
      this.passItem(arrival, request, destination).finally(release).catch(call.onError);
      return;
    }
    const exchange = isRefused
      ? new GatheredExchange(this.parts, call, caller, request, destination)
      : new RoutedExchange(this.parts, call, caller, request, destination, deadlineOf(call.head));
    this.finish(arrival, exchange, request).finally(release).catch(call.onError);
  }

  /** Sends an item of a batch to another shard when it has a lane. Releases have their own. */
  private async passItem(arrival: Arrival, request: RoutedRequest, to: Destination): Promise<void> {
    const { call, caller, route } = arrival;
    const [group, tenant] = [`${to.shard} ${route.id}`, tenantKeyOf(caller.identity)];
    const wasSent = await this.itemLanes.run(group, tenant, call, (leftMs) => {
      const exchange = new RoutedExchange(this.parts, call, caller, request, to, leftMs);
      return this.finish(arrival, exchange, request);
    });
    if (!wasSent && !call.isOver) answerOverloaded(call, this.nodeInfo());
  }

  /** Counts the call as proxied. Returns a function that undoes this, or null after a refusal. */
  private reserve(
    { call, caller: { identity }, route }: Arrival,
    { hop, isMerged }: RoutedRequest,
  ): (() => void) | null {
    const { command, kind } = route;
    const isHigh = command
      ? command.priority === 'high' || isOperating(command, identity)
      : kind === 'own';
    if (!this.authentication.isWithinRate(call, isHigh)) return null;
    const tenant = tenantKeyOf(identity);
    const capacity = HTTP_CALLS_MAX + (isHigh ? HTTP_CALLS_RESERVE : 0);
    const own = identity.kind === 'open' ? 0 : (this.proxiedByTenant.get(tenant) ?? 0);
    const width = isMerged ? liveShards(this.parts.map()).length : 1;
    const lasting = hop.isStream || hop.waitMs > 0 ? width : 0;
    const share = route.verb === 'watch' ? HOPS_WATCHES_SHARE : HOPS_LASTING_SHARE;
    const lastingMax = share * (this.options.dials?.hops.max ?? Number.POSITIVE_INFINITY);
    const isFull = this.proxied >= capacity || (lasting > 0 && this.lasting + lasting > lastingMax);
    if (isFull || isBeyondShare(own, this.proxied, capacity)) {
      answerOverloaded(call, this.nodeInfo());
      return null;
    }
    const count = (more: number): void => {
      const now = (this.proxiedByTenant.get(tenant) ?? 0) + more;
      this.proxied += more;
      this.lasting += more * lasting;
      assert(now >= 0 && this.proxied >= now, 'each proxied request is counted and released once');
      if (now === 0) this.proxiedByTenant.delete(tenant);
      else this.proxiedByTenant.set(tenant, now);
    };
    count(1);
    return () => count(-1);
  }

  /** Resolves when the response, or its stream, has ended. */
  private async finish(
    arrival: Arrival,
    exchange: Pick<RoutedExchange, 'shard' | 'lost' | 'run'>,
    request: RoutedRequest,
  ): Promise<void> {
    const { call, route } = arrival;
    const { key } = request;
    const giveUp = (): void => {
      const failure = new HopFailure(route.method !== 'GET', 'this node is stopping');
      this.refuse(call, exchange.lost(failure), key);
    };
    this.pending.add(giveUp);
    const reply = await exchange.run().finally(() => this.pending.delete(giveUp));
    if (reply instanceof RoutingError) return this.refuse(call, reply, key);
    const { node, status, error, rest } = reply;
    const name = shardName(this.parts.map(), exchange.shard);
    const headers = [...reply.headers, ['holdfast-shard', name] as const];
    // As without shards, a request that was refused before it was read names no sequence.
    if (error !== null && !('sequence' in error)) call.sequenced = null;
    if (error !== null) return answerJson(call, node, status, { error }, headers);
    const isOfOne = namesShard(route) || (scopeOf(route) === 'all' && request.shard !== null);
    const isNamed = this.parts.map().isSharded && isOfOne;
    const named = (json: string): string => (isNamed ? withShardName(json, name) : json);
    if (rest === null) {
      // Leave `auth` replies alone: a binding's claim may be named like a field that holds an id.
      let text = route.verb === 'auth' ? reply.text : withShardIds(reply.text, exchange.shard);
      if (isNamed && scopeOf(route) === 'sum') {
        const others = request.shard === null ? this.otherShards(arrival, request) : [];
        text = JSON.stringify(await summed(JSON.parse(text), name, others));
      }
      return answerJsonText(call, node, status, named(text), headers);
    }
    const withIds = (data: string): string =>
      named(route.session === 'path' ? withShardIds(data, exchange.shard) : data);
    await this.stream(arrival, { ...reply, headers }, rest, withIds);
  }

  private async watchMerged(arrival: Arrival, request: RoutedRequest): Promise<void> {
    const { call, caller } = arrival;
    const reply = await openMerged(this.parts, call, caller, request, this.nodeInfo());
    if (reply instanceof RoutingError) this.refuse(call, reply, '');
    else if (reply.rest !== null) await this.stream(arrival, reply, reply.rest, (data) => data);
    else answerJsonText(call, reply.node, reply.status, reply.text, reply.headers);
  }

  /** Resolves when the stream has ended. */
  private async stream(
    arrival: Arrival,
    reply: HopReply,
    rest: Readable,
    rewrite: (data: string) => string,
  ): Promise<void> {
    try {
      const isOpen = !arrival.call.isOver && this.openStream(arrival, reply, rest, rewrite);
      if (isOpen && !rest.closed) await new Promise((resolve) => rest.once('close', resolve));
    } finally {
      rest.destroy();
    }
  }

  /** The other shards get half of the deadline, so the caller still learns which are silent. */
  private otherShards({ call, caller }: Arrival, request: RoutedRequest): OtherShard[] {
    const map = this.parts.map();
    const others = liveShards(map).filter(({ number }) => number !== map.self);
    const untilMs = performance.now() + deadlineOf(call.head) / 2;
    return others.map(({ name, number }) => ({
      name,
      read: async (cursor) => {
        const query = cursor === null ? request.hop.query : `cursor=${encodeURIComponent(cursor)}`;
        const part = { ...request, hop: { ...request.hop, query } };
        const [at, leftMs] = [{ shard: number, isFixed: true }, untilMs - performance.now()];
        const reply = await new RoutedExchange(this.parts, call, caller, part, at, leftMs).run();
        const isPage = !(reply instanceof RoutingError) && reply.status === 200;
        return isPage ? JSON.parse(reply.text) : null;
      },
    }));
  }

  /** Returns false for HEAD, and if the handshake of the WebSocket fails. */
  private openStream(
    { call, accept }: Arrival,
    reply: HopReply,
    rest: Readable,
    rewrite: (data: string) => string,
  ): boolean {
    if (accept === undefined) {
      call.onGone = () => rest.destroy();
      const sink = beginSse(call, reply.node, reply.headers);
      if (sink !== null) relay(reply.text, rest, sink, rewrite);
      return sink !== null;
    }
    let isOpen = false;
    // Both engines open the socket before they return, or never.
    accept({
      onOpen: (socket) => {
        isOpen = true;
        this.socketCount += 1;
        relay(reply.text, rest, new SocketSink(socket, call.onError), rewrite);
      },
      onMessage: () => undefined,
      onClose: () => {
        this.socketCount -= 1;
        rest.destroy();
      },
    });
    return isOpen;
  }

  private refuse(call: HttpCall, { code, message, detail }: RoutingError, key: string): void {
    const named = key === '' ? detail : { ...detail, request_id: key };
    answerError(call, this.nodeInfo(), code, message, named);
  }
}
