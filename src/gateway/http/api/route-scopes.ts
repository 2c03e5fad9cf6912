/**
 * Declares how much of a deployment with shards each route covers. A route either covers all
 * shards, or its answer names the one that it covers.
 */
import type { Route } from './route.js';

export const SCOPE_MEANINGS = {
  owner: 'It goes to the shard of its lock, lease, session or request.',
  prefix: 'It covers every name under its prefix, or is refused with CROSS_SHARD.',
  change: 'It changes every shard.',
  sum: 'Its figures cover all shards, except those in `missing_shards`.',
  all: 'It covers all shards, and names those that it lacks in `gaps`.',
  shard: 'It covers one shard, which the answer names.',
  node: 'It covers one node.',
  none: 'It is the same in every shard.',
} as const;

export type RouteScope = keyof typeof SCOPE_MEANINGS;

/** The ids of the routes in each scope. A test fails while a route is missing. */
export const ROUTES_BY_SCOPE: Readonly<Record<RouteScope, readonly string[]>> = {
  owner: [
    ...['acquire', 'renew', 'release', 'upgrade', 'downgrade', 'cancel', 'lookup', 'get', 'check'],
    ...['session-renew', 'session-close', 'session-take-over', 'session-leases', 'session-watch'],
    ...['campaign', 'proclaim', 'resign', 'election', 'observe', 'watch-lock'],
    ...['explain', 'explain-session', 'explain-request', 'explain-lease'],
    ...[
      'force-release',
      'expire-session',
      'report-refusal',
      'clients',
      'batch',
      'cancel-sequences',
      'acknowledge',
    ],
  ],
  prefix: ['list', 'search', 'watch-prefix'],
  change: [
    ...['disable', 'enable', 'policy-set', 'quota-set', 'settings-set'],
    ...['principal-set', 'principal-remove', 'token-add', 'token-revoke'],
    ...['role-grant', 'role-revoke', 'role-remove', 'auth-enable', 'auth-disable'],
    ...['issuer-set', 'issuer-remove', 'binding-set', 'binding-remove'],
  ],
  sum: ['principals', 'auth-status'],
  all: ['history'],
  shard: [
    ...['session-open', 'cancel-many', 'audit', 'sessions', 'waits'],
    ...['health', 'traffic', 'transfer', 'shorten-grace', 'shards', 'shard-sync-status'],
    ...['who-am-i', 'roles', 'issuers', 'bindings'],
    ...['quotas', 'policies', 'settings-get', 'disabled-names'],
  ],
  node: [
    ...['status', 'connections', 'watches', 'scrub', 'scrub-now', 'repair'],
    ...['livez', 'readyz', 'metrics'],
  ],
  none: ['openapi'],
};

const SCOPES = new Map(
  Object.entries(ROUTES_BY_SCOPE).flatMap(([scope, ids]) =>
    ids.map((id) => [id, scope as RouteScope] as const),
  ),
);

/** A route that is not declared yet is served as one of the scope `shard`. */
export function scopeOf({ id }: Route): RouteScope {
  return SCOPES.get(id) ?? 'shard';
}

/** True if the router adds `shard` to the answer, or to each message of the stream. */
export function namesShard(route: Route): boolean {
  // The map names its shard itself, and each result of a batch has its own.
  return (
    route.id !== 'batch' &&
    route.path.startsWith('/v1/') &&
    !route.path.startsWith('/v1/shards') &&
    !['change', 'all'].includes(scopeOf(route))
  );
}
