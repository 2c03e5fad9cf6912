/**
 * A migration runner: every instance of a service runs it at startup, and one migrates.
 *
 * The others queue and then find nothing to do. Each step is one guarded transaction that also
 * records the step, so a paused runner cannot apply a step again or out of order.
 *
 * CREATE INDEX CONCURRENTLY cannot run in a transaction, so no guard covers it. It follows the
 * steps, under the lock, in a form that does no harm if a paused runner repeats it.
 *
 *     HOLDFAST_ENDPOINTS=… DATABASE_URL=… node docs/examples/migration-runner.mjs
 */
import { connect } from 'holdfast';
import { fenceOf, PostgresGuard } from 'holdfast/guards';
import pg from 'pg';

const STEPS = [
  'CREATE TABLE customers (id int PRIMARY KEY, name text NOT NULL)',
  'ALTER TABLE customers ADD COLUMN email text',
  'ALTER TABLE customers ADD COLUMN phone text',
];
const INDEXES = { customers_by_email: 'customers (email)' };

const endpoints = (process.env.HOLDFAST_ENDPOINTS ?? '127.0.0.1:7401').split(',');
const pool = new pg.Pool({ connectionString: process.env.DATABASE_URL });
const client = await connect({ endpoints });
let applied = 0;
try {
  await client.withLock('migrations/app', { ttlMs: 30_000, waitMs: 60_000 }, async (lease) => {
    const guard = new PostgresGuard(pool);
    await guard.migrate();
    await pool.query('CREATE TABLE IF NOT EXISTS steps (number int PRIMARY KEY)');
    for (const [number, step] of STEPS.entries()) {
      // A step may outlast the lease, so check it before each one.
      await lease.ready();
      applied += await guard.transaction(fenceOf(lease), async (database) => {
        const insert = 'INSERT INTO steps VALUES ($1) ON CONFLICT DO NOTHING';
        if ((await database.query(insert, [number])).rowCount === 0) return 0;
        await database.query(step);
        return 1;
      });
    }
    for (const [name, columns] of Object.entries(INDEXES)) {
      await lease.ready();
      await pool.query(`CREATE INDEX CONCURRENTLY IF NOT EXISTS ${name} ON ${columns}`);
      // A build that was interrupted leaves an invalid index behind.
      const invalid = 'SELECT FROM pg_index WHERE indexrelid = $1::regclass AND NOT indisvalid';
      const isInvalid = (await pool.query(invalid, [name])).rowCount > 0;
      if (isInvalid) await pool.query(`REINDEX INDEX CONCURRENTLY ${name}`);
    }
  });
  console.log(`applied ${applied} of ${STEPS.length} steps`);
} finally {
  await client.close();
  await pool.end();
}
