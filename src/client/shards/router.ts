/** Chooses the shard for a request. The router of `client.shard(name)` always chooses that one. */
import { shardName } from '../../schema/shards/layout.js';
import type { Reply } from '../../wire/client/reply-decoder.js';
import type { PackValue } from '../../wire/msgpack/writer.js';
import { SHARD_SILENCE_MS } from '../bounds.js';
import { badRequest, ErrorCode, HoldfastError, isRedirect } from '../errors.js';
import { TimeLeft } from '../time/time-left.js';
import type { ShardMapCache } from './map-cache.js';
import { Route, type RouteSource } from './route.js';
import type { Shard } from './shard.js';

/** The refusal of something that is counted in the time or the revisions of one shard. */
export function needsOneShard(what: string): HoldfastError {
  const message = `${what} applies to one shard; choose it with client.shard(name)`;
  return new HoldfastError(ErrorCode.CrossShard, { message });
}

export class Router implements RouteSource {
  readonly isPinned: boolean;

  constructor(
    readonly mapCache: ShardMapCache,
    private readonly pinned?: Shard,
  ) {
    this.isPinned = pinned !== undefined;
  }

  /** The shard for requests that name no lock. */
  get home(): Shard {
    const { mapCache, pinned } = this;
    return pinned === undefined ? mapCache.home : (mapCache.numbered(pinned.number) ?? pinned);
  }

  get live(): Shard[] {
    return this.isPinned ? [this.home] : this.mapCache.live;
  }

  ownerOf(name: string): Shard {
    return this.isPinned ? this.home : this.mapCache.ownerOf(name);
  }

  ownersUnder(prefix: string): Shard[] {
    return this.isPinned ? [this.home] : this.mapCache.ownersUnder(prefix);
  }

  timeLeft(ms: number, startMs?: number): TimeLeft {
    return new TimeLeft(this.mapCache.context.clock, ms, startMs);
  }

  /** Resolves with the shard whose number an id ends in. Rejects BAD_REQUEST `field`. */
  async ofId(field: string, given: number | undefined, timeLeft: TimeLeft): Promise<Shard> {
    const { mapCache, pinned } = this;
    const number = given ?? pinned?.number ?? 0;
    if (mapCache.numbered(number) === undefined) await this.refresh(timeLeft);
    const shard = mapCache.numbered(number);
    if (shard === undefined || !this.live.includes(shard)) {
      const why = shard === undefined ? 'which does not exist' : `not of ${this.home.name}`;
      const name = shardName(mapCache.layout, number);
      throw badRequest(field, `${field} is of the shard ${name}, ${why}`);
    }
    if (!mapCache.isSharded || shard.leader.hasLeader) return shard;
    await mapCache.whileCurrent(shard, shard.leader.reach(timeLeft.ms, true));
    return mapCache.numbered(number) ?? shard;
  }

  /** Asks `first`, and the others too if it is slow. Resolves with the first that answers. */
  async any(ask: (shard: Shard) => Promise<unknown>, first = this.home): Promise<Shard> {
    const answered = (shard: Shard): Promise<Shard> => ask(shard).then(() => shard);
    const preferred = answered(first);
    if (!this.mapCache.isSharded) return preferred;
    if (await Promise.race([preferred, this.mapCache.pause(SHARD_SILENCE_MS)])) return first;
    const others = this.live.filter((shard) => shard !== first).map(answered);
    return Promise.any([preferred, ...others]).catch(() => preferred);
  }

  /** Reads the map of some shard. */
  refresh(timeLeft: TimeLeft, first = this.home): Promise<Shard> {
    return this.any((shard) => this.mapCache.load(shard, timeLeft), first);
  }

  /** Sends a read that names no lock. */
  readHome(operation: PackValue[], deadlineMs: number): Promise<Reply> {
    const { home, mapCache } = this;
    const reply = home.read(operation, deadlineMs);
    if (!mapCache.isSharded) return reply;
    const timeLeft = this.timeLeft(deadlineMs);
    const again = (): Promise<Reply> => this.readHome(operation, timeLeft.ms);
    return mapCache.whileCurrent(home, reply).then((answer) => answer ?? again());
  }

  /** Repeats `ask` at `route.shard` until that serves the name. */
  async read<Value>(route: Route, timeLeft: TimeLeft, ask: () => Promise<Value>): Promise<Value> {
    for (;;) {
      try {
        const value = await route.unlessMoved(ask());
        if (value !== undefined) return value;
      } catch (error) {
        await route.follow(error, timeLeft);
      }
    }
  }

  /** Sends a command with a free-form id to the owner of `name`. */
  async write(
    name: string,
    hasOwnId: boolean,
    timeLeft: TimeLeft,
    operationAt: (route: Route) => PackValue[],
  ): Promise<Reply> {
    const route = new Route(this, name);
    const fail = (error: unknown): Promise<never> => Promise.reject(route.failure(error));
    route.hasOwnId = hasOwnId;
    for (;;) {
      const { leader } = route.shard;
      if (this.mapCache.isSharded && !leader.hasLeader) {
        await route.unlessMoved(leader.reach(timeLeft.ms, false).then(() => true)).catch(fail);
        continue;
      }
      const operation = operationAt(route);
      const call = leader.call({ operation, deadlineMs: timeLeft.ms, isLogged: true });
      if (route.mayHaveEffect) call.attemptUnknown();
      try {
        return await call.result;
      } catch (error) {
        if (!isRedirect(error)) throw error;
        route.mayHaveEffect = call.mayHaveEffect;
        await route.follow(error, timeLeft).catch(fail);
      }
    }
  }

  /**
   * Resolves with the shards that have names under `prefix`, each confirmed by its own map. A shard
   * that gave a slot away has the higher epoch for it, so no owner is missed.
   */
  async confirmedOwners(prefix: string, timeLeft: TimeLeft, stale = false): Promise<Shard[]> {
    const { mapCache } = this;
    const asked = new Set<Shard>();
    const ask = async (shard: Shard): Promise<void> => {
      const loading = mapCache.load(shard, timeLeft, stale).then(() => asked.add(shard));
      await mapCache.whileCurrent(shard, loading, () => !this.ownersUnder(prefix).includes(shard));
    };
    for (;;) {
      const owners = this.ownersUnder(prefix);
      const missing = owners.filter((shard) => !asked.has(shard));
      if (missing.length === 0) return owners;
      await Promise.all(missing.map(ask));
    }
  }
}
