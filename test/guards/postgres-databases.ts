/** One PostgreSQL for a test file, with a new database for each test. */
import pg from 'pg';
import type { Test } from 'tap';
import { PostgresGuard } from '../../src/guards/index.js';
import { Teardown } from '../clients/teardown.js';
import { addressOf, PostgresServer } from './servers/postgres-server.js';

/** No limit of the guard passes on a busy machine. */
export const PATIENT = { stallMsMax: 600_000 };

export interface Database {
  readonly name: string;
  readonly port: number;
  /** Of the superuser, as is the guard. */
  readonly pool: pg.Pool;
  readonly guard: PostgresGuard<pg.PoolClient>;
  poolOf(config: pg.PoolConfig): pg.Pool;
  urlOf(user: string): string;
}

/** Starts the server, with these roles. Resolves with a function that creates an empty database. */
export async function startDatabases(
  root: Test,
  roles: readonly string[] = [],
): Promise<(t: Test) => Promise<Database>> {
  const teardown = new Teardown();
  root.teardown(() => teardown[Symbol.asyncDispose]());
  const server = await PostgresServer.start(teardown.directory());
  teardown.teardown(() => server.close());
  const { port } = server;
  const admin = new pg.Pool(addressOf(port));
  teardown.teardown(() => admin.end());
  for (const role of roles) await admin.query(`CREATE ROLE ${role} LOGIN`);
  let count = 0;
  return async (t) => {
    count += 1;
    const name = `test_${count}`;
    await admin.query(`CREATE DATABASE ${name}`);
    const poolOf = (config: pg.PoolConfig): pg.Pool => {
      const pool = new pg.Pool({ ...addressOf(port), database: name, ...config });
      t.teardown(() => pool.end());
      return pool;
    };
    const urlOf = (user: string): string => `postgres://${user}@127.0.0.1:${port}/${name}`;
    const pool = poolOf({});
    const guard = new PostgresGuard<pg.PoolClient>(pool, PATIENT);
    return { name, port, pool, guard, poolOf, urlOf };
  };
}

/** Runs statements in one transaction, and undoes them. Resolves with the SQLSTATE, or 'ok'. */
export async function tryOut(pool: pg.Pool, text: string, isolation = 'read committed') {
  const client = await pool.connect();
  try {
    await client.query(`BEGIN ISOLATION LEVEL ${isolation}; ${text}`);
    return 'ok';
  } catch (error) {
    return (error as pg.DatabaseError).code;
  } finally {
    await client.query('ROLLBACK');
    client.release();
  }
}
