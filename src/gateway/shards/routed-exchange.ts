/**
 * Takes one request from shard to shard until one decides it. It goes on only after WRONG_SHARD,
 * which has no effect, so a request takes effect at most once (I6).
 */

import { setTimeout as delay } from 'node:timers/promises';
import { PRINCIPAL_BUILT_IN } from '../../core/locks/command.js';
import type { ShardState } from '../../core/locks/shards/shard-state.js';
import { ErrorCode } from '../../schema/errors.js';
import { type ShardRecord, shardName, shardNumbered } from '../../schema/shards/layout.js';
import { ownershipOf } from '../../schema/shards/table.js';
import { HttpHeader } from '../http/api/route.js';
import { takesEpoch } from '../http/api/shard-parameters.js';
import type { HttpCaller } from '../http/requests/authentication.js';
import { type HttpCall, NO_ROUTING } from '../http/requests/http-call.js';
import { HOP_PAUSE_MS, HOP_PAUSE_MS_MAX, HOPS_AT_ONCE } from '../limits.js';
import { type Hop, type HopError, type HopReply, localHop } from './hop.js';
import { type Destination, missingShard, RoutingError } from './placement.js';
import { HopFailure, type RemoteHops } from './remote-hops.js';
import type { RoutedRequest } from './routed-request.js';

export interface ExchangeParts {
  readonly map: () => ShardState;
  readonly remote: RemoteHops;
  /** Handles a call on this node. */
  readonly serve: (inner: HttpCall) => void;
}

export class RoutedExchange {
  /** The shard that is asked now, or that has answered. */
  shard: number;
  private redirect: HopError | null = null;
  private readonly token: Uint8Array | null;
  private readonly untilMs: number;

  constructor(
    private readonly parts: ExchangeParts,
    private readonly call: HttpCall,
    private readonly caller: HttpCaller,
    private readonly request: RoutedRequest,
    private readonly destination: Destination,
    deadlineMs: number,
  ) {
    this.shard = destination.shard;
    this.token = caller.isPrincipal ? caller.token : null;
    this.untilMs = performance.now() + deadlineMs;
  }

  async run(): Promise<HopReply | RoutingError> {
    const { route, hop, name } = this.request;
    if (route.id !== 'explain-request' || name === null) return this.follow(hop);
    // An explanation takes no detour, so a lookup first finds the shard that has the result.
    const found = await this.follow({ ...hop, path: hop.path.replace(/\/explain$/, '') });
    return found instanceof RoutingError || found.status !== 200 ? found : this.ask(hop);
  }

  private async follow(first: Hop): Promise<HopReply | RoutingError> {
    const { call, request, destination } = this;
    if (call.sequenced !== null) return this.askOwnShard(first);
    let hop = first;
    const isBound = destination.isFixed && (request.hasSession || request.hasNotAfter);
    const mayBeginHere = isBound || !destination.isFixed || this.isPreviousOwner();
    if (mayBeginHere && this.mayBeOnDetour()) this.shard = this.parts.map().self;
    for (let hops = 1; !call.isOver; hops += 1) {
      if (hops === 2) call.port.onDetour?.(request.key);
      const reply = await (isBound && this.shard !== destination.shard
        ? this.lookUp()
        : this.ask(hop));
      if (reply instanceof RoutingError || reply.error?.code !== 'WRONG_SHARD') return reply;
      // A redirect proves that a name has moved, which this node may not have heard of.
      const missing = missingShard(request, this.parts.map());
      if (missing !== null) return missing;
      this.redirect = reply.error;
      const { shard = 0, owner_shard: owner = 0, epoch, checked_epoch: checked } = reply.error;
      // An id that this node has just drawn has no result anywhere, so it needs no detour.
      const isNew = call.drawnKey !== '';
      this.shard = isNew ? owner : shard;
      if (destination.isFixed && owner !== destination.shard) return this.refuseOtherOwner(owner);
      hop = {
        ...hop,
        routing: { ...hop.routing, checkedEpoch: (isNew ? epoch : checked) || null },
      };
      if (hops % HOPS_AT_ONCE !== 0) continue;
      // Between the give and the copy of a move, each of its two shards names the other.
      const pauseMs = Math.min(HOP_PAUSE_MS_MAX, HOP_PAUSE_MS * 2 ** (hops / HOPS_AT_ONCE - 1));
      if (performance.now() + 2 * pauseMs >= this.untilMs) break;
      await delay(pauseMs);
    }
    const message = 'the lock is between two shards; if this lasts, run holdfast shard sync';
    return new RoutingError(ErrorCode.ShardMoving, message, { retry_after_ms: HOP_PAUSE_MS_MAX });
  }

  /** Asks only the session's shard, where WRONG_SHARD becomes the sequence's final result. */
  private async askOwnShard(hop: Hop): Promise<HopReply | RoutingError> {
    const reply = await this.ask(hop);
    if (reply instanceof RoutingError || reply.error?.code !== 'WRONG_SHARD') return reply;
    return this.refuseOtherOwner(reply.error.owner_shard ?? 0);
  }

  /** Returns the error for a request whose hop ended without a reply. */
  lost({ mayHaveTakenEffect, reason }: HopFailure): RoutingError {
    const shard = `the shard ${shardName(this.parts.map(), this.shard)}`;
    if (!mayHaveTakenEffect) {
      return new RoutingError(ErrorCode.NoQuorum, `${shard} cannot be reached (${reason})`);
    }
    const message = `${shard} did not answer (${reason}): retry with the same request id`;
    return new RoutingError(ErrorCode.UnknownOutcome, message);
  }

  /** True if the caller must follow redirects itself, and so may have come here on a detour. */
  private mayBeOnDetour(): boolean {
    const record = shardNumbered(this.parts.map(), this.shard);
    if (record === undefined || record.number === this.parts.map().self) return false;
    return takesEpoch(this.request.route) && this.obstacleTo(record) !== '';
  }

  /** True if this shard gave the lock to the one that the request is placed at. */
  private isPreviousOwner(): boolean {
    const { name } = this.request;
    const { tables, self } = this.parts.map();
    const ownership = name === null ? null : ownershipOf(tables, Buffer.from(name));
    return ownership?.previous === self && ownership.owner === this.destination.shard;
  }

  private async ask(hop: Hop): Promise<HopReply | RoutingError> {
    const { call, parts, token } = this;
    const map = parts.map();
    if (this.shard === map.self) {
      const leftMs = Math.max(1, Math.ceil(this.untilMs - performance.now()));
      const headers = { ...hop.headers, [HttpHeader.Deadline]: String(leftMs) };
      const routing = map.isSharded ? hop.routing : NO_ROUTING;
      const reply = await localHop(call, { ...hop, headers, routing }, parts.serve);
      return reply ?? this.lost(new HopFailure(hop.method !== 'GET', 'the request was aborted'));
    }
    const record = shardNumbered(map, this.shard);
    if (record === undefined || record.state === 'removed') {
      const message = 'the shards disagree about the layout; run holdfast shard sync';
      return new RoutingError(ErrorCode.ShardMoving, message);
    }
    const obstacle = this.obstacleTo(record);
    if (obstacle !== '') return this.misdirected(obstacle);
    const bearer = token && { authorization: `Bearer ${Buffer.from(token).toString('latin1')}` };
    const headers = { ...hop.headers, ...bearer };
    call.port.onProxied?.();
    const reply = await parts.remote.send(call, record, { ...hop, headers }, this.untilMs);
    return reply instanceof HopFailure ? this.lost(reply) : reply;
  }

  /**
   * Makes the detour as a lookup, since the previous owner cannot read a session or `not_after`.
   */
  private async lookUp(): Promise<HopReply | RoutingError> {
    const { hop, key, name } = this.request;
    const path = `/v1/requests/${encodeURIComponent(key)}`;
    const routing = { ...NO_ROUTING, lockName: name };
    const read = { method: 'GET', query: '', headers: {}, body: Buffer.alloc(0), waitMs: 0 };
    const reply = await this.ask({ ...hop, ...read, path, routing });
    if (reply instanceof RoutingError || reply.status !== 200) return reply;
    const { state, code } = JSON.parse(reply.text) as { state: string; code?: string };
    // Only the owner answers `unknown`, so the lock has moved back to this shard.
    if (state === 'unknown') return this.refuseOtherOwner(this.shard);
    if (code === 'CANCELLED') return new RoutingError(ErrorCode.Cancelled, '');
    const message = 'this request id was used before the lock moved; look its result up';
    return new RoutingError(ErrorCode.RequestMismatch, message);
  }

  /** Returns why this node cannot ask that shard for the caller, or '' if it can. */
  private obstacleTo(record: ShardRecord): string {
    const hasToken = this.token !== null;
    if (!hasToken && this.caller.identity.principal !== PRINCIPAL_BUILT_IN) {
      return 'a node cannot pass a client certificate on';
    }
    if (record.http.length === 0) return 'its HTTP addresses are unknown; see holdfast shard set';
    const isSafe = this.parts.remote.endpointsOf(record, hasToken).length > 0;
    return isSafe ? '' : 'this node has no TLS, and sends no token in plain text';
  }

  private refuseOtherOwner(owner: number): RoutingError {
    const map = this.parts.map();
    const asked = shardName(map, this.destination.shard);
    if (!this.request.hasSession) return this.misdirected(`the lock is not in ${asked}`);
    const where = `the session is in the shard ${asked}, and the lock in ${shardName(map, owner)}`;
    return new RoutingError(ErrorCode.CrossShard, `${where}; open a session with ?name=`, {
      owner_shard: shardName(map, owner),
    });
  }

  /** Returns the 421 with which the caller can take the next hop itself. */
  private misdirected(why: string): RoutingError {
    const map = this.parts.map();
    const shard = shardName(map, this.shard);
    const { owner_shard: owner = this.shard, checked_epoch: checked = 0 } = this.redirect ?? {};
    return new RoutingError(ErrorCode.WrongShard, `ask the shard ${shard}: ${why}`, {
      shard,
      owner_shard: shardName(map, owner),
      addresses: shardNumbered(map, this.shard)?.http ?? [],
      ...(checked > 0 && takesEpoch(this.request.route) && { checked_epoch: checked }),
    });
  }
}
