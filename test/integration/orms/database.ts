/**
 * The PostgreSQL of one test file. Each holder has its own role. A row policy can block a role's
 * read after it has taken its snapshot, so a test needs no hook in an example.
 */
import pg from 'pg';
import t from 'tap';
import { Teardown } from '../../clients/teardown.js';
import { waitFor } from '../../cluster/harness/wait-for.js';
import { codeBlocks, readPage } from '../../docs/markdown.js';
import { PATIENCE_MS } from '../../guards/example-holder.js';
import { addressOf, PostgresServer } from '../../guards/servers/postgres-server.js';

export const RECIPES = readPage('docs/guide/guard-recipes.md');

export type Role = 'holder' | 'rival';

export function sqlOfPage(part: string): string {
  return codeBlocks(RECIPES).find(({ text }) => text.includes(part))!.text;
}

const SCHEMA = `
CREATE TABLE accounts (id int PRIMARY KEY, balance int NOT NULL);
CREATE TABLE updates (id int);
${sqlOfPage('CREATE TABLE')}
CREATE FUNCTION record_update() RETURNS trigger LANGUAGE plpgsql AS $$
  BEGIN INSERT INTO updates VALUES (NEW.id); RETURN NULL; END $$;
CREATE TRIGGER record_update AFTER UPDATE ON accounts FOR EACH ROW EXECUTE FUNCTION record_update();
CREATE FUNCTION may_read() RETURNS boolean LANGUAGE plpgsql AS $$
  BEGIN PERFORM pg_advisory_xact_lock_shared(hashtext(current_user)); RETURN true; END $$;
ALTER TABLE accounts ENABLE ROW LEVEL SECURITY;
CREATE POLICY may_read ON accounts USING (may_read());
CREATE USER holder;
CREATE USER rival;
GRANT USAGE ON SCHEMA holdfast TO holder, rival;
GRANT SELECT, INSERT, UPDATE ON accounts, updates, operations, holdfast.marks TO holder, rival`;

t.setTimeout(0);
export const teardown = new Teardown();
t.teardown(() => teardown[Symbol.asyncDispose]());
export const postgres = await PostgresServer.start(teardown.directory());
teardown.teardown(() => postgres.close());
export const db = new pg.Client(addressOf(postgres.port));
await db.connect();
teardown.teardown(() => db.end());
await db.query(readPage('src/guards/postgres/marks.sql'));
await db.query(SCHEMA);

export async function resetDatabase(): Promise<void> {
  await db.query('SELECT pg_advisory_unlock_all()');
  await db.query('DROP TRIGGER IF EXISTS guarded ON accounts; ALTER ROLE ALL RESET ALL');
  await db.query('TRUNCATE accounts, updates, operations; DELETE FROM holdfast.marks');
  await db.query('INSERT INTO accounts SELECT generate_series(1, 30), 100');
}

/** The balance of an account, and the number of its committed updates. */
export async function account(id = 7): Promise<{ balance: number; updates: number }> {
  const updates = 'SELECT count(*)::int FROM updates WHERE id = $1';
  const query = `SELECT balance, (${updates}) AS updates FROM accounts WHERE id = $1`;
  return (await db.query(query, [id])).rows[0];
}

export async function isBlocked(role: Role): Promise<boolean> {
  const query = "SELECT FROM pg_stat_activity WHERE usename = $1 AND wait_event_type = 'Lock'";
  return (await db.query(query, [role])).rowCount !== 0;
}

/** Starts a debit, and calls `during` while its read is blocked. */
export async function duringRead(
  role: Role,
  debit: () => Promise<string>,
  during: () => Promise<unknown>,
): Promise<{ result: Promise<string> }> {
  await db.query('SELECT pg_advisory_lock(hashtext($1))', [role]);
  const result = debit();
  await waitFor(`the read of the ${role}`, () => isBlocked(role), PATIENCE_MS);
  await during();
  await db.query('SELECT pg_advisory_unlock_all()');
  return { result };
}

/** Closes the holder's connection once its transaction is idle, as the idle limit would. */
export async function endIdleTransaction(): Promise<void> {
  const open = "FROM pg_stat_activity WHERE usename = 'holder' AND xact_start IS NOT NULL";
  await waitFor('the end of the transaction', async () => {
    await db.query(`SELECT pg_terminate_backend(pid) ${open} AND state = 'idle in transaction'`);
    return (await db.query(`SELECT ${open}`)).rowCount === 0;
  });
}
