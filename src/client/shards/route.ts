/** Decides to which shard one request goes next, and when. */
import { shardName, shardNumbered } from '../../schema/shards/layout.js';
import { Cell } from '../../schema/shards/table.js';
import { HOPS_WITHOUT_PAUSE, MOVING_BACKOFF_MS, MOVING_BACKOFF_MS_MAX } from '../bounds.js';
import { fullJitterMs } from '../connection/retry-budget.js';
import { ErrorCode, HoldfastError, type Redirect, withOutcome } from '../errors.js';
import type { Clock } from '../time/clock.js';
import type { TimeLeft } from '../time/time-left.js';
import { withinDeadline } from '../time/within-deadline.js';
import type { ShardMapCache } from './map-cache.js';
import type { Shard } from './shard.js';

/** The part of a Router that a route needs. */
export interface RouteSource {
  readonly mapCache: ShardMapCache;
  /** True for a client of one shard. */
  readonly isPinned: boolean;
  ownerOf(name: string): Shard;
}

export function movingBackoffMs(clock: Clock, pauses: number): number {
  return MOVING_BACKOFF_MS + fullJitterMs(clock, pauses, MOVING_BACKOFF_MS, MOVING_BACKOFF_MS_MAX);
}

function withOwner({ number, details, outcome }: HoldfastError, owner: string): HoldfastError {
  const isDetour = details.redirect?.shard !== details.redirect?.owner;
  const message = `the lock belongs to the shard ${owner}${isDetour ? ', and has just moved' : ''}`;
  return new HoldfastError(number, { message, details, outcome });
}

export class Route {
  /** A request with a free-form id sends this epoch, to show that it has made its detour. */
  checkedEpoch: number | null = null;
  /** True if this call made up its free-form id, so that no other call can have sent it. */
  hasOwnId = false;
  /** True if an attempt under a free-form id was lost. It may still arrive after a WRONG_SHARD. */
  mayHaveEffect = false;
  pauses = 0;
  #hops = 0;
  #leftAtMs: number | undefined;

  constructor(
    private readonly source: RouteSource,
    private readonly name: string,
    public shard = source.ownerOf(name),
  ) {}

  /**
   * Awaits a step at `shard` that has no effect on the lock. Resolves with undefined, and changes
   * `shard`, if a new map gives the name to another one meanwhile.
   */
  async unlessMoved<Value>(step: Promise<Value>): Promise<Value | undefined> {
    const { source, name, shard } = this;
    const expected = source.ownerOf(name);
    const isObsolete = (): boolean => ![expected, shard].includes(source.ownerOf(name));
    const value = await source.mapCache.whileCurrent(shard, step, isObsolete);
    if (value === undefined) this.shard = source.ownerOf(name);
    return value;
  }

  /**
   * Resolves when the request may be sent again, to `shard`. Rejects with `error` if that is final,
   * and with SHARD_MOVING if no time is left.
   */
  async follow(error: unknown, timeLeft: TimeLeft, signal?: AbortSignal): Promise<void> {
    if (!(error instanceof HoldfastError)) throw error;
    const { redirect } = error.details;
    const { mapCache, isPinned } = this.source;
    if (redirect === undefined && error.number !== ErrorCode.ShardMoving) throw error;
    if (redirect !== undefined) {
      const isDetour = redirect.shard !== redirect.owner;
      // Every attempt under this id was refused, so the previous owner cannot have a result.
      if (isDetour && this.hasOwnId && !this.mayHaveEffect) this.checkedEpoch = redirect.epoch;
      else if (isPinned) throw withOwner(error, shardName(mapCache.layout, redirect.owner));
      else await this.#followRedirect(redirect, timeLeft, signal);
      this.#hops += 1;
    }
    if (!redirect || this.#hops > HOPS_WITHOUT_PAUSE) await this.#pause(error, timeLeft, signal);
    mapCache.checkOpen();
    if (!mapCache.isCurrent(this.shard)) this.shard = this.source.ownerOf(this.name);
    this.#leftAtMs = mapCache.context.clock.nowMs();
  }

  /** Returns `error`, with an unknown outcome if an earlier attempt may have taken effect. */
  failure(error: unknown): unknown {
    const isHidden = this.mayHaveEffect && error instanceof HoldfastError;
    return isHidden ? withOutcome(error, 'unknown') : error;
  }

  async #followRedirect(
    redirect: Redirect,
    timeLeft: TimeLeft,
    signal?: AbortSignal,
  ): Promise<void> {
    const { mapCache } = this.source;
    const { name, shard: from } = this;
    if (redirect.checkedEpoch > 0) this.checkedEpoch = redirect.checkedEpoch;
    if (shardNumbered(mapCache.layout, redirect.shard) === undefined) {
      await withinDeadline(mapCache.context, mapCache.reload(from), {
        what: 'the read of the shard map',
        deadlineMs: timeLeft.ms,
        signal,
        codeAtDeadline: () => ErrorCode.ShardMoving,
      });
    }
    const expected = mapCache.ownerOf(name);
    if (expected.number !== redirect.owner) void mapCache.reload(from);
    const named = mapCache.numbered(redirect.shard);
    if (named === undefined) mapCache.suspect(from);
    named?.leader.seek();
    // If the redirect is older than the client's map, the request does not wait for a shard that
    // may be stopped.
    const isOlder = redirect.epoch < mapCache.cellOf(Cell.Epoch, name);
    this.shard = named === undefined || (isOlder && !named.leader.hasLeader) ? expected : named;
  }

  async #pause(cause: HoldfastError, timeLeft: TimeLeft, signal?: AbortSignal): Promise<void> {
    const { mapCache } = this.source;
    const { clock } = mapCache.context;
    const nowMs = clock.nowMs();
    // A request that the deadline cuts off has an unknown outcome, so time is left for an answer.
    const tookMs = Math.min(nowMs - (this.#leftAtMs ?? nowMs), MOVING_BACKOFF_MS_MAX);
    const spareMs = timeLeft.ms - 2 * tookMs - MOVING_BACKOFF_MS;
    if (spareMs < MOVING_BACKOFF_MS) {
      if (cause.number === ErrorCode.ShardMoving) throw cause;
      const message = `no shard serves ${this.name} now; holdfast shard sync ends a broken move`;
      throw new HoldfastError(ErrorCode.ShardMoving, { message, cause });
    }
    this.pauses += 1;
    await mapCache.pause(Math.min(spareMs, movingBackoffMs(clock, this.pauses)), signal);
  }
}
