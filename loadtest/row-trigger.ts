/**
 * `npm run row-trigger`: what PostgreSQL's trigger for rows adds to a guarded transaction. Debits
 * alternate between a table with the trigger and one without. The server is on loopback and does
 * not flush, so the trigger's share is larger than it would be in production.
 */
import pg from 'pg';
import { guardTransaction, PostgresGuard } from '../src/guards/index.js';
import { Teardown } from '../test/clients/teardown.js';
import { addressOf, PostgresServer } from '../test/guards/servers/postgres-server.js';

const ROUNDS = 5;
const DEBITS = 2_000;
const ACCOUNTS = 1_000;
const TABLES = ['plain', 'triggered'] as const;

const median = (values: readonly number[]): number =>
  [...values].sort((left, right) => left - right)[values.length >> 1] ?? 0;

/** Resolves with its duration, ms. */
async function debit(db: pg.ClientBase, table: string, token: number): Promise<number> {
  const [id, beganMs] = [token % ACCOUNTS, performance.now()];
  await db.query('BEGIN');
  const fence = { lock: `${table}/${id}`, token };
  await guardTransaction(fence, ({ text, values }) => db.query(text, values));
  const { rows } = await db.query(`SELECT balance FROM ${table} WHERE id = $1`, [id]);
  await db.query(`UPDATE ${table} SET balance = $2 WHERE id = $1`, [id, rows[0].balance - 10]);
  await db.query('COMMIT');
  return performance.now() - beganMs;
}

await using teardown = new Teardown();
const server = await PostgresServer.start(teardown.directory());
teardown.teardown(() => server.close());
const pool = new pg.Pool(addressOf(server.port));
teardown.teardown(() => pool.end());
await new PostgresGuard(pool).migrate();
const db = await pool.connect();
teardown.teardown(() => db.release());
for (const table of TABLES) {
  await db.query(`CREATE TABLE ${table} (id int PRIMARY KEY, balance int NOT NULL);
    INSERT INTO ${table} SELECT generate_series(0, ${ACCOUNTS}), 0`);
}
await db.query(`CREATE TRIGGER guarded AFTER INSERT OR UPDATE OR DELETE ON triggered
  FOR EACH ROW EXECUTE FUNCTION holdfast.require_row('triggered/', 'id')`);

process.stdout.write(`PostgreSQL ${server.version}, medians of ${DEBITS} debits\n`);
for (let round = 0; round < ROUNDS; round += 1) {
  const times = { plain: [] as number[], triggered: [] as number[] };
  for (let at = 1; at <= DEBITS; at += 1) {
    for (const table of at % 2 === 0 ? TABLES : [...TABLES].reverse()) {
      times[table].push(await debit(db, table, round * DEBITS + at));
    }
  }
  const [plain, triggered] = [median(times.plain), median(times.triggered)];
  const both = `${plain.toFixed(3)} ms without the trigger, ${triggered.toFixed(3)} ms with it`;
  process.stdout.write(`${both}, ratio ${(triggered / plain).toFixed(3)}\n`);
}
