/**
 * Serves `POST /v1/batch`, which carries many acquires and releases in one request.
 *
 * Invariant: an item becomes an operation of its own with the credentials of its batch, and meets
 * the checks of a request that came alone. The batch itself grants no right and uses no quota.
 *
 * For example, a caller may lock `a/`, has two requests left in its rate, and sends acquires of
 * `b/1`, `a/1` and `a/2`. The results are those of three requests: FORBIDDEN, and then whatever the
 * rate still allows. None of them undoes or prevents another.
 */
import { REQUEST_DEADLINE_DEFAULT_MS } from '../../../limits.js';
import { ErrorCode } from '../../../schema/errors.js';
import { HTTP_BATCH_ITEMS_MAX, HTTP_BODY_BYTES_MAX } from '../../limits.js';
import type { ShardRouter } from '../../shards/shard-router.js';
import { tenantKeyOf } from '../../upstream/caller-pools.js';
import {
  ACQUIRE,
  type BatchItem,
  itemKindOf,
  localValuesOf,
  readItem,
} from '../api/batch-items.js';
import { BadParameter, readBody, withQuery } from '../api/requests.js';
import { HttpHeader, type Route } from '../api/route.js';
import { shardParametersOf } from '../api/shard-parameters.js';
import { answerBad, answerError, answerOverloaded, type NodeInfo } from '../requests/answer.js';
import type { Authentication, HttpCaller } from '../requests/authentication.js';
import type { HttpCall } from '../requests/http-call.js';
import { isJson, parseJson } from '../requests/json-body.js';
import { deadlineOf, RequestHead } from '../requests/request-head.js';
import type { OperationMeter, OperationRoutes } from '../routes/operation-routes.js';
import { BatchQueue } from './batch-queue.js';
import { BatchResponse } from './batch-response.js';
import { FastItems } from './fast-items.js';

export interface BatchMeter {
  /** Called for each batch whose items are started. */
  onBatch(items: number): void;
}

/** The parts of the gateway that serve a request which comes alone. */
export interface BatchHost {
  readonly authentication: Authentication;
  readonly operations: OperationRoutes;
  readonly router: ShardRouter;
  readonly meter: BatchMeter & OperationMeter;
  nodeInfo(): NodeInfo;
  /** Returns false after it has refused the call. */
  isAdmitted(call: HttpCall, caller: HttpCaller, route: Route): boolean;
  /** Ends a call after an exception. */
  fail(call: HttpCall, error: unknown): void;
  onSocketWork(): void;
}

const TOO_LARGE = `a batch may have ${HTTP_BODY_BYTES_MAX} bytes; split it`;

/** Returns the items, or why the whole batch is refused. */
function itemsOf(call: HttpCall, route: Route, body: Buffer): readonly unknown[] | BadParameter {
  if (!isJson(call)) return new BadParameter('content-type', 'send application/json');
  if (call.head.key !== '') {
    return new BadParameter(HttpHeader.Key, 'a batch has no id; give each acquire a request_id');
  }
  const json = parseJson(body);
  const given = json instanceof BadParameter ? json : readBody(json, route.body);
  if (given instanceof BadParameter) return given;
  const values = withQuery(given, call.head.query, shardParametersOf(route));
  if (values instanceof BadParameter) return values;
  const items = given.get('requests') as readonly unknown[];
  if (items.length > 0 && items.length <= HTTP_BATCH_ITEMS_MAX) return items;
  return new BadParameter(
    'requests',
    `has ${items.length} items; give 1 to ${HTTP_BATCH_ITEMS_MAX}`,
  );
}

/** The head that an item would have alone. Items with the same headers share one. */
function headOf(batch: RequestHead, secret: string, deadline: string, last?: RequestHead) {
  const [ownSecret, ownDeadline] = [secret || batch.secret, deadline || batch.deadline];
  if (last?.secret === ownSecret && last.deadline === ownDeadline) return last;
  const head = new RequestHead(batch.method, batch.path, batch.query, batch.peer);
  head.identity = batch.identity;
  head.lacksPlace = batch.lacksPlace;
  head.contentType = batch.contentType;
  head.trace = batch.trace;
  head.userAgent = batch.userAgent;
  head.authorization = batch.authorization;
  head.websocketProtocols = batch.websocketProtocols;
  head.secret = ownSecret;
  head.deadline = ownDeadline;
  return head;
}

export class BatchRoute {
  private readonly queue: BatchQueue;

  constructor(private readonly host: BatchHost) {
    this.queue = new BatchQueue(host.onSocketWork);
  }

  start(call: HttpCall, caller: HttpCaller, route: Route): void {
    const { queue } = this;
    call.readBody((body) => {
      if (body === null) this.refuse(call, null);
      else if (queue.isFree) queue.run(() => this.run(call, caller, route, body));
      else this.runLater(call, caller, route, Buffer.from(body));
    });
  }

  private runLater(call: HttpCall, caller: HttpCaller, route: Route, body: Buffer): void {
    const refuse = (): void => {
      clearTimeout(timer);
      if (!call.isOver) call.guard(() => answerOverloaded(call, this.host.nodeInfo()));
    };
    const timer = setTimeout(refuse, deadlineOf(call.head) || REQUEST_DEADLINE_DEFAULT_MS).unref();
    const start = (): void => {
      clearTimeout(timer);
      if (!call.isOver) call.guard(() => this.run(call, caller, route, body));
    };
    // This guess needs no parsing. A wrong one only changes the order within the caller's tenant.
    const isUrgent = !body.includes('"acquire"');
    if (!this.queue.add(tenantKeyOf(caller.identity), isUrgent, start)) refuse();
  }

  private run(call: HttpCall, given: HttpCaller, route: Route, body: Buffer): void {
    // The credential may have been revoked since the request began.
    const caller = this.host.authentication.recheck(call, given);
    if (caller === null) return;
    const items = itemsOf(call, route, body);
    if (items instanceof BadParameter) this.refuse(call, items);
    else this.startItems(call, caller, items);
  }

  /** A batch that is refused counts as one request of its address. Null means too large. */
  private refuse(call: HttpCall, fault: BadParameter | null): void {
    const { authentication, nodeInfo } = this.host;
    if (!authentication.isWithinRate(call, false)) return;
    if (fault === null) answerError(call, nodeInfo(), ErrorCode.TooLarge, TOO_LARGE);
    else answerBad(call, nodeInfo(), fault.field, fault.message);
  }

  private startItems(batch: HttpCall, caller: HttpCaller, items: readonly unknown[]): void {
    const { host } = this;
    const response = new BatchResponse(batch, items.length, host.nodeInfo, this.queue);
    host.meter.onBatch(items.length);
    const fast = this.fastItemsOf(response, caller);
    try {
      this.startEach(response, caller, items, fast);
    } finally {
      fast?.flush();
    }
  }

  private startEach(
    response: BatchResponse,
    caller: HttpCaller,
    items: readonly unknown[],
    fast: FastItems | null,
  ): void {
    const { host } = this;
    const batch = response.call;
    let head = headOf(batch.head, '', '');
    for (const given of items) {
      if (fast?.trySend(given) === true) continue;
      fast?.flush();
      const kind = itemKindOf(given);
      const item = readItem(given, kind);
      if (item instanceof BadParameter) {
        const call = response.add(head);
        const isHigh = kind?.route.command?.priority === 'high';
        if (host.authentication.isWithinRate(call, isHigh)) {
          answerBad(call, host.nodeInfo(), item.field, item.message);
        }
        continue;
      }
      head = headOf(batch.head, item.secret, item.deadline, head);
      this.startItem(response, head, caller, item);
    }
  }

  /** Returns null if the router, a limit of the gateway or a bad header could concern an item. */
  private fastItemsOf(response: BatchResponse, caller: HttpCaller): FastItems | null {
    const { router, authentication, operations, meter, fail } = this.host;
    const { head } = response.call;
    const deadlineMs = deadlineOf(head);
    if (head.query !== '' || deadlineMs === 0 || authentication.hasRate(head.peer)) return null;
    if (router.takes({ routing: null, head }, ACQUIRE.route, '')) return null;
    const upstream = operations.upstreamFor(caller, response.count);
    return upstream && new FastItems(response, upstream, deadlineMs, meter, fail);
  }

  private startItem(
    response: BatchResponse,
    head: RequestHead,
    caller: HttpCaller,
    item: BatchItem,
  ): void {
    const { host } = this;
    const { kind, subject, members } = item;
    const { route, subjectName } = kind;
    const isRouted = host.router.takes({ routing: null, head }, route, subject);
    const body = isRouted ? JSON.stringify({ ...members, [subjectName]: undefined }) : '';
    const call = response.add(head, body);
    call.credential = response.call.credential;
    call.onError = (error) => host.fail(call, error);
    try {
      if (isRouted) {
        host.router.start({ call, caller, route, subject });
      } else if (host.isAdmitted(call, caller, route)) {
        const values = localValuesOf(item);
        if (values instanceof BadParameter)
          answerBad(call, host.nodeInfo(), values.field, values.message);
        else host.operations.start(call, caller, route, subject, values);
      }
    } catch (error) {
      call.onError(error);
    }
  }
}
