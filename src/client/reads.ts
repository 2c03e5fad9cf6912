/**
 * Reads: get, list, check, lookup, status and members. They are linearizable unless `stale`, and
 * are retried freely within their deadline.
 */

import { LIST_ROWS_MAX } from '../limits.js';
import { CommandKind, Commands } from '../schema/commands.js';
import { operationOf } from '../wire/client/encode.js';
import type { Member } from '../wire/client/handshake.js';
import type { Reply } from '../wire/client/reply-decoder.js';
import type { PackValue } from '../wire/msgpack/writer.js';
import { checkFlag, checkInteger, checkOptions, propertyOf, shown } from './arguments.js';
import { CALL_OPTIONS, type CallOptions, checkDeadline } from './call-options.js';
import { isOpen } from './calls/cleanup-queue.js';
import { membersAt, resultOf } from './connection/reply.js';
import { badRequest, isRedirect } from './errors.js';
import type { ClusterAddresses } from './failover/cluster-addresses.js';
import { type LockView, type LookupView, lockViewOf } from './lock-view.js';
import { checkName, checkPrefix, checkRequestId } from './options.js';
import { fullName } from './relative-names.js';
import type { LockSummary } from './row-views.js';
import { findRequest } from './shards/find-request.js';
import { checkPlacedId, type PlacedId } from './shards/ids.js';
import { MergedList } from './shards/merged-list.js';
import { Route } from './shards/route.js';
import type { Router } from './shards/router.js';
import { markShard } from './shards/shard-mark.js';

/** How to read one lock. */
export interface GetOptions extends CallOptions {
  /** True: from what the asked node has applied, possibly old; `ageMs` says how old. */
  readonly stale?: boolean;
  /** Wait, within the deadline, until the state has this revision. */
  readonly atLeastRevision?: number;
}

/** How to list locks. */
export interface ListOptions extends CallOptions {
  /** True: each page is from what the asked node has applied, even without a leader. */
  readonly stale?: boolean;
  /** Start after this name. */
  readonly after?: string;
  /** Locks a page, 1 … 1,000, of which a node gives at most 250; default 100. */
  readonly pageSize?: number;
}

/** A request id to look up: a free-form one, or a sequence in the session with this id. */
export type RequestName = string | { readonly session: string; readonly sequence: number };

/** How to look a request up. */
export interface LookupOptions extends CallOptions {
  /** The lock of a free-form request. Without it, every shard is asked. */
  readonly name?: string;
}

/** What a check of a fencing token found. */
export interface TokenCheck {
  /** `current`: the token is a holder's. */
  readonly verdict: 'current' | 'stale';
  /** That token if it is current, else the oldest holder's; 0 when nobody holds. */
  readonly currentToken: number;
}

const PAGE_MAX = 1_000;
const ID_DIGITS = /^[0-9a-f]{32}$/;

export class Reads {
  readonly #router: Router;

  constructor(router: Router) {
    this.#router = router;
  }

  /** Throws BAD_REQUEST. */
  get(name: string, given: GetOptions): Promise<LockView> {
    const options = checkOptions('get', given, ['deadlineMs', 'stale', 'atLeastRevision']);
    const { atLeastRevision: least } = options;
    const revision = least === undefined ? null : checkInteger('at_least_revision', least, 0);
    const operation = operationOf(Commands.Get, {
      name: checkName(name),
      stale: checkFlag('stale', options.stale),
      atLeastRevision: revision,
    });
    return this.#readLock(name, operation, options, markedLockOf);
  }

  /** Each page is linearizable by itself. The arguments are relative to `namespace`. */
  async *list(
    prefix: string,
    given: ListOptions,
    namespace = '',
  ): AsyncGenerator<LockSummary, void, undefined> {
    const options = checkOptions('list', given, ['deadlineMs', 'stale', 'after', 'pageSize']);
    const { pageSize } = options;
    const stale = checkFlag('stale', options.stale);
    if (pageSize !== undefined) checkInteger('limit', pageSize, 1, PAGE_MAX);
    const full = checkPrefix(namespace + checkPrefix(prefix ?? ''));
    const limit = pageSize === undefined ? null : Math.min(pageSize, LIST_ROWS_MAX);
    const after =
      options.after === undefined ? null : checkName(fullName(namespace, options.after));
    const plan = {
      prefix: full,
      limit,
      stale,
      deadlineMs: checkDeadline(options.deadlineMs),
    };
    const list = new MergedList(this.#router, plan, after);
    for (let locks = await list.next(); locks !== undefined; locks = await list.next()) {
      for (const lock of locks) yield lock;
    }
  }

  async lookup(request: RequestName, given: LookupOptions): Promise<LookupView> {
    const options = checkOptions('lookup', given, [...CALL_OPTIONS, 'name']);
    const [session, id] = checkRequestName(request);
    const name = options.name === undefined ? null : checkName(options.name);
    const timeLeft = this.#router.timeLeft(checkDeadline(options.deadlineMs));
    return (await findRequest(this.#router, { session, id: id ?? '', name }, timeLeft)).view;
  }

  /** Throws BAD_REQUEST. */
  check(name: string, token: number, given: CallOptions): Promise<TokenCheck> {
    const options = checkOptions('check', given, CALL_OPTIONS);
    const operation = operationOf(Commands.Check, {
      name: checkName(name),
      token: checkInteger('token', token, 0),
    });
    return this.#readLock(name, operation, options, tokenCheckOf);
  }

  async status(given: CallOptions): Promise<Readonly<Record<string, unknown>>> {
    const options = checkOptions('status', given, CALL_OPTIONS);
    const { fields } = await this.#read([CommandKind.Status], options);
    const [status] = fields;
    if (isRecord(status)) return status;
    throw badRequest('reply', 'status is no map');
  }

  async members(given: CallOptions): Promise<Member[]> {
    const options = checkOptions('members', given, CALL_OPTIONS);
    return membersAt((await this.#read([CommandKind.Members], options)).fields, 1);
  }

  async ping(given: CallOptions): Promise<void> {
    const options = checkOptions('ping', given, CALL_OPTIONS);
    await this.#read([CommandKind.Ping], options);
  }

  async transfer(nodeId: number, given: CallOptions): Promise<void> {
    const options = checkOptions('transferLeadership', given, CALL_OPTIONS);
    const operation = operationOf(Commands.Transfer, {
      nodeId: checkInteger('node_id', nodeId, 1),
    });
    const deadlineMs = checkDeadline(options.deadlineMs);
    await this.#router.home.leader.call({ operation, deadlineMs, isLogged: false }).result;
  }

  #read(operation: PackValue[], options: CallOptions): Promise<Reply> {
    return this.#router.readHome(operation, checkDeadline(options.deadlineMs));
  }

  /** No route is made until the expected owner redirects the read, or loses its leader. */
  async #readLock<View>(
    name: string,
    operation: PackValue[],
    options: CallOptions,
    viewOf: (name: string, reply: Reply, from: ClusterAddresses) => View,
  ): Promise<View> {
    const router = this.#router;
    let deadlineMs = checkDeadline(options.deadlineMs);
    const { isSharded: isPinned } = router.mapCache;
    const { leader } = router.ownerOf(name);
    if (!isPinned || leader.hasLeader) {
      const call = leader.call({ operation, deadlineMs, isLogged: false, isRead: true, isPinned });
      try {
        return viewOf(name, await call.result, leader.addresses);
      } catch (error) {
        deadlineMs = call.remainingMs();
        if (!isRedirect(error) && !(isPinned && deadlineMs > 0 && lostItsNode(error))) throw error;
      }
    }
    const route = new Route(router, name);
    const timeLeft = router.timeLeft(deadlineMs);
    const ask = (): Promise<Reply> => route.shard.read(operation, timeLeft.ms);
    const reply = await router.read(route, timeLeft, ask);
    return viewOf(name, reply, route.shard.leader.addresses);
  }
}

/** The call has already retried the other refusals that may pass. */
function lostItsNode(error: unknown): boolean {
  return isOpen(error) && !['OVERLOADED', 'LIMIT', 'SHARD_MOVING'].includes(error.code);
}

function markedLockOf(name: string, reply: Reply, from: ClusterAddresses): LockView {
  return markShard(lockViewOf(name, reply), from);
}

function tokenCheckOf(_name: string, reply: Reply): TokenCheck {
  const { verdict, token } = resultOf(Commands.Check, reply);
  return { verdict: verdict === 'current' ? 'current' : 'stale', currentToken: token };
}

function isRecord(value: unknown): value is Readonly<Record<string, unknown>> {
  return typeof value === 'object' && value !== null && !Array.isArray(value);
}

/** The session and the id of a request. Throws BAD_REQUEST. */
export function checkRequestName(
  request: RequestName,
): [session: PlacedId | null, request: string | number | null] {
  if (typeof request === 'string') return [null, checkRequestId(request)];
  if (typeof request !== 'object' || request === null) {
    const wanted = 'wanted a string or { session, sequence }';
    throw badRequest('request', `request is ${shown(request)}, ${wanted}`);
  }
  const session = checkPlacedId('session', propertyOf(request, 'session'));
  const sequence = propertyOf(request, 'sequence');
  return [session, checkInteger('request', sequence, 1, undefined, 'sequence')];
}

/** An id of 32 hexadecimal digits as bytes. Throws BAD_REQUEST `field`. */
export function bytesOfId(field: string, text: unknown): Uint8Array {
  if (typeof text !== 'string' || !ID_DIGITS.test(text)) {
    throw badRequest(field, `${field} is not 32 hexadecimal digits`);
  }
  return new Uint8Array(Buffer.from(text, 'hex'));
}
