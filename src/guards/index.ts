/**
 * The public entry point `holdfast/guards`. It imports no database driver; applications pass in
 * their own.
 */
export { ClusterReporter } from './cluster-reporter.js';
export {
  type Fence,
  type FencedLease,
  type FenceKind,
  type FenceVerdict,
  fenceOf,
  fencesOf,
  judge,
  judgeFence,
  type Mark,
  type Marks,
  type Verdict,
} from './fence.js';
export type { Guard } from './guard.js';
export {
  type GuardedObject,
  ObjectGuard,
  type ObjectGuardOptions,
} from './object-store/object-guard.js';
export type {
  ObjectStore,
  PutOptions,
  StoredObject,
  WriteCondition,
} from './object-store/object-store.js';
export type {
  S3Credentials,
  S3CredentialsProvider,
  S3Transport,
} from './object-store/s3-client.js';
export {
  ObjectStoreError,
  type S3ProviderOptions,
  S3Store,
  type S3StoreOptions,
} from './object-store/s3-store.js';
export type { PostgresClient, PostgresPool, PostgresResult } from './postgres/connection.js';
export {
  guardTransaction,
  type PostgresStatement,
  type RunStatement,
} from './postgres/guard-transaction.js';
export {
  marksSql,
  PostgresGuard,
  type PostgresGuardOptions,
  type PostgresMigrateOptions,
  type PostgresTransactionOptions,
} from './postgres/postgres-guard.js';
export type { PostgresTimeouts } from './postgres/timeouts.js';
export { KIND_HEADER, LOCK_HEADER, TOKEN_HEADER } from './proxy/fence-headers.js';
export type { Quarantine } from './proxy/flight-log.js';
export { WriteProxy, type WriteProxyOptions } from './proxy/write-proxy.js';
export type { RedisCall, RedisWrite } from './redis/redis-call.js';
export {
  RedisGuard,
  type RedisGuardOptions,
} from './redis/redis-guard.js';
export { type Refusal, RefusalBatches, type RefusalReporter } from './refusals.js';
export {
  type SqliteDatabase,
  SqliteGuard,
  type SqliteGuardOptions,
  type SqliteStatement,
} from './sqlite/sqlite-guard.js';
export { isStaleToken, StaleTokenError } from './stale-token.js';
export { type GuardEvent, type GuardObserver, Tally } from './tally.js';
