/**
 * A node's HTTP gateway: checks a request's Host, Origin, cluster and credentials,
 * finds its route and reads its body.
 *
 * The route's kind selects operation-routes.ts, stream-routes.ts or node-routes.ts. Every path is
 * served both with and without the configured prefix. With shards, the router comes first.
 */

import type { ConnectionHandlers } from '../../net/client-socket.js';
import type { Logger } from '../../observe/logger.js';
import { CONNECTIONS_MAX } from '../../replica/limits.js';
import { isOperating } from '../../replica/quotas/operator-reserve.js';
import { ErrorCode } from '../../schema/errors.js';
import { HTTP_STREAMS_MAX } from '../limits.js';
import { acceptHop } from '../shards/hop.js';
import { answerMap } from '../shards/map-route.js';
import { ShardRouter, type ShardRouterOptions } from '../shards/shard-router.js';
import type { LeaderAwareReplica } from '../upstream/upstream-pool.js';
import {
  BadParameter,
  NO_VALUES,
  readBody,
  readKnownMembers,
  type Values,
} from './api/requests.js';
import { HttpHeader, pathParameter, type Route, WEBSOCKET_PATH } from './api/route.js';
import { type BatchHost, type BatchMeter, BatchRoute } from './batches/batch-route.js';
import { cancelMany } from './batches/cancel-many.js';
import { cancelSequences } from './batches/cancel-sequences.js';
import type { HttpServer, SocketListener } from './engines/engine.js';
import {
  answerBad,
  answerError,
  answerFull,
  answerNoRoute,
  type NodeInfo,
} from './requests/answer.js';
import { Authentication, type GatedReplica, type HttpCaller } from './requests/authentication.js';
import { ClusterHeader, OTHER_CLUSTER } from './requests/cluster-header.js';
import { isEventSource } from './requests/event-source.js';
import type { Headers, HttpCall } from './requests/http-call.js';
import { isJson, parseJson } from './requests/json-body.js';
import { OriginPolicy } from './requests/origin.js';
import type { ResultsReplica } from './requests/paced-callers.js';
import { failCall } from './requests/request-errors.js';
import { tokenOf } from './requests/request-head.js';
import { matchRoute } from './requests/route-match.js';
import type { SyncingReplica } from './routes/await-shards.js';
import {
  type InspectedReplica,
  type MetricsText,
  NodeRoutes,
  type NodeRoutesOptions,
} from './routes/node-routes.js';
import { type OperationMeter, OperationRoutes } from './routes/operation-routes.js';
import { FrameSocket } from './streams/frame-socket.js';
import { HelloTimeouts } from './streams/hello-timeouts.js';
import type { WaitingReplica } from './streams/session-stream.js';
import { isStreamed, StreamRoutes } from './streams/stream-routes.js';

/** What the gateway uses of the replica. */
export interface GatewayReplica
  extends LeaderAwareReplica,
    InspectedReplica,
    GatedReplica,
    ResultsReplica,
    SyncingReplica,
    WaitingReplica {}

export interface GatewayMeter extends OperationMeter, BatchMeter {
  read(gauges: GatewayGauges): Promise<MetricsText>;
}

export interface GatewayGauges {
  readonly calls: number;
  readonly streams: number;
  readonly sockets: number;
}

/** A static file. */
export interface Asset {
  readonly headers: Headers;
  readonly body: Uint8Array;
}

export interface HttpGatewayOptions extends NodeRoutesOptions, ShardRouterOptions {
  readonly host: string;
  readonly port: number;
  /** The values of --http-name. */
  readonly names: readonly string[];
  /** A path such as `/locks`, without a slash at its end; '' for none. */
  readonly prefix: string;
  readonly replica: GatewayReplica;
  readonly handlers: ConnectionHandlers;
  readonly meter: GatewayMeter;
  /** The dashboard's files by path. */
  readonly assets: ReadonlyMap<string, Asset>;
  readonly logger: Pick<Logger, 'error'>;
  /** The port's current connection limit, derived from the open files. Streams get half. */
  readonly connectionsMax?: () => number;
  /** Called for each request that is refused because the port is full. */
  onFull?(address: string): void;
  /** Called for each request, on every engine. See `PortPolicy.onSocketWork`. */
  onSocketWork?(): void;
}

/** Orchestrators and scrapers use names that the operator may not know, so any Host will do. */
const PROBES: ReadonlySet<string> = new Set(['/livez', '/readyz', '/metrics']);
const WEBSOCKET_VERSION = '13';
const WEBSOCKET_ADVICE = 'ask for a WebSocket; a proxy must pass Upgrade and Connection on';

export class HttpGateway {
  private readonly server: HttpServer;
  private readonly origins: OriginPolicy;
  private readonly clusters: ClusterHeader;
  private readonly authentication: Authentication;
  private readonly operations: OperationRoutes;
  private readonly streams: StreamRoutes;
  private readonly own: NodeRoutes;
  private readonly router: ShardRouter;
  private readonly batchHost: BatchHost;
  private readonly batches: BatchRoute;
  private readonly hellos = new HelloTimeouts();
  private readonly serve = (call: HttpCall): void => this.guard(call, () => this.onCall(call));
  private lastSocketId = 0;

  constructor(private readonly options: HttpGatewayOptions) {
    const nodeInfo = (): NodeInfo => this.nodeInfo();
    this.origins = new OriginPolicy(options.host, options.names);
    this.clusters = new ClusterHeader(options.clusterId, options.shards);
    this.operations = new OperationRoutes(options, nodeInfo);
    this.authentication = new Authentication(options.replica, nodeInfo, (call) =>
      this.onCall(call),
    );
    const { replica, shards, connectionsMax = () => Number.POSITIVE_INFINITY } = options;
    const streamsMax = (): number => Math.min(HTTP_STREAMS_MAX, connectionsMax() / 2);
    this.streams = new StreamRoutes(replica, nodeInfo, this.authentication, shards, streamsMax);
    this.own = new NodeRoutes(options, nodeInfo, () => options.meter.read(this.gauges()));
    const { serve } = this;
    this.router = new ShardRouter(options, nodeInfo, this.authentication, serve);
    this.batchHost = {
      authentication: this.authentication,
      operations: this.operations,
      router: this.router,
      meter: options.meter,
      nodeInfo,
      isAdmitted: (call, caller, route) =>
        !this.refuseWithoutPlace(call, caller, route) && this.isAdmitted(call, caller, route),
      fail: (call, error) => failCall(call, error, nodeInfo(), options.logger),
      onSocketWork: () => options.onSocketWork?.(),
    };
    this.batches = new BatchRoute(this.batchHost);
    this.server = options.engine.createServer({
      onCall: serve,
      onUpgrade: (call, accept) => {
        const upgrade = (): void => {
          const listener = this.onUpgrade(call, accept);
          if (listener !== null && !call.isOver) accept(listener);
        };
        this.guard(call, () => this.authentication.prepare(call, upgrade));
      },
    });
  }

  /** Resolves when the port is open; rejects with the system's code. */
  async listen(): Promise<void> {
    await this.server.listen(this.options.host, this.options.port);
  }

  /** Closes everything. Pending requests are answered UNKNOWN_OUTCOME. */
  close(): void {
    this.router.close();
    this.operations.close();
    this.streams.close();
    this.options.memberPoll.close();
    this.authentication.close();
    this.server.close();
  }

  private nodeInfo(): NodeInfo {
    const { nodeId, replica } = this.options;
    return { nodeId, leaderId: replica.leaderId, term: replica.term };
  }

  private gauges(): GatewayGauges {
    const { operations, streams, server } = this;
    return { calls: operations.unanswered, streams: streams.count, sockets: server.socketCount };
  }

  private guard(call: HttpCall, work: () => void): void {
    this.options.onSocketWork?.();
    call.onError = (error) => failCall(call, error, this.nodeInfo(), this.options.logger);
    call.guard(work);
  }

  /** The request's path without the prefix; '' for the prefix itself. */
  private pathOf({ head: { path } }: HttpCall): string {
    const { prefix } = this.options;
    if (prefix === '') return path;
    const isBelow = path.startsWith(prefix) && (path[prefix.length] ?? '/') === '/';
    return isBelow ? path.slice(prefix.length) : path;
  }

  private onCall(call: HttpCall): void {
    const { shards, clusterId } = this.options;
    const path = (shards().isSharded && acceptHop(call, clusterId)) || this.pathOf(call);
    if (!this.isAllowed(call, path)) return;
    if (path === '') {
      // The dashboard's links are relative, so its address must end with a slash.
      call.answer(308, [['location', `${this.options.prefix}/`]], '');
      return;
    }
    // HAProxy checks health with OPTIONS unless it is told otherwise.
    const isProbe = call.head.method === 'OPTIONS' && PROBES.has(path);
    const method = isProbe || call.head.method === 'HEAD' ? 'GET' : call.head.method;
    const asset = this.options.assets.get(path);
    if (asset !== undefined) {
      if (method === 'GET') call.answer(200, asset.headers, asset.body);
      else answerNoRoute(call, this.nodeInfo(), path, ['GET']);
      return;
    }
    const { route, subject, allowed, isBroken } = matchRoute(method, path);
    if (route?.verb === null) {
      this.answerOwn(call, route, NO_VALUES);
      return;
    }
    call.isEventSource = route !== null && isStreamed(call, route) && isEventSource(call.head);
    const caller = this.authentication.authenticate(call);
    if (caller === null) return;
    call.head.identity = caller.identity;
    call.clusters = this.clusters.updateFor(call.head.clusters);
    if (path === WEBSOCKET_PATH) answerBad(call, this.nodeInfo(), 'upgrade', WEBSOCKET_ADVICE);
    else if (route === null) answerNoRoute(call, this.nodeInfo(), path, allowed);
    else if (isBroken) answerBad(call, this.nodeInfo(), pathParameter(route.path), 'is not UTF-8');
    else if (route.id === 'batch') this.batches.start(call, caller, route);
    else if (this.refuseWithoutPlace(call, caller, route)) return;
    else if (this.router.takes(call, route, subject))
      this.router.start({ call, caller, route, subject });
    else if (call.routing !== null && this.router.refusesHop(call, caller, route)) return;
    else if (isStreamed(call, route)) this.streams.openSse(call, caller, route, subject);
    else if (!this.isAdmitted(call, caller, route)) return;
    else if (route.method === 'POST') this.onPost(call, caller, route, subject);
    else if (route.method === 'DELETE' && isJson(call)) this.onDelete(call, caller, route, subject);
    else this.dispatch(call, caller, route, subject, NO_VALUES);
  }

  /** A full port still serves holders and operators. Returns true if it has refused the call. */
  private refuseWithoutPlace(call: HttpCall, { identity }: HttpCaller, route: Route): boolean {
    if (!call.head.lacksPlace) return false;
    const { command, kind, verb } = route;
    const isUrgent = command && (command.priority === 'high' || isOperating(command, identity));
    if (isUrgent || kind === 'own' || verb === 'status' || verb === 'inventory') return false;
    this.refuseAsFull(call);
    return true;
  }

  private refuseAsFull(call: HttpCall): void {
    this.options.onFull?.(call.head.peer.address);
    answerFull(call, this.nodeInfo(), 'connections');
  }

  /** The checks that no replica makes. Returns false if the call was refused or will be retried. */
  private isAdmitted(call: HttpCall, caller: HttpCaller, route: Route): boolean {
    const { kind, verb, id: subject, command } = route;
    const isOwn = kind === 'own' && verb !== null;
    if (isOwn && !this.authentication.authorize(call, caller, { verb, subject })) return false;
    const isHigh =
      command && (command.priority === 'high' || isOperating(command, caller.identity));
    return this.authentication.isWithinRate(call, isOwn || isHigh === true);
  }

  /** Returns false after it has refused the call. */
  private isAllowed(call: HttpCall, path: string): boolean {
    const { host, origin } = call.head;
    let refusal = this.origins.hostRefusal(host);
    if (refusal !== '' && PROBES.has(path)) refusal = '';
    // The dashboard's files are public. Without them a refusal would show as a blank page.
    if (refusal === '' && origin !== '' && !this.options.assets.has(path)) {
      refusal = this.origins.originRefusal(origin, host);
    }
    if (refusal !== '') answerError(call, this.nodeInfo(), ErrorCode.Forbidden, refusal);
    else if (this.clusters.accepts(call.head.clusters)) return true;
    else answerBad(call, this.nodeInfo(), HttpHeader.Cluster, OTHER_CLUSTER);
    return false;
  }

  private onPost(call: HttpCall, caller: HttpCaller, route: Route, subject: string): void {
    if (!isJson(call)) {
      answerBad(call, this.nodeInfo(), 'content-type', 'send application/json');
      return;
    }
    call.readBody((body) => {
      if (body === null) {
        answerError(call, this.nodeInfo(), ErrorCode.TooLarge);
        return;
      }
      const json = parseJson(body);
      const values = json instanceof BadParameter ? json : readBody(json, route.body);
      if (values instanceof BadParameter)
        answerBad(call, this.nodeInfo(), values.field, values.message);
      else this.dispatch(call, caller, route, subject, values);
    });
  }

  /** A flag such as `unfinished` must not be lost for being in the body instead of the query. */
  private onDelete(call: HttpCall, caller: HttpCaller, route: Route, subject: string): void {
    call.readBody((body) => {
      const values = readKnownMembers(body && parseJson(body), route.query);
      if (values instanceof BadParameter)
        answerBad(call, this.nodeInfo(), values.field, values.message);
      else this.dispatch(call, caller, route, subject, values);
    });
  }

  private dispatch(
    call: HttpCall,
    given: HttpCaller,
    route: Route,
    subject: string,
    body: Values,
  ): void {
    // The credential may have been revoked while the body arrived.
    const caller = body === NO_VALUES ? given : this.authentication.recheck(call, given);
    if (caller === null) return;
    if (route.kind !== 'own') this.operations.start(call, caller, route, subject, body);
    else if (route.id === 'cancel-many') cancelMany(call, body, this.serve, () => this.nodeInfo());
    else if (route.id === 'cancel-sequences')
      cancelSequences(this.batchHost, call, caller, subject, body);
    else if (route.id === 'shards') {
      const { shards, clusterId } = this.options;
      const node = { ...this.nodeInfo(), clusterId };
      answerMap({ call, caller, route, subject }, shards(), node, this.authentication);
    } else if (caller === given || this.isAdmitted(call, caller, route))
      this.answerOwn(call, route, body);
  }

  private answerOwn(call: HttpCall, route: Route, body: Values): void {
    const prefix = this.pathOf(call) === call.head.path ? '' : this.options.prefix;
    this.own.answer(call, route, body, prefix);
  }

  /** Returns null if it has refused the call, or if the router will accept it later. */
  private onUpgrade(
    call: HttpCall,
    accept: (listener: SocketListener) => void,
  ): SocketListener | null {
    const path = this.pathOf(call);
    if (!this.isAllowed(call, path)) return null;
    // An upgrade cannot wait for a credential check: it would be retried as an ordinary request.
    call.mayWait = false;
    // The binary protocol has its own place for a token, in Hello.
    const isInHello = path === WEBSOCKET_PATH && tokenOf(call.head) === null;
    const { authentication } = this;
    const caller = isInHello ? authentication.callerOf(call) : authentication.authenticate(call);
    if (caller === null) return null;
    if (!isInHello) call.head.identity = caller.identity;
    const { route, subject, allowed, isBroken } = matchRoute('GET', path);
    if (call.head.lacksPlace) {
      this.refuseAsFull(call);
    } else if (call.head.websocketVersion !== WEBSOCKET_VERSION) {
      const field = 'sec-websocket-version';
      answerBad(call, this.nodeInfo(), field, `give ${WEBSOCKET_VERSION}`, [
        [field, WEBSOCKET_VERSION],
      ]);
    } else if (path === WEBSOCKET_PATH) {
      return this.openFrameSocket(call, caller);
    } else if (route === null) {
      answerNoRoute(call, this.nodeInfo(), path, allowed);
    } else if (route.kind !== 'stream' && route.id !== 'get') {
      answerBad(
        call,
        this.nodeInfo(),
        'upgrade',
        'this path has no WebSocket; ask without Upgrade',
      );
    } else if (isBroken) {
      answerBad(call, this.nodeInfo(), pathParameter(route.path), 'is not UTF-8');
    } else if (this.router.takes(call, route, subject)) {
      this.router.start({ call, caller, route, subject, accept });
    } else {
      return this.streams.openSocket(call, caller, route, subject);
    }
    return null;
  }

  private openFrameSocket(call: HttpCall, { credential }: HttpCaller): SocketListener | null {
    // Streams have a bound and shares of their own.
    const streams = this.streams.socketCount + this.router.socketCount;
    if (this.server.socketCount - streams >= CONNECTIONS_MAX) {
      this.refuseAsFull(call);
      return null;
    }
    this.lastSocketId += 1;
    const socket = new FrameSocket(
      this.lastSocketId,
      { credential, origin: call.head.peer },
      this.options.handlers,
    );
    this.hellos.add(socket);
    return socket;
  }
}
