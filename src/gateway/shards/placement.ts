/** Chooses the shard that is asked first, from a request and this node's copy of the map. */
import { startsWithText } from '../../collections/byte-text.js';
import type { ShardState } from '../../core/locks/shards/shard-state.js';
import type { Rights } from '../../replica/connections/rights.js';
import { DETACHED } from '../../replica/connections/shard-replies.js';
import { isConfigChange } from '../../schema/commands.js';
import { ErrorCode } from '../../schema/errors.js';
import { liveShards, MAIN, shardName, shardNumbered } from '../../schema/shards/layout.js';
import { ownershipOf, runsOf, summaryUnder, type Table } from '../../schema/shards/table.js';
import type { Json } from '../../views/event-json.js';
import type { Route } from '../http/api/route.js';
import type { HttpCall } from '../http/requests/http-call.js';
import type { RoutedRequest } from './routed-request.js';

export interface Destination {
  readonly shard: number;
  /** True if no other shard may decide the request. */
  readonly isFixed: boolean;
}

/** An error that this node answers itself. */
export class RoutingError {
  constructor(
    readonly code: number,
    readonly message: string,
    readonly detail: Json = {},
  ) {}
}

export function badParameter(field: string, message: string): RoutingError {
  return new RoutingError(ErrorCode.BadRequest, `${field}: ${message}`, { field });
}

/**
 * True if a rule of the caller covers the name. Other callers must not learn the name's shard,
 * which would reveal a tenant's prefixes.
 */
export function concerns({ rules }: Rights, name: string): boolean {
  const bytes = Buffer.from(name);
  return rules.some(({ prefix }) => startsWithText(bytes, 0, bytes.length, prefix));
}

const REQUESTS_PATH = '/v1/requests/';
const MOVED = new WeakMap<readonly Table[], boolean>();

/** True from the first move on, for as long as there is more than one shard. */
function isSpread(map: ShardState): boolean {
  const { tables } = map;
  const hasMoved =
    MOVED.get(tables) ??
    tables.some((each) => [...runsOf(each)].some(({ ownership }) => ownership.epoch > 0));
  MOVED.set(tables, hasMoved);
  return (hasMoved || !map.isAttached) && liveShards(map).length > 1;
}

function choices(map: ShardState): readonly { name: string; number: number }[] {
  return map.isSharded ? liveShards(map) : [{ name: MAIN, number: 0 }];
}

function advice(map: ShardState, numbers = choices(map).map(({ number }) => number)): string {
  return `give ?shard= with one of ${numbers.map((each) => shardName(map, each)).join(', ')}`;
}

/** Returns why the request needs `?shard=`, or '' if it does not. */
function whyShardIsNeeded({ route, hasNotAfter }: RoutedRequest): string {
  if (route.id === 'audit') return 'each shard has its own audit stream';
  if (route.id === 'cancel-many') return 'each shard has its own request ids';
  return hasNotAfter ? 'not_after is in the time of one shard' : '';
}

/** Returns the error for a request that needs `?shard=` and lacks it, or else null. */
export function missingShard(request: RoutedRequest, map: ShardState): RoutingError | null {
  const why = request.shard === null ? whyShardIsNeeded(request) : '';
  return why === '' ? null : badParameter('shard', `${why}; ${advice(map)}`);
}

function missingName({ path }: Route, map: ShardState): RoutingError | null {
  if (!path.startsWith(REQUESTS_PATH) || !isSpread(map)) return null;
  return badParameter('name', `give ?name= with the lock of the request, or ${advice(map)}`);
}

/** Returns the shard that `?shard=` or an id names, or null if neither does. */
function statedShard(request: RoutedRequest, map: ShardState): number | RoutingError | null {
  const { route, shard, name, hasSession } = request;
  const chosen = choices(map).find((each) => each.name === shard)?.number;
  if (shard !== null && chosen === undefined) {
    return badParameter('shard', `there is no shard ${JSON.stringify(shard)}; ${advice(map)}`);
  }
  // In a forced release or an explanation, the lease is only compared with the lock's holders.
  const ids = name === null || hasSession || route.checksLeaseName ? request.idShards : [];
  const stated = chosen ?? (ids.length === 0 ? null : (ids[0] ?? 0));
  if (ids.some((each) => (each ?? chosen ?? 0) !== stated)) {
    return new RoutingError(ErrorCode.CrossShard, 'the ids and ?shard= must all be of one shard');
  }
  if (stated === null || choices(map).some(({ number }) => number === stated)) return stated;
  // A removed shard was empty, so this shard reports the lease or session as unknown.
  if (!map.isSharded || shardNumbered(map, stated) !== undefined) return map.self;
  // The shard may be newer than this node's layout, and then the lease or session may be live.
  const message = `the id is of the shard number ${stated}, which this node does not know`;
  return new RoutingError(ErrorCode.ShardMoving, `${message}; check the id, or ask another node`);
}

function placeName(name: string, map: ShardState): Destination {
  if (map.isAttached)
    return { shard: ownershipOf(map.tables, Buffer.from(name)).owner, isFixed: false };
  // A detached shard has no ownership records, so another one must redirect.
  const other = choices(map).find(({ number }) => number !== map.self);
  return { shard: other?.number ?? map.self, isFixed: false };
}

function placePrefixes(
  prefixes: readonly Uint8Array[],
  map: ShardState,
): Destination | RoutingError {
  if (!map.isAttached) return new RoutingError(ErrorCode.ShardMoving, DETACHED);
  const all = prefixes.flatMap((prefix) => [...summaryUnder(map.tables, prefix).slots.keys()]);
  const owners = [...new Set(all)].sort((left, right) => left - right);
  if (owners.length <= 1) return { shard: owners[0] ?? map.self, isFixed: true };
  const message = `several shards have names under this prefix; ${advice(map, owners)}`;
  return new RoutingError(ErrorCode.CrossShard, message, { field: 'shard' });
}

export function place(
  request: RoutedRequest,
  map: ShardState,
  rights: Rights,
  isSyncing: () => boolean,
): Destination | RoutingError {
  const { route, name } = request;
  const here = { shard: map.self, isFixed: false };
  const isChange = route.command?.isLogged === true && isConfigChange(route.command);
  if (isChange && request.shard === null && liveShards(map).length > 1 && !isSyncing()) {
    const why = 'this shard does not pass changes on yet, so send this one to every shard';
    return badParameter('shard', `${why}; ${advice(map)}`);
  }
  // Any shard takes a change, even before a name has moved.
  const hasChoice = isChange ? liveShards(map).length > 1 : isSpread(map);
  const missing = hasChoice ? missingShard(request, map) : null;
  if (missing !== null) return missing;
  const stated = statedShard(request, map);
  if (stated !== null)
    return stated instanceof RoutingError ? stated : { shard: stated, isFixed: true };
  if (isChange) return here;
  if (name !== null) return concerns(rights, name) ? placeName(name, map) : here;
  if (route.verb === 'list' || route.verb === 'watch') {
    return placePrefixes(rights.within(route.verb, Buffer.from(request.prefix)), map);
  }
  // These routes go to main, so that a retry through any node finds its stored result.
  const isOfMain = route.path.startsWith(REQUESTS_PATH) || route.id === 'session-open';
  return missingName(route, map) ?? (isOfMain ? { shard: 0, isFixed: true } : here);
}

function redirectOf(name: string, map: ShardState, rights: Rights): RoutingError | null {
  if (!concerns(rights, name)) return null;
  if (!map.isAttached) return new RoutingError(ErrorCode.ShardMoving, DETACHED);
  const { owner, epoch } = ownershipOf(map.tables, Buffer.from(name));
  if (owner === map.self) return null;
  return new RoutingError(ErrorCode.WrongShard, '', { shard: owner, owner_shard: owner, epoch });
}

/**
 * The node that placed a hop may have an old map. Where the replica does not check ownership, the
 * node that serves the hop therefore checks the placement against its own. Returns null if the
 * placement is right.
 */
export function recheckHop(
  { routing, head }: HttpCall,
  route: Route,
  map: ShardState,
  rights: Rights,
): RoutingError | null {
  if (routing === null || !map.isSharded) return null;
  const query = new URLSearchParams(route.id === 'search' ? head.query : '');
  const name = query.get('name');
  if (name !== null) return redirectOf(name, map, rights);
  // A hop is partial if its caller chose the shard.
  if (routing.partial) return null;
  if (routing.lockName !== null) {
    return route.id === 'session-open' ? redirectOf(routing.lockName, map, rights) : null;
  }
  if (route.id !== 'search') return missingName(route, map);
  if (query.has('held_by')) return null;
  const placed = placePrefixes(rights.within('list', Buffer.from(query.get('prefix') ?? '')), map);
  if (placed instanceof RoutingError) return placed;
  if (placed.shard === map.self) return null;
  const message = `the names under this prefix have moved; ${advice(map, [placed.shard])}`;
  return new RoutingError(ErrorCode.CrossShard, message, { field: 'shard' });
}
