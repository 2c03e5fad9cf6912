/** Starts the servers that the guards write to. */
import { messageOf } from '../../src/collections/error-message.js';
import type { Teardown } from '../../test/clients/teardown.js';
import { PostgresServer, programOf } from '../../test/guards/servers/postgres-server.js';
import { RedisServer } from '../../test/guards/servers/redis-server.js';
import { S3Server } from '../../test/guards/servers/s3-server.js';
import { findProgram } from '../../test/integration/cluster/programs.js';
import { EXIT_UNAVAILABLE, UsageError } from '../usage-error.js';
import { type Case, GUARDS } from './plan.js';

const SERVERS = {
  postgres: PostgresServer,
  redis: RedisServer,
  s3: S3Server,
  sqlite: null,
  proxy: null,
};

/** Throws UsageError if the program of a store is missing. */
export function requireStores(): void {
  try {
    programOf('postgres');
    for (const name of ['redis-server', 'radosgw', 'ceph-mon', 'ceph-osd']) findProgram(name, name);
  } catch (error) {
    throw new UsageError(messageOf(error), EXIT_UNAVAILABLE);
  }
}

/** Resolves with the workers' environment. Rejects with UsageError if a server is missing. */
export async function startStores(
  cases: readonly Case[],
  teardown: Teardown,
): Promise<Record<string, string>> {
  const ports: Record<string, number> = {};
  for (const guard of GUARDS.filter((name) => cases.some(({ feature }) => feature === name))) {
    const server = await SERVERS[guard]?.start(teardown.directory()).catch((error: unknown) => {
      const advice = `Or leave ${guard} out of --features.`;
      throw new UsageError(`${messageOf(error)} ${advice}`, EXIT_UNAVAILABLE);
    });
    teardown.teardown(() => server?.close());
    ports[guard] = server?.port ?? 0;
  }
  return { WORKER_STORES: JSON.stringify(ports) };
}
