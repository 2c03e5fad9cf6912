/**
 * Starts a resource by kind, and opens access to it from any process. Only that kind's driver is
 * loaded, since many processes do this.
 */
import type { Kind, Place, Resource, ResourceAccess } from '../resource.js';

/** @param directory an empty scratch directory of its own. */
export async function startResource(kind: Kind, directory: string): Promise<Resource> {
  switch (kind) {
    case 'postgres':
      return (await import('./postgres-resource.js')).startPostgres(directory);
    case 'redis':
      return (await import('./redis-resource.js')).startRedis(directory);
    case 's3':
      return (await import('./s3-resource.js')).startS3(directory);
    case 'sqlite':
      return (await import('./sqlite-resource.js')).startSqlite(directory);
    case 'proxy':
      return (await import('./proxy-resource.js')).startProxy(directory);
  }
}

export async function openAccess(place: Place, cell: string): Promise<ResourceAccess> {
  switch (place.kind) {
    case 'postgres':
      return new (await import('./postgres-resource.js')).PostgresAccess(place, cell);
    case 'redis':
      return (await import('./redis-resource.js')).RedisAccess.open(place, cell);
    case 's3':
      return new (await import('./s3-resource.js')).S3Access(place, cell);
    case 'sqlite':
      return openFile(place, cell);
    case 'proxy':
      return new (await import('./proxy-resource.js')).ProxyAccess(place, cell);
  }
}

async function openFile(place: Place, cell: string): Promise<ResourceAccess> {
  const { SqliteAccess } = await import('./sqlite-resource.js');
  const access = new SqliteAccess(place, cell);
  if (place.port === 0) return access;
  return new (await import('./serialized-access.js')).WriteServerAccess(access, place);
}
